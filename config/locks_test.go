package config

import (
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

func TestUnsetLocksAreToldFromTheSameValue(t *testing.T) {
	const set = `{"postgresql":{"parameters":{"max_locks_per_transaction":64}}}`
	for raw, want := range map[string]bool{"{}": true, set: false} {
		ofEmbedder, err := ha.Merge(ha.DefaultSettings(), []byte(raw))
		ofFile := mustDynamic(t, mustLoad(t, minimal), raw)
		if err != nil || ofEmbedder.Postgres.DefaultLocks != want || ofFile.Postgres.DefaultLocks != want {
			t.Errorf("%s: %t and %t, %v", raw, ofEmbedder.Postgres.DefaultLocks, ofFile.Postgres.DefaultLocks, err)
		}
	}
}
