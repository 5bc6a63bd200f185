package catalog

import (
	"slices"
	"testing"
)

// The status page follows the links without a limit.
func TestLinksNameKindsAndHaveNoCycle(t *testing.T) {
	var follow func(path []string, kind string)
	follow = func(path []string, kind string) {
		if Of(kind).Kind == "" || slices.Contains(path, kind) {
			t.Fatalf("after %q, %q is unknown or closes a cycle", path, kind)
		}
		for _, l := range Of(kind).Follows {
			for _, cause := range l.Causes {
				follow(append(path, kind), cause)
			}
		}
	}
	for _, e := range All() {
		follow(nil, e.Kind)
		if e.RestatedAs != "" {
			follow(nil, e.RestatedAs)
		}
	}
}
