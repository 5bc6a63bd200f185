package instance

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// flakyArchive gives cfg an archive that hangs while the file "hangs" is in it, and fails while
// "fails" is. Like an asynchronous archiver, it takes only files that are marked as ready.
func flakyArchive(t *testing.T, cfg *Config) (archive string) {
	archive = t.TempDir()
	mustWrite(t, archive+"/push", `[ ! -e `+archive+`/hangs ] || exec sleep 600
[ ! -e `+archive+`/refuses-$2 ] || exit 1
[ ! -e `+archive+`/fails -a -e "${1%/*}/archive_status/$2.ready" ] && cp "`+cfg.DataDir+`/$1" `+archive+`/$2`)
	cfg.Settings.Parameters["archive_mode"] = "on"
	cfg.Settings.Parameters["archive_command"] = "sh " + archive + "/push %p %f"
	return archive
}

func segmentsIn(archive string) []string {
	paths, _ := filepath.Glob(archive + "/0*")
	for i, p := range paths {
		paths[i] = filepath.Base(p)
	}
	return paths
}

// repairUnderANewAgent restarts the agent of n, repairs the archive, and waits until nothing is
// kept aside.
func repairUnderANewAgent(t *testing.T, n *node, archive string) {
	t.Helper()
	n.detach()
	n = newNode(t, n.cfg)
	if o := n.observe(); o.KeptAside == "" {
		t.Fatal("a new agent does not report what is kept aside")
	}
	if err := os.Remove(archive + "/fails"); err != nil {
		t.Fatal(err)
	}
	n.configure(n.settings())
	n.eventually("all is archived", func(o postgres.Observation) bool { return o.KeptAside == "" && len(o.Ails) == 0 })
}

// TestUnarchivedWALIsKeptAside stops a primary whose archiver hangs. The next leader has left its
// timeline in the third segment.
//
//evidence:c16
func TestUnarchivedWALIsKeptAside(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	archive := flakyArchive(t, &cfg)
	mustWrite(t, archive+"/hangs", "")
	n := newPrimary(t, cfg)
	for range 3 {
		n.sql("SELECT pg_catalog.pg_logical_emit_message(false, 'x', 'y'); SELECT pg_catalog.pg_switch_wal()")
	}
	if out := n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, KeepAside: true}); !out.Clean {
		t.Fatalf("stop: %+v", out)
	}
	if err := os.Rename(archive+"/hangs", archive+"/fails"); err != nil {
		t.Fatal(err)
	}
	leader := &postgres.Lineage{Timeline: 2, History: postgres.History{{Parent: 1, LSN: 0x3000028}}}
	n.mustRun(postgres.Task{Kind: postgres.TaskArchive, Lineage: leader, KeepAside: true})
	n.configure(n.settings()) // archiving begins when the settings are known
	n.eventually("the failure is reported", func(o postgres.Observation) bool {
		return strings.HasPrefix(o.KeptAside, "2 WAL files") &&
			len(o.Ails) == 1 && o.Ails[0].Kind == postgres.ArchiveBacklog
	})
	want := []string{"000000010000000000000001", "000000010000000000000002"}
	for _, name := range want { // as a rewind or a restartpoint does
		if err := os.Remove(filepath.Join(cfg.DataDir, "pg_wal", name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(archive+"/fails", archive+"/refuses-"+want[0]); err != nil {
		t.Fatal(err)
	}
	n.eventually("a refused file does not block the next", func(o postgres.Observation) bool {
		return slices.Equal(segmentsIn(archive), want[1:]) && len(o.Ails) == 1
	})
	if err := os.Rename(archive+"/refuses-"+want[0], archive+"/fails"); err != nil {
		t.Fatal(err)
	}
	repairUnderANewAgent(t, n, archive)
	if got := segmentsIn(archive); !slices.Equal(got, want) {
		t.Errorf("the archive has %v, want %v", got, want)
	}
}

// TestEndOfWALOutlivesTheAgent demotes a primary to a standby of an archive that fails. The agent
// is replaced between the stop and the start, and again while the files wait.
//
//evidence:c16
func TestEndOfWALOutlivesTheAgent(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	archive := flakyArchive(t, &cfg)
	n := newPrimary(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast, ArchiveEnd: true})
	c := n.observe().Control
	mustWrite(t, archive+"/fails", "")
	n.detach()

	n = newNode(t, cfg)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan struct{})
	go func() {
		defer close(started)
		_, _ = n.Run(ctx, postgres.Task{Kind: postgres.TaskStart}, nil) // the cancel may reach it before it is ready
	}()
	n.eventually("a standby runs", func(o postgres.Observation) bool { return o.SQL != nil && o.KeptAside != "" })
	cancel()
	<-started
	repairUnderANewAgent(t, n, archive)
	end, _ := postgres.WALFileName(c.Timeline, c.Checkpoint, c.WALSegmentSize)
	if !slices.Contains(segmentsIn(archive), end) {
		t.Errorf("the archive has %v, and lacks %s", segmentsIn(archive), end)
	}
}
