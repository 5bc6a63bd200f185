package program

import (
	"slices"
	"testing"
)

func TestPlainKeepsTheVariablesOfArchives(t *testing.T) {
	for name, kept := range map[string]bool{
		"PGBACKREST_STANZA": true, "PGDATA": true, "PGHOARD_CONFIG": true,
		"PGHOST": false, "PGSSLMODE": false, "PGSERVICE": false, "PG_COLOR": false,
	} {
		t.Setenv(name, "x")
		if got := slices.Contains(PlainEnvironment(), name+"=x"); got != kept {
			t.Errorf("%s is passed on: %t, want %t", name, got, kept)
		}
	}
}
