package conffile

import (
	"slices"
	"testing"
)

func TestLibraries(t *testing.T) {
	for list, want := range map[string][]string{
		``:                    nil,
		` `:                   nil,
		`a,b`:                 {"a", "b"},
		` A b , "$libdir/c" `: {"A b", "$libdir/c"},
		`"a,b"`:               {"a,b"},
		`""`:                  {""},
		`"a""b", c"d`:         {`a"b`, `c"d`},
		`a,`:                  nil,
		`a,,b`:                nil,
		`"a`:                  nil,
		`"a" b`:               nil,
	} {
		if got := Libraries(list); !slices.Equal(got, want) {
			t.Errorf("Libraries(%q) = %q, want %q", list, got, want)
		}
	}
}
