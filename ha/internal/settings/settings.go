package settings

import (
	"maps"
	"slices"
)

// ForMember returns the settings as they apply to the named member. Both forms of its tags agree in
// the result. A member's pause is published as tags, which Patroni and release 0.1.0 respect too.
func ForMember(s Settings, name string) Settings {
	if t := &s.Tags; slices.Contains(s.PausedMembers, name) {
		for _, tag := range []string{"nofailover", "noloadbalance", "nosync"} {
			t.All = WithParameter(t.All, tag, any(true))
		}
		t.CloneFrom = false
		delete(t.All, "clonefrom")
	}
	s.Tags = reconcileTags(s.Tags)
	return s
}

// WithParameter returns a copy of m in which key has the value. The maps of a view are never
// changed in place.
func WithParameter[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		return map[K]V{key: value}
	}
	m = maps.Clone(m)
	m[key] = value
	return m
}
