package config

import "github.com/tanist-ha/tanist/internal/input/document"

type (
	// Where is the place that a message speaks of: Source, the file as it was named, "environment",
	// or "dynamic configuration"; Line, counted from 1, 0 where the source has none; and Key, the
	// dotted path, or the variable's name.
	Where = document.Where

	// Error is one thing that is wrong. Load and Validate join all of them, so that one run shows
	// the whole list. It has a Where, What is wrong, and a Hint what to do about it, "" if What
	// says it.
	Error = document.Error

	// Warning is something that an operator should know and that stops nothing: an unknown key, a
	// setting without effect. It has the fields of an Error.
	Warning = document.Warning
)

// Patch merges patch into old, two JSON objects, by the rules of Patroni's PATCH /config: null
// removes a key, an object is merged into an object, anything else replaces what is there if its
// text form differs (so "1" does not replace 1). The keys of old keep their order and unknown ones
// stay, because tools compare hashes of this document; new keys come last. The result is compact;
// if nothing changed it is old itself. An empty old counts as {}.
func Patch(old, patch []byte) (result []byte, changed bool, err error) {
	return document.Patch(old, patch)
}

// Same reports whether two JSON documents are equal as Patroni compares configurations: the same
// keys in any order, and values equal by their text form. What is not a JSON object equals nothing.
func Same(a, b []byte) bool { return document.Same(a, b) }
