package instance

import (
	"errors"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// TestOutsideChangesAreDetected changes what the agent has written or looked up once.
func TestOutsideChangesAreDetected(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	if err := a.EnsureSlots(t.Context(), []string{"c"}); err != nil {
		t.Fatal(err)
	}
	for path, n := range map[string]*node{b.roles.PgPass: b, b.data.Beside(".lock"): b, a.slots.File: a} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if n.observe(); !disk.SurelyExists(path) {
			t.Errorf("%s is not restored", path)
		}
	}
	if second, err := New(b.cfg); !errors.Is(err, ErrLocked) {
		t.Errorf("a second agent: %v", err)
		if err == nil {
			_ = second.Close()
		}
	}

	b.sql("ALTER SYSTEM SET primary_conninfo = ''")
	b.sql("SELECT pg_catalog.pg_reload_conf()")
	b.eventually("the upstream is seen to be changed", func(o postgres.Observation) bool {
		return o.SQL.UpstreamChanged
	})
	b.mustRun(postgres.Task{Kind: postgres.TaskFollow, Upstream: a.upstream()})
	b.awaitStreaming()

	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	moved := b.data.Real() + ".moved"
	if err := errors.Join(os.Rename(b.cfg.DataDir, moved), os.Symlink(moved, b.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	if b.observe(); b.data.Real() != moved {
		t.Errorf("the agent would look for the server's processes in %s", b.data.Real())
	}
}
