package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// A demoted cluster drops the other site's slot by this fact, so it must not exceed the sender's
// WAL.
func TestStandbyShowsTheEndOfItsSender(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	a.sql("create table public.committed ()")
	flushed := a.observe().SQL.Flush
	o := b.eventually("the sender has reported its end", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.LatestEnd >= flushed
	})
	if end := a.observe().SQL.Flush; o.SQL.LatestEnd > end {
		t.Errorf("the standby shows %s for a sender whose WAL ends at %s", o.SQL.LatestEnd, end)
	}
}
