package slots

import (
	"os"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// TestFormats compares what we read of the slots' state files with pg_replication_slots.
func TestFormats(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := pgtest.Init(t, binDir)
		d := &datadir.Dir{Path: c.DataDir, Configured: pgtest.Major(t, binDir)}
		c.Configure(t, "wal_level = logical")
		c.Start(t)
		c.Query(t, "SELECT pg_create_physical_replication_slot('backup', true), "+
			"pg_create_logical_replication_slot('feed', 'pgoutput')")
		want, err := postgres.ParseLSN(c.Query(t, "SELECT min(restart_lsn) FROM pg_replication_slots"))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := OldestRestart(d); got != want || err != nil {
			t.Errorf("the slots keep WAL from %s (%v), want %s", got, err, want)
		}
		if got, err := ListLogical(d); !slices.Equal(got, []string{"feed"}) || err != nil || HasFailoverSlots(d) {
			t.Errorf("logical slots: %v (%v); failover slots: %t", got, err, HasFailoverSlots(d))
		}
		if d.Major() >= 17 {
			checkFailoverFlags(t, c, d)
		}
	})
}

func checkFailoverFlags(t *testing.T, c *pgtest.Cluster, d *datadir.Dir) {
	c.Query(t, "SELECT pg_create_logical_replication_slot('orders', 'pgoutput', failover => true)")
	c.Stop(t)
	if !HasFailoverSlots(d) {
		t.Error("the failover slot is not found")
	}
	path := d.Under("pg_replslot/orders/state")
	state, err := os.ReadFile(path)
	if err == nil {
		state, err = WithSynced(state, true)
	}
	if err == nil {
		err = os.WriteFile(path, state, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Start(t)
	if got := c.Query(t, "SELECT slot_name FROM pg_replication_slots WHERE synced AND failover"); got != "orders" {
		t.Errorf("the synchronized slots are %q", got)
	}
}
