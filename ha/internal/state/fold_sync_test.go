package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// The key of a lost standby expires long before wal_sender_timeout ends its sender.
func TestSenderOfLostMemberStaysStalled(t *testing.T) {
	v, began := &View{}, time.Unix(1, 0)
	v.Settings.Sync.Mode, v.Local.Known = synchronous.Priority, true
	v.Store.Cluster.Members = []dcs.Member{{Name: "b"}}
	v.Local.Obs.Postmaster = &postgres.Postmaster{}
	observe := func(after time.Duration, senders ...postgres.Sender) int {
		v.Local.Sent = began.Add(after)
		v.Local.Obs.SQL = &postgres.SQLFacts{SynchronousStandbyNames: "b", Flush: 200, Senders: senders}
		foldStandbyProgress(v)
		return missingStandbys(v)
	}
	sender := postgres.Sender{Application: "b", State: "streaming", SyncPriority: 1, Flush: 200}
	if missing := observe(0, sender); missing != 0 {
		t.Fatalf("%d standbys are missing while b has all WAL", missing)
	}
	v.Store.Cluster.Members = nil
	if missing := observe(time.Second, sender); missing != 0 {
		t.Errorf("%d standbys are missing while b has all WAL, and has only lost its key", missing)
	}
	sender.Flush = 100
	observe(2*time.Second, sender)
	if missing := observe(2*time.Second+StallTimeout, sender); missing != 1 {
		t.Errorf("%d standbys are missing although b has stalled, want 1", missing)
	}
	if observe(time.Minute); len(v.Standbys) != 0 {
		t.Errorf("the progress of b outlives its sender: %v", v.Standbys)
	}
}
