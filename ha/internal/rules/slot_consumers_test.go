package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// TestConsumersWaitForRewrittenNames checks that a slot is named after the member, not after what
// PostgreSQL makes of that name.
func TestConsumersWaitForRewrittenNames(t *testing.T) {
	const member = "zürich"
	slot := postgres.SlotName(member)
	for _, mode := range []synchronous.Mode{synchronous.Off, synchronous.Priority} {
		p := newFakePrimary(settings.SyncSettings{Mode: mode}, member)
		p.version, p.senders = 170000, nil
		p.connect(member)
		p.run(time.Second)
		p.v.Store.Cluster.Sync = nil // the slot is listed before its member joins /sync
		p.v.Settings.Postgres.UseSlots = true
		p.v.Settings.Postgres.Controlled = map[string]string{"wal_level": "logical"}
		p.v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: slot, Physical: true, Active: true}}
		if got, _ := synchronizedStandbySlots(&p.v); got != slot {
			t.Errorf("mode %s: consumers wait for %q, want %q", mode, got, slot)
		}
	}
}
