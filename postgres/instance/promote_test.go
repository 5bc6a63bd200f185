package instance

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// TestPromotionIsNotedFirst interrupts a promotion between its two files (safety 5.5). The second
// file allows the promotion, so the first, which informs later agents, must already exist.
//
//tier:core
func TestPromotionIsNotedFirst(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart}) // as a standby without an upstream
	if o := n.observe(); o.PromotionAsked || o.SQL == nil || !o.SQL.InRecovery {
		t.Fatalf("the standby: %+v", o)
	}
	// Nothing can be written there, and PostgreSQL sees no file: one that it sees promotes it on
	// any signal.
	if err := os.Symlink("no folder/promote", filepath.Join(n.cfg.DataDir, "promote")); err != nil {
		t.Fatal(err)
	}
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskPromote})
	wantError(t, err, "request the promotion")
	if !n.observe().PromotionAsked {
		t.Error("nothing tells that a promotion may be pending")
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskPromote})
}

// TestPromotionRemovesTheMarker: an agent that started a copy may have died before removing the
// marker. The marker claims that the directory has no writes of its own, which is false for a
// primary.
func TestPromotionRemovesTheMarker(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if err := n.data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind, Whole: true}); err != nil {
		t.Fatal(err)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if m, err := n.data.ReadMarker(); m != nil || err != nil {
		t.Errorf("the primary's directory is marked as %+v", m)
	}
}
