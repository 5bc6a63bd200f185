package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestNameInTheSourceCluster lets the standby leader b stream from a source that later gets a
// member of that name.
//
//evidence:c17
func TestNameInTheSourceCluster(t *testing.T) {
	needServer(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		source := newPrimary(t, testConfig(t, binDir, "a"))
		b := standbyOf(t, source, "b")
		up := source.upstream()
		isTaken := func(slot string) bool {
			up.Slot = slot
			b.mustRun(postgres.Task{Kind: postgres.TaskCheckName, Upstream: up, Receivers: []string{"b", "c"}})
			return b.observe().NameTaken
		}
		source.sql("SELECT pg_create_physical_replication_slot('x')")
		if isTaken("") {
			t.Fatal("the name is taken by a slot of another name")
		}
		source.sql("SELECT pg_create_physical_replication_slot('b')")
		if isTaken("b") {
			t.Fatal("the name is taken by our own slot")
		}
		if !isTaken("") {
			t.Fatal("the name is not taken by the slot of the source's member")
		}
		source.sql("SELECT pg_drop_replication_slot('b')")
		if !isTaken("") {
			t.Fatal("the name is free again when that slot has expired")
		}
		up.Application = "b@standby"
		b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: up})
		source.eventually("the other name", func(o postgres.Observation) bool {
			return o.SQL != nil && len(o.SQL.Senders) == 1 && o.SQL.Senders[0].Application == up.Application
		})
	})
}
