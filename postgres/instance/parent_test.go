package instance

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// protectParent leaves the agent its data directory, in a parent that it can neither write nor
// list.
func protectParent(t *testing.T, cfg Config) {
	t.Helper()
	parent := filepath.Dir(cfg.DataDir)
	if err := errors.Join(os.MkdirAll(cfg.DataDir, 0o700), os.Chmod(parent, 0o100)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(parent, 0o700) })
}

// TestParentIsNotWritable bootstraps, rewinds, wipes and clones there. The marker of the rewind is
// found by an agent that has nothing but the data directory.
//
//evidence:c10
func TestParentIsNotWritable(t *testing.T) {
	cfg := testConfig(t, needServerAlone(t), "a")
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	protectParent(t, cfg)
	a := newPrimary(t, cfg)
	if _, err := New(cfg); !errors.Is(err, ErrLocked) {
		t.Fatalf("a second agent: %v", err)
	}
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})

	if unix.Setxattr(cfg.DataDir, "user.probe", nil, 0) == nil {
		a.detach()
		t.Setenv("XDG_STATE_HOME", t.TempDir())
		a = newNode(t, cfg)
	}
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	wantError(t, err, "comes from a rewind")
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.awaitStreaming()

	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	a.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: b.upstream()})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	a.awaitStreaming()
	if m, err := a.data.ReadMarker(); m != nil || err != nil {
		t.Errorf("the marker stays: %+v, %v", m, err)
	}
}

func TestDataDirCannotBeCreated(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	protectParent(t, cfg)
	cfg.DataDir += "-missing"
	_, err := New(cfg)
	wantError(t, err, cfg.DataDir+" cannot be created", "hint")
}
