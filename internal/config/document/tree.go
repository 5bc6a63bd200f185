package document

import (
	"slices"
	"strconv"
	"strings"
)

// Separator joins the keys of a path. The YAML and JSON readers refuse it inside keys. A dot would
// not work, because the names of extension settings contain dots.
const Separator = "\x00"

// Place is where a value of the merged tree was written.
type Place struct {
	Source string
	Line   int
	Key    string // instead of the path in messages: the name of the environment variable
	Raw    string // a scalar as written
	Plain  bool   // it was written without quotes
	Seq    int    // order of the first appearance, over all sources
}

// Tree is a document, or several merged ones, with the places its values come from. Values are nil,
// bool, int64, float64, string, []any and map[string]any.
type Tree struct {
	Values map[string]any
	Places map[string]Place // by path, joined with Separator
	Source string           // the source of values that have no place
}

// NewTree is an empty document.
func NewTree(source string) *Tree {
	return &Tree{Values: map[string]any{}, Places: map[string]Place{}, Source: source}
}

// JoinPath makes the key that Tree.Places has for a path.
func JoinPath(path []string) string { return strings.Join(path, Separator) }

// Where finds the place of a path, or of its nearest parent that has one.
func (t *Tree) Where(path []string) Where {
	for n := len(path); n > 0; n-- {
		p, ok := t.Places[JoinPath(path[:n])]
		if !ok {
			continue
		}
		if p.Key != "" {
			return Where{Source: p.Source, Line: p.Line, Key: p.Key}
		}
		return Where{Source: p.Source, Line: p.Line, Key: ShowPath(path)}
	}
	return Where{Source: t.Source, Key: ShowPath(path)}
}

// rawScalar returns the scalar at path as it was written, and whether it was written without
// quotes.
func (t *Tree) rawScalar(path []string) (raw string, plain bool) {
	p, ok := t.Places[JoinPath(path)]
	return p.Raw, ok && p.Plain
}

// Adopt takes over the places of a document that was merged on top of t. A key keeps the position
// of its first appearance.
func (t *Tree) Adopt(o *Tree) {
	later := len(t.Places) // an upper bound of the numbers given so far
	for path, p := range o.Places {
		if old, ok := t.Places[path]; ok {
			p.Seq = old.Seq
		} else {
			p.Seq += later
		}
		t.Places[path] = p
	}
}

// Ordered returns the keys of the mapping at path as they were first written.
func (t *Tree) Ordered(path []string, m map[string]any) []string {
	keys := SortedKeys(m)
	at := func(k string) int { return t.Places[JoinPath(append(slices.Clone(path), k))].Seq }
	slices.SortStableFunc(keys, func(a, b string) int { return at(a) - at(b) })
	return keys
}

// ShowPath formats a path for messages: postgresql.pg_hba[3]. A list item is a path element of the
// form "[3]".
func ShowPath(path []string) string {
	var b strings.Builder
	for i, p := range path {
		if i > 0 && !strings.HasPrefix(p, "[") {
			b.WriteByte('.')
		}
		b.WriteString(escapeInvisible(p))
	}
	return b.String()
}

// Item is the path element of a list's item.
func Item(i int) string { return "[" + strconv.Itoa(i) + "]" }

// SortedKeys lists the keys of m in order.
func SortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func setOf(keys []string) map[string]bool {
	set := map[string]bool{}
	for _, k := range keys {
		set[k] = true
	}
	return set
}
