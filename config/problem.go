package config

import "github.com/tanist-ha/tanist/internal/config/document"

type (
	// Where is the location that a message refers to. Source is the file as it was named,
	// "environment" or "dynamic configuration". Line counts from 1, and is 0 if the source has no
	// lines. Key is the dotted path, or the name of the variable.
	Where = document.Where

	// Error is one problem. Load and Validate join all of them, so that one run shows the whole
	// list. It embeds Where. What describes the problem, and Hint says how to fix it, unless What
	// is enough.
	Error = document.Error

	// Warning is a problem that does not stop the agent, such as an unknown key or a setting
	// without effect. It has the fields of an Error.
	Warning = document.Warning
)

// Patch merges patch into old, two JSON objects, by the rules of Patroni's PATCH /config. Null
// removes a key, and an object is merged into an object. Any other value replaces the old one if
// its text form differs, so "1" does not replace 1.
//
// Unknown keys stay, and the keys of old keep their order, because tools compare hashes of this
// document. New keys come last. The result is compact, or old itself if nothing changed. An empty
// old counts as {}.
func Patch(old, patch []byte) (result []byte, changed bool, err error) {
	return document.Patch(old, patch)
}

// Same reports whether two JSON documents are equal as Patroni compares configurations: the same
// keys in any order, and values with the same text form. Anything but a JSON object equals nothing.
func Same(a, b []byte) bool { return document.Same(a, b) }
