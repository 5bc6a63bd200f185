package postgres_test

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

//evidence:c16
func TestLineageHolds(t *testing.T) {
	const segment = 16 << 20
	l := postgres.Lineage{
		Timeline: 4,
		History:  postgres.History{{Parent: 1, LSN: 5*segment + 100}, {Parent: 3, LSN: 7 * segment}},
	}
	for name, want := range map[string]bool{
		"000000010000000000000004":                 true,
		"000000010000000000000005":                 false, // it extends past the switch
		"000000010000000000000005.partial":         true,
		"000000010000000000000006.partial":         false,
		"000000010000000000000005.00000028.backup": true,
		"000000030000000000000006":                 true, // the switch is at its end
		"000000030000000000000007":                 false,
		"000000040000000000000007":                 true,
		"00000003.history":                         true,
		"00000004.history":                         true,
		"00000002.history":                         false, // of a branch that was left
		"000000020000000000000001":                 false,
		"00000005.history":                         false,
		"00000001000000000000000x":                 false,
		"x":                                        false,
	} {
		if got := l.Holds(name, segment); got != want {
			t.Errorf("Holds(%q) = %t", name, got)
		}
	}
}
