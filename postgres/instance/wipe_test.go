package instance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/sysfault"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
)

// TestWipeInterrupted kills an agent in the middle of a wipe (safety 13). The remains are never
// started, and are replaced by a new clone (safety 15).
//
//evidence:c10
func TestWipeInterrupted(t *testing.T) {
	binDir := needServer(t)
	t.Run("in a tablespace", func(t *testing.T) {
		from, to := t.TempDir(), t.TempDir()
		a := newPrimary(t, testConfig(t, binDir, "a"))
		a.sql("CREATE TABLESPACE elsewhere LOCATION '" + from + "'")
		a.sql("CREATE TABLE public.far TABLESPACE elsewhere AS SELECT 42 AS n")
		cfg := testConfig(t, binDir, "b")
		cfg.Settings.BaseBackup = []string{"--tablespace-mapping=" + from + "=" + to}
		b := newNode(t, cfg)
		b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		had := countFiles(t, to)
		b.killAgentDuringWipe()
		if has := countFiles(t, to); had == 0 || has != 0 || !disk.SurelyExists(b.data.ControlPath()) {
			t.Fatalf("it did not end while it emptied the tablespace of %d files: %d are left", had, has)
		}
		b.wantUnfinished(postgres.TaskWipe)
		b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.eventually("the table in the tablespace", func(postgres.Observation) bool {
			return b.sql("SELECT n FROM public.far") == "42"
		})
		if disk.SurelyExists(b.data.MarkerPath()) {
			t.Error("the marker is still there")
		}
	})
	for _, c := range []struct {
		name   string
		before *datadir.Marker
		want   postgres.TaskKind
	}{
		{"in the data directory", nil, postgres.TaskWipe},
		{"of a clone that has never run", &datadir.Marker{Work: postgres.TaskClone, Whole: true}, postgres.TaskWipe},
		// Otherwise no node could bootstrap a cluster in its place.
		{
			"of what an interrupted bootstrap left", &datadir.Marker{Work: postgres.TaskBootstrap},
			postgres.TaskBootstrap,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t, testConfig(t, binDir, "b"))
			for _, name := range []string{"PG_VERSION", "base/1/PG_VERSION", "global/pg_control"} {
				mustWrite(t, filepath.Join(n.cfg.DataDir, name), strconv.Itoa(n.data.Major())+"\n")
			}
			if c.before != nil {
				if err := n.data.WriteMarker(*c.before); err != nil {
					t.Fatal(err)
				}
			}
			n.killAgentDuringWipe()
			if disk.SurelyExists(n.cfg.DataDir+"/PG_VERSION") || !disk.SurelyExists(n.data.ControlPath()) {
				t.Fatal("it did not end in the middle")
			}
			n.wantUnfinished(c.want)
			n.mustRun(postgres.Task{Kind: postgres.TaskWipe})
			if o := n.observe(); o.DataDir != postgres.DataDirEmpty || disk.SurelyExists(n.data.MarkerPath()) {
				t.Errorf("after the next wipe: %+v", o)
			}
		})
	}
}

// wantUnfinished checks that the data directory is unfinished and cannot be started.
func (n *node) wantUnfinished(what postgres.TaskKind) {
	n.t.Helper()
	if o := n.observe(); o.DataDir != postgres.DataDirUnfinished || o.Unfinished != what {
		n.t.Errorf("after the wipe was interrupted: %+v", o)
	}
	for _, start := range []postgres.Task{{Kind: postgres.TaskStart}, {Kind: postgres.TaskStart, AsPrimary: true}} {
		if _, err := n.tryRun(start); err == nil {
			n.t.Fatalf("it was started: %+v", start)
		}
	}
}

func countFiles(t *testing.T, dir string) (n int) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			n++
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

const wipeMark = "wipe-until-killed"

// killAgentDuringWipe hands the data directory to another process, which dies while it wipes it,
// and takes it over from that.
func (n *node) killAgentDuringWipe() {
	n.t.Helper()
	cfg := n.cfg
	n.detach()
	order, err := json.Marshal(wipeOrder{DataDir: cfg.DataDir, BinDir: cfg.BinDir, Port: cfg.Port})
	if err != nil {
		n.t.Fatal(err)
	}
	cmd := exec.Command("/proc/self/exe", wipeMark, string(order))
	out, err := cmd.CombinedOutput()
	var died *exec.ExitError
	if !errors.As(err, &died) || died.Sys().(syscall.WaitStatus).Signal() != syscall.SIGSYS {
		n.t.Fatalf("the wipe was not killed, but ended by %v: %s", err, out)
	}
	if n.Instance, err = New(cfg); err != nil {
		n.t.Fatal(err)
	}
}

type wipeOrder struct {
	DataDir, BinDir string
	Port            int
}

// wipeUntilKilled is that process. A folder is emptied before it is removed, and the first removal
// inside of another folder kills us.
func wipeUntilKilled(order string) error {
	var o wipeOrder
	if err := json.Unmarshal([]byte(order), &o); err != nil {
		return err
	}
	i, err := New(Config{
		Name: "b", Scope: "demo", DataDir: o.DataDir, BinDir: o.BinDir, ListenAddresses: "127.0.0.1", Port: o.Port,
		Superuser:   Credentials{Username: "postgres"},
		Replication: Credentials{Username: "replicator"},
		Connector:   pgxdriver.Connector{},
		Logger:      slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	cwd := uint32(unix.AT_FDCWD & 0xffffffff)
	err = sysfault.Install(sysfault.Rule{Call: unix.SYS_UNLINKAT, Match: []sysfault.Argument{
		// os.RemoveAll first tries, by its full name, whether it is empty
		{Index: 2, Value: unix.AT_REMOVEDIR}, {Index: 0, Value: cwd, Not: true},
	}})
	if err != nil {
		return err
	}
	ignore := func(postgres.Phase) {}
	if err := i.wipe(context.Background(), postgres.Task{Kind: postgres.TaskWipe}, ignore); err != nil {
		return fmt.Errorf("not killed, but: %w", err)
	}
	return errors.New("not killed")
}

// TestUnreadableMarker: an agent that cannot read its marker, for lack of file descriptors or
// memory, does not know the state of its data and leaves it alone.
func TestUnreadableMarker(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	note := filepath.Join(b.cfg.DataDir, datadir.PromotionNote)
	for _, blind := range []string{b.data.MarkerPath(), note} { // folders open, and cannot be read
		if err := os.Mkdir(blind, 0o700); err != nil {
			t.Fatal(err)
		}
		o := b.observe()
		if o.DataDir != postgres.DataDirUnreadable || o.Postmaster == nil ||
			!strings.Contains(o.Problem, "is a directory") {
			t.Errorf("%s cannot be read: %+v", filepath.Base(blind), o)
		}
		mustRemove(t, blind)
	}
	if o := b.observe(); o.DataDir != postgres.DataDirReady {
		t.Errorf("after that: %+v", o)
	}
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.awaitExit()
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}
	_, err := b.tryRun(clone)
	wantError(t, err, "complete cluster", "not overwritten")
	if err := os.Mkdir(b.data.MarkerPath(), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, task := range []postgres.Task{
		clone, {Kind: postgres.TaskWipe}, {Kind: postgres.TaskStart, AsPrimary: true},
	} {
		_, err := b.tryRun(task)
		wantError(t, err, "marker")
	}
	mustRemove(t, b.data.MarkerPath())
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
}

// WAL that cannot be listed must not count as archived: a rewind would discard it.
func TestUnreadableArchiveStatus(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.awaitExit()
	status := a.data.Under("pg_wal/archive_status")
	must(t, os.Chmod(status, 0o300))
	defer os.Chmod(status, 0o700)
	if o := a.observe(); o.DataDir != postgres.DataDirUnreadable || !strings.Contains(o.Problem, "archive_status") {
		t.Errorf("observed: %+v", o)
	}
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskArchive})
	wantError(t, err, "list the unarchived WAL")
}
