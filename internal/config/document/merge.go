package document

import (
	"slices"
	"strings"
)

// PatchMap merges src into dest by the rules of [Patch], as Patroni merges configuration files and
// the environment. It reports whether dest changed. dest may share values with src afterwards.
func PatchMap(src, dest map[string]any) bool {
	return mergeRules{}.merge(goMap(dest), goMap(src), nil)
}

// Overlay merges a complete document into defaults. Unlike in a patch, null is a value here: in
// `slots: {a: null}` it declares a slot. defaults may share values with doc afterwards.
func Overlay(doc, defaults map[string]any) {
	mergeRules{verbatim: true}.merge(goMap(defaults), goMap(doc), nil)
}

// mergeRules select the variant of merge. The zero value is Patroni's patch.
type mergeRules struct {
	// verbatim stores each value as it is given, even null or one with an unchanged text form.
	verbatim bool
	// ignoreParameterCase matches the names of PostgreSQL parameters in any case.
	ignoreParameterCase bool
}

// merge merges src into dest, which is at path, and reports whether dest changed. Null removes a
// key, a mapping is merged into a mapping, and any other value replaces the old one if its text
// form differs.
func (r mergeRules) merge(dest, src mapping, path []string) (changed bool) {
	var spellings map[string][]string
	if r.ignoreParameterCase && HoldsParameters(path) {
		spellings = spellingsOf(dest)
	}
	for _, key := range src.orderedKeys() {
		value, _ := src.get(key)
		if spellings != nil {
			kept, removed := keepFirstSpelling(dest, key, spellings)
			key, changed = kept, changed || removed
		}
		old, exists := dest.get(key)
		sub, isMapping := asMapping(value)
		oldSub, wasMapping := asMapping(old)
		switch {
		case isMapping && wasMapping:
			changed = r.merge(oldSub, sub, append(slices.Clip(path), key)) || changed
		case value == nil && !r.verbatim:
			dest.remove(key)
			changed = changed || old != nil
		case r.verbatim, !exists, isMapping, textForm(old) != textForm(value):
			dest.set(key, value)
			changed = true
		}
	}
	return changed
}

// spellingsOf groups the keys of m by their lower case.
func spellingsOf(m mapping) map[string][]string {
	spellings := map[string][]string{}
	for _, key := range m.orderedKeys() {
		lower := strings.ToLower(key)
		spellings[lower] = append(spellings[lower], key)
	}
	return spellings
}

// keepFirstSpelling returns the key that m has for a parameter, and removes its other spellings.
func keepFirstSpelling(m mapping, name string, spellings map[string][]string) (key string, removed bool) {
	lower := strings.ToLower(name)
	all := spellings[lower]
	if len(all) == 0 {
		all = []string{name}
	}
	for _, other := range all[1:] {
		m.remove(other)
	}
	spellings[lower] = all[:1]
	return all[0], len(all) > 1
}

// mapping is one level of a document: a goMap, or a jsonObject where order and spelling matter.
type mapping interface {
	orderedKeys() []string
	get(key string) (value any, exists bool)
	set(key string, value any)
	remove(key string)
}

func asMapping(value any) (mapping, bool) {
	switch value := value.(type) {
	case map[string]any:
		return goMap(value), true
	case *jsonObject:
		return value, true
	}
	return nil, false
}

// goMap is a mapping of a Tree.
type goMap map[string]any

func (m goMap) orderedKeys() []string     { return SortedKeys(m) }
func (m goMap) set(key string, value any) { m[key] = value }
func (m goMap) remove(key string)         { delete(m, key) }

func (m goMap) get(key string) (any, bool) {
	value, exists := m[key]
	return value, exists
}

// SameValue compares deeply: mappings must have the same keys, and other values the same text form.
func SameValue(a, b any) bool {
	am, aok := a.(map[string]any)
	bm, bok := b.(map[string]any)
	if !aok || !bok {
		return aok == bok && Text(a) == Text(b)
	}
	if len(am) != len(bm) {
		return false
	}
	for k, v := range am {
		w, ok := bm[k]
		if !ok || !SameValue(v, w) {
			return false
		}
	}
	return true
}
