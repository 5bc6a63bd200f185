package staging

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// jobIn returns a job with a new workspace.
func jobIn(t *testing.T) *job {
	s := stagerIn(t.TempDir())
	s.Cluster = idleCluster{}
	j := &job{Stager: s, workspace: s.workspace(), control: &postgres.Control{WALSegmentSize: 16 << 20}}
	must(t, j.create())
	return j
}

// idleCluster has no restore in its DCS.
type idleCluster struct{ restore.Cluster }

func (idleCluster) Switches(context.Context) (restore.Switches, error) {
	return restore.Switches{}, nil
}

func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// checkNames compares the names beside the data directory.
func checkNames(t *testing.T, s *Stager, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(s.base()))
	must(t, err)
	var got []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "data.switch") { // the notes of a switch
			got = append(got, e.Name())
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOperatorsDirectoriesStay(t *testing.T) {
	s := stagerIn(t.TempDir())
	s.Cluster = idleCluster{}
	suffixes := []string{".before-upgrade", ".restored-monday", ".restoring", ".restoring/data"}
	for _, suffix := range suffixes {
		makeData(t, s.base()+suffix, "mine")
	}
	s.RemoveLeftovers()
	must(t, s.Discard(t.Context(), ""))
	must(t, s.RemoveFormer(t.Context()))
	checkError(t, s.workspace().create(), "the agent has not created")
	for _, suffix := range suffixes {
		if got := describe(s.base() + suffix); got != "mine mine [- mine.conf]" {
			t.Errorf("data%s has %q", suffix, got)
		}
	}
}

func TestWorkspaceIsReplacedAndDeleted(t *testing.T) {
	j := jobIn(t)
	makeData(t, j.data.Path, "left over")
	must(t, j.create())
	must(t, os.Remove(j.data.Path)) // it is empty again
	must(t, os.Remove(j.file(workspaceMarker)))
	must(t, j.create()) // as after a crash just before the marker was written
	must(t, j.remove())
	checkNames(t, j.Stager)
}

// prepare publishes a copy with that ID.
func prepare(t *testing.T, j *job, id string) {
	j.ID = id
	must(t, j.create())
	makeData(t, j.data.Path, id)
	must(t, os.Mkdir(j.data.Under("pg_wal"), 0o700))
	must(t, j.publish(restore.Branch{Timeline: 2}, nil))
	must(t, j.remove())
	if got := j.idsOf(preparedInfix); !slices.Equal(got, []string{id}) {
		t.Fatalf("the prepared copies are %q", got)
	}
}

func TestOwnDirectoriesAreDeleted(t *testing.T) {
	j := jobIn(t)
	s := j.Stager
	makeData(t, s.base(), "old")
	prepare(t, j, "r1")
	must(t, s.Discard(t.Context(), ""))
	checkNames(t, s, "data")

	prepare(t, j, "r2")
	must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r2", NeedsData: true}))
	checkNames(t, s, "data", "data.before-r2", "data.before-r2"+layout.MarkerSuffix)
	must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r3", Undoes: "r2", NeedsData: true}))
	must(t, layout.Mark(s.preparedPath("r2"))) // as a crash just after its rename leaves it
	s.RemoveLeftovers()
	checkNames(t, s, "data", "data.before-r3", "data.before-r3"+layout.MarkerSuffix)
	must(t, s.RemoveFormer(t.Context()))
	checkNames(t, s, "data")
}

func TestTablespaceOfTheCopyStopsTheJob(t *testing.T) {
	j, location := jobIn(t), t.TempDir()
	must(t, os.Mkdir(j.data.Under("pg_tblspc"), 0o700))
	must(t, os.Symlink(location, j.data.Under("pg_tblspc/16384")))
	ctx, cancel := context.WithCancelCause(t.Context())
	j.protectMember(ctx, cancel)
	checkError(t, context.Cause(ctx), "a tablespace in "+location)

	must(t, os.Remove(j.data.Under("pg_tblspc/16384")))
	must(t, os.WriteFile(j.data.Under("tablespace_map"), []byte("16384 /srv/my space\n"), 0o600))
	checkError(t, j.adoptTablespaces(), "a tablespace in /srv/my space,")
}

// addTablespace gives the member of a job the tablespace with the OID 16384.
func addTablespace(t *testing.T, j *job) (location string) {
	location = t.TempDir() + "/space"
	makeData(t, j.base(), "old")
	must(t, os.MkdirAll(location+"/PG_15_1", 0o700))
	must(t, os.Mkdir(j.Data.Under("pg_tblspc"), 0o700))
	must(t, os.Symlink(location, j.Data.Under("pg_tblspc/16384")))
	j.ID = "r1"
	must(t, j.chooseLocations())
	return location
}

func TestSiblingsGoWithTheWorkspace(t *testing.T) {
	j := jobIn(t)
	location := addTablespace(t, j)
	must(t, j.makeTablespaces())
	must(t, os.Mkdir(location+".restored-r1/PG_15_1", 0o700))
	must(t, j.remove())
	if left, _ := filepath.Glob(location + ".*"); len(left) > 0 || !disk.SurelyExists(location+"/PG_15_1") {
		t.Errorf("%q are left, or the member's tablespace has gone", left)
	}
}

func TestSecretsAreNotLogged(t *testing.T) {
	j := jobIn(t)
	var logged strings.Builder
	j.Log = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))
	l := replayLog{job: j}
	l.read("FATAL:  fetch --password=hunter2 has failed")
	j.finish(restore.Result{}, errors.New("token=hunter2"))
	if all := logged.String() + l.failure(nil, &replayFeed{}).Error(); strings.Contains(all, "hunter2") ||
		strings.Count(all, "***") != 3 {
		t.Errorf("got %s", all)
	}
}

// TestCopyWithoutTablespacesNeedsNoLock matters when root runs it, whom permissions do not stop.
func TestCopyWithoutTablespacesNeedsNoLock(t *testing.T) {
	j := jobIn(t)
	makeData(t, j.base(), "old")
	must(t, j.probePermissions())
	must(t, j.lockTablespaces())
	must(t, j.unlockTablespaces())
	if want := os.Geteuid() == 0; j.cannotLock != want {
		t.Errorf("cannotLock is %v", j.cannotLock)
	}
}

func TestNoTablespaceWithoutTheLock(t *testing.T) {
	j := jobIn(t)
	addTablespace(t, j)
	j.cannotLock = true
	checkError(t, j.checkTablespacesAreSafe(), "CAP_DAC_OVERRIDE")

	must(t, j.Data.Remove("pg_tblspc/16384"))
	must(t, j.checkTablespacesAreSafe())
	must(t, j.lockTablespaces())
	must(t, os.Chmod(j.data.Under("pg_tblspc"), 0o700))
	must(t, os.Symlink(t.TempDir(), j.data.Under("pg_tblspc/16385"))) // too late for protectMember
	checkError(t, j.unlockTablespaces(), "outside of the copy")
	checkError(t, j.adoptTablespaces(), "outside of the copy")
	checkError(t, j.lockTablespaces(), "CAP_DAC_OVERRIDE")
}

func TestReplayDoesNotHideALostTablespace(t *testing.T) {
	j := jobIn(t)
	j.control.CatalogVersion = 1
	location := addTablespace(t, j)
	t.Cleanup(func() { must(t, j.remove()) })
	must(t, j.lockTablespaces())
	must(t, os.Remove(location+"/PG_15_1"))
	checkError(t, j.lockTablespaces(), "has lost its files")

	must(t, j.unlockTablespaces())
	j.tablespaces = []layout.Location{{Link: "pg_tblspc/16384", Path: j.file("tablespaces/16384")}}
	must(t, j.lockTablespaces()) // the backup has it, so the replay does not create it
}

func TestRestoreWithoutDataUsesTheConfiguredWALDirectory(t *testing.T) {
	j, wal := jobIn(t), t.TempDir()+"/wal"
	j.ID, j.Purpose, j.settings.BaseBackup = "r1", restore.Lead, []string{"--waldir=" + wal}
	j.warnings = &toolWarnings{log: j.Log}
	must(t, os.MkdirAll(wal+"/archive_status", 0o700))
	must(t, j.chooseLocations())
	if w := j.warnings.all(); len(j.locations) > 0 || len(w) != 1 || !strings.Contains(w[0], wal+" is not empty") {
		t.Fatalf("beside old WAL, the locations are %v, and the warnings %q", j.locations, w)
	}

	must(t, os.Remove(wal+"/archive_status"))
	must(t, j.chooseLocations())
	makeData(t, j.data.Path, "r1")
	must(t, os.MkdirAll(j.data.Under("pg_wal/archive_status"), 0o700))
	must(t, j.placeWAL())
	must(t, j.publish(restore.Branch{Timeline: 2}, nil))
	must(t, j.remove())
	must(t, j.Switch(t.Context(), postgres.DataSwitch{ID: "r1", NeedsData: true}))
	if j.Data.LinkedWAL() != wal || !disk.SurelyExists(wal+"/archive_status") {
		t.Errorf("pg_wal links to %q, want %s with the copy's files", j.Data.LinkedWAL(), wal)
	}
}
