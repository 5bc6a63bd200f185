package instance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
)

// A WAL receiver that has reached the end of a timeline idles. It still shows that timeline while
// replay continues with the next one from the archive.
func TestTimelineBesideAnIdleReceiver(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b, c := standbyOf(t, a, "b"), standbyOf(t, a, "c")
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.sql("create table public.t ()")
	segment := b.sql("select pg_walfile_name(pg_switch_wal())")
	next := b.sql("select pg_walfile_name(pg_current_wal_insert_lsn())")

	archive := t.TempDir()
	wal, err := os.ReadFile(filepath.Join(b.cfg.DataDir, "pg_wal", segment))
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(archive, segment), string(wal))
	holdReaders(t, filepath.Join(archive, next))
	s := c.settings()
	s.RecoveryConf = map[string]string{"restore_command": fmt.Sprintf("cp %s/%%f %%p", archive)}
	c.configure(s)
	c.mustRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: b.upstream()})
	c.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	o := c.eventually("the replay of the archived segment", func(o postgres.Observation) bool {
		// On a busy machine the query of the timeline may time out, which leaves a lower bound.
		return o.SQL != nil && o.SQL.Received != 0 && o.SQL.Replayed > o.SQL.Received && !o.SQL.LowerBound
	})
	if o.SQL.Receiver == nil || o.SQL.Timeline != 2 {
		t.Errorf("timeline %d at %s, receiver %+v", o.SQL.Timeline, o.SQL.Replayed, o.SQL.Receiver)
	}
}

// holdReaders makes a pipe whose readers wait until the test ends.
func holdReaders(t *testing.T, path string) {
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(os.Remove(path), pipe.Close()); err != nil {
			t.Error(err)
		}
	})
}
