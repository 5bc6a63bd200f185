package document

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
)

// Reader collects problems while the typed structs are filled, so that all are reported at once.
type Reader struct {
	Tree     *Tree
	Problems []Error
	Warnings []Warning
	oldNames []Where // the keys that have a newer name, and still work
}

// Fail records why the value at path cannot be used.
func (r *Reader) Fail(path []string, what, hint string) {
	r.Problems = append(r.Problems, Error{r.Tree.Where(path), what, hint})
}

// Warn records a warning about the value at path.
func (r *Reader) Warn(path []string, what, hint string) {
	r.Warnings = append(r.Warnings, Warning{Where: r.Tree.Where(path), What: what, Hint: hint})
}

// Ignore warns that the value at path is not in force.
func (r *Reader) Ignore(path []string, what, hint string) {
	r.Warnings = append(r.Warnings, Warning{Where: r.Tree.Where(path), What: what, Hint: hint, Ignored: true})
}

// Root is the document as a section.
func (r *Reader) Root() *Section {
	return &Section{Reader: r, Values: r.Tree.Values, Known: map[string]bool{}}
}

// Section reads one mapping. Reading a key marks it as known, and Done warns about the rest. So the
// list of known keys cannot differ from what is read.
type Section struct {
	Reader *Reader
	Path   []string
	Values map[string]any // nil: absent
	Known  map[string]bool
}

// At is the path of key.
func (s *Section) At(key string) []string { return append(slices.Clone(s.Path), key) }

// Get returns the value of key, nil if it is absent or null.
func (s *Section) Get(key string) any {
	s.Known[key] = true
	return s.Values[key]
}

// Has reports whether key has a value.
func (s *Section) Has(key string) bool { return s.Get(key) != nil }

// IsMapping reports whether key has a mapping. It does not mark the key as known.
func (s *Section) IsMapping(key string) bool {
	_, ok := s.Values[key].(map[string]any)
	return ok
}

// FailValue records what the value of key must be, and what it is.
func (s *Section) FailValue(key, want, hint string) {
	path := s.At(key)
	s.Reader.Fail(path, "must be "+want+", and is "+s.Reader.Describe(path, s.Values[key]), hint)
}

// FailKind is like FailValue, for a scalar where a list or a mapping belongs. It does not quote
// the value, which may hold the whole content of the section, including passwords.
func (s *Section) FailKind(key, want, hint string) {
	s.Reader.Fail(s.At(key), "must be "+want+", and is "+KindOf(s.Values[key]), hint)
}

// OnOff is how postgresql.conf writes a boolean.
func OnOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

// Sub opens a nested mapping; an absent one reads as empty.
func (s *Section) Sub(key string) *Section {
	n := &Section{Reader: s.Reader, Path: s.At(key), Known: map[string]bool{}}
	switch v := s.Get(key).(type) {
	case nil:
	case map[string]any:
		n.Values = v
	default:
		s.FailKind(key, "a mapping", "write `key: value` lines below it, indented")
	}
	return n
}

// Optional is like Sub, for a section that false, "" or an empty list switches off.
func (s *Section) Optional(key string) *Section {
	v := s.Get(key)
	if list, ok := v.([]any); v == "" || v == false || ok && len(list) == 0 {
		return &Section{Reader: s.Reader, Path: s.At(key), Known: map[string]bool{}}
	}
	return s.Sub(key)
}

// Present reports whether there is such a section.
func (s *Section) Present() bool { return s.Values != nil }

// Text reads a string. As in Patroni, a number counts as its text. Text warns if YAML has changed
// the number's spelling.
func (s *Section) Text(key, def string) string {
	switch v := s.Get(key).(type) {
	case nil:
		return def
	case string:
		return v
	case int64, float64:
		path := s.At(key)
		if raw, plain := s.Reader.Tree.rawScalar(path); plain && raw != Text(v) {
			what := fmt.Sprintf("%s is read as the number %s", raw, Text(v))
			if MayBeSecret(path) {
				what = "is read as a number, which changes how it is written"
			}
			s.Reader.Warn(path, what, "put it in quotes")
		}
		return Text(v)
	case bool:
		s.FailValue(key, "text", "put it in quotes")
	default:
		s.FailValue(key, "text", "")
	}
	return def
}

// Line reads a single line, such as a password. It removes the unintended line end that editors,
// YAML blocks and mounted files add. The text never appears in a message.
func (s *Section) Line(key string) string {
	text := s.Text(key, "")
	line := strings.TrimSuffix(strings.TrimSuffix(text, "\n"), "\r")
	if strings.ContainsAny(line, "\n\x00") || strings.HasSuffix(line, "\r") {
		s.Reader.Fail(s.At(key), "must be one line, but contains a line break or a zero byte",
			"see whether the file or variable that it comes from holds more than this")
	} else if line != text {
		s.Reader.Warn(s.At(key), "ends in a line break, which is removed",
			"write it on the line of its key, or remove the line break from the file that it comes from")
	}
	return line
}

// OneOf reads one of words, ignoring case. The first word is the default.
func (s *Section) OneOf(key string, words ...string) string {
	got := strings.ToLower(s.Text(key, words[0]))
	if slices.Contains(words, got) {
		return got
	}
	s.FailValue(key, "one of "+strings.Join(words, ", "), DidYouMean(got, words))
	return words[0]
}

// Integer reads a whole number within bounds, in any spelling that Patroni accepts. The value may
// have a unit if unit is not empty.
func (s *Section) Integer(key string, def, least, most int64, unit string) int64 {
	v := s.Get(key)
	if v == nil {
		return def
	}
	n, ok := IntegerOf(v, unit)
	if !ok {
		want := "a whole number"
		if unit != "" {
			want += " of " + unit
		}
		s.FailValue(key, want, "")
		return def
	}
	if n < least || n > most {
		s.FailValue(key, describeRange(least, most), "")
		return def
	}
	return n
}

func describeRange(least, most int64) string {
	if most == math.MaxInt64 {
		return fmt.Sprintf("at least %d", least)
	}
	return fmt.Sprintf("between %d and %d", least, most)
}

// IntegerOf converts v to a whole number of unit.
func IntegerOf(v any, unit string) (int64, bool) {
	switch v := v.(type) {
	case int64:
		return v, true
	case float64:
		if math.Abs(v) < 1<<53 {
			return int64(math.RoundToEven(v)), true
		}
	case string:
		return postgres.ParseInt(v, unit)
	}
	return 0, false
}

// Boolean reads on, true, yes, 1 and their opposites, quoted or not.
func (s *Section) Boolean(key string, def bool) bool {
	v := s.Get(key)
	if v == nil {
		return def
	}
	if b, ok := BoolOf(v); ok {
		return b
	}
	s.FailValue(key, "on or off", "")
	return def
}

// BoolOf parses a boolean as Patroni does. All booleans of the configuration are read with it.
func BoolOf(v any) (b, ok bool) {
	switch v := v.(type) {
	case bool:
		return v, true
	case int64:
		return v == 1, v == 0 || v == 1
	case string:
		return postgres.ParseBool(v)
	}
	return false, false
}

// Texts reads a list of strings.
func (s *Section) Texts(key string) []string {
	v := s.Get(key)
	if v == nil {
		return nil
	}
	list, ok := v.([]any)
	if !ok {
		s.FailKind(key, "a list", "write one item per line, each after `- `")
		return nil
	}
	out := make([]string, 0, len(list))
	for i, e := range list {
		switch e := e.(type) {
		case string:
			out = append(out, e)
		case int64, float64:
			out = append(out, Text(e))
		default:
			path := append(s.At(key), Item(i))
			s.Reader.Fail(path, "must be text, and is "+s.Reader.Describe(path, e), "put the item in quotes")
		}
	}
	return out
}

// Words reads a list of strings, or one string with commas between them.
func (s *Section) Words(key string) []string {
	if v, ok := s.Get(key).(string); ok {
		var out []string
		for w := range strings.SplitSeq(v, ",") {
			if w = strings.TrimSpace(w); w != "" {
				out = append(out, w)
			}
		}
		return out
	}
	return s.Texts(key)
}

// TextMap reads a mapping of strings.
func (s *Section) TextMap(key string) map[string]string {
	m := s.Sub(key)
	if !m.Present() {
		return nil
	}
	out := map[string]string{}
	for _, k := range SortedKeys(m.Values) {
		out[k] = m.Text(k, "")
	}
	return out
}

// RefuseInvisible refuses an address with an invisible character.
func (s *Section) RefuseInvisible(key, text string) bool {
	what := DescribeInvisible(strings.Trim(text, Blanks))
	if what != "" {
		s.Reader.Fail(s.At(key), "holds "+what, "retype the address")
	}
	return what != ""
}

// Done warns about each key that was not read.
func (s *Section) Done() {
	for _, k := range s.Reader.Tree.Ordered(s.Path, s.Values) {
		if s.Known[k] || s.Values[k] == nil {
			continue
		}
		what, hint := s.ExplainUnknown(k)
		s.Reader.Ignore(s.At(k), what, hint)
	}
}
