package settings

import "maps"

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
