package staging

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

var (
	restoreR1  = postgres.DataSwitch{ID: "r1"}
	rollbackR2 = postgres.DataSwitch{ID: "r2", Undoes: "r1"}
)

// restored returns a member that has switched from the data "old" to "new".
func restored(t *testing.T) *Stager {
	s := stagerIn(t.TempDir())
	s.Cluster = idleCluster{}
	makeData(t, s.base(), "old")
	makeData(t, s.preparedPath("r1"), "new")
	must(t, s.Switch(t.Context(), restoreR1))
	return s
}

func checkData(t *testing.T, path, want string) {
	t.Helper()
	if got, _ := os.ReadFile(path + "/base/1"); string(got) != want {
		t.Errorf("%s has the data %q, want %q", path, got, want)
	}
}

// fixedCluster shows the same keys each time.
type fixedCluster struct {
	restore.Cluster
	keys restore.Switches
}

func (c fixedCluster) Switches(context.Context) (restore.Switches, error) { return c.keys, nil }

//evidence:restore
func TestFinishNeedsTheMarkInTheDCS(t *testing.T) {
	s := restored(t)
	must(t, s.Data.NoteSwitched("r1"))
	for _, keys := range []restore.Switches{{Committed: "r1"}, {Committed: "missed", Timeline: 9, IsFinished: true}} {
		s.Cluster = fixedCluster{keys: keys}
		checkError(t, s.RemoveFormer(t.Context()), "in progress")
		checkData(t, s.formerPath("r1"), "old")
	}
	s.Cluster = fixedCluster{keys: restore.Switches{Committed: "r1", IsFinished: true}}
	must(t, s.RemoveFormer(t.Context()))
	if left := s.idsOf(formerInfix); len(left) > 0 {
		t.Errorf("the former data of %q are left", left)
	}
}

func TestInventoryCountsUnarchivedWAL(t *testing.T) {
	s := restored(t)
	const segment = "000000010000000000000007"
	wal := s.formerPath("r1") + "/pg_wal/"
	must(t, os.MkdirAll(wal+"archive_status", 0o700))
	must(t, os.WriteFile(wal+segment, nil, 0o600))
	must(t, os.WriteFile(wal+"archive_status/"+segment+".ready", nil, 0o600))
	if got := s.Inventory(t.Context()).Unarchived; got != 1 {
		t.Errorf("%d files wait for the archive", got)
	}
}

// lateCluster has no restore in its DCS, but something happens before that answer arrives.
type lateCluster struct {
	restore.Cluster
	meanwhile func()
}

func (c lateCluster) Switches(context.Context) (restore.Switches, error) {
	c.meanwhile()
	return restore.Switches{}, nil
}

func TestFinishLeavesTheDataOfALaterSwitch(t *testing.T) {
	s := restored(t)
	s.Cluster = lateCluster{meanwhile: func() { must(t, s.Switch(t.Context(), rollbackR2)) }}
	must(t, s.RemoveFormer(t.Context()))
	checkData(t, s.base(), "old")
	checkData(t, s.formerPath("r2"), "new")
}

func makeHalfRewound(t *testing.T, s *Stager) {
	makeData(t, s.base(), "half rewound")
	must(t, s.Data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind}))
	makeData(t, s.preparedPath("r1"), "new")
}

func TestRollbackStartsNoHalfRewoundData(t *testing.T) {
	s := stagerIn(t.TempDir())
	makeHalfRewound(t, s)
	obstacle := s.dirAt(s.formerPath("r1")).MarkerPath()
	must(t, os.MkdirAll(obstacle+"/entry", 0o700))
	if s.Switch(t.Context(), restoreR1) == nil {
		t.Fatal("the switch was not interrupted at the marker")
	}
	must(t, os.RemoveAll(obstacle))
	must(t, s.Switch(t.Context(), rollbackR2))
	checkData(t, s.base(), "")
}

// Former data that came back without the record of the rollback could replay the restored branch.
func TestRollbackIsRecordedDespiteAReadError(t *testing.T) {
	s := restored(t)
	control := s.dirAt(s.formerPath("r1")).ControlPath()
	must(t, os.Remove(control))
	must(t, os.Mkdir(control, 0o700))
	must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r2", Undoes: "r1", UndoneTimeline: 3}))
	checkData(t, s.base(), "old")

	must(t, os.Remove(s.Data.ControlPath()))
	must(t, os.WriteFile(s.Data.ControlPath(), []byte("readable"), 0o600))
	if isBehind, err := s.Data.PredatesUndoneRestore(); !isBehind || err != nil {
		t.Errorf("the rollback is not on record: %v, %v", isBehind, err)
	}
}

func TestMarkerFollowsToAnotherVolume(t *testing.T) {
	s := stagerIn(t.TempDir())
	volume, err := os.MkdirTemp("/dev/shm", "volume")
	if err != nil {
		t.Skip("needs a second file system:", err)
	}
	t.Cleanup(func() { must(t, os.RemoveAll(volume)) })
	must(t, os.Symlink(volume+"/data", s.Data.Path))
	makeHalfRewound(t, s)
	must(t, s.Switch(t.Context(), restoreR1))
	own, _ := s.Data.Condition()
	former, _ := s.dirAt(s.formerPath("r1")).Condition()
	if own != postgres.DataDirReady || former != postgres.DataDirUnfinished {
		t.Errorf("the data directory is %s, and the former one %s", own, former)
	}
}

func TestRollbackReturnsTheMarker(t *testing.T) {
	s := stagerIn(t.TempDir())
	makeData(t, s.base(), "rewound")
	must(t, s.Data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind, Whole: true}))
	must(t, s.Switch(t.Context(), restoreR1))
	must(t, s.Switch(t.Context(), rollbackR2))
	if m, err := s.Data.ReadMarker(); m == nil || !m.Whole ||
		disk.SurelyExists(s.dirAt(s.formerPath("r1")).MarkerPath()) {
		t.Errorf("the marker has not moved back: got %v, %v", m, err)
	}
}

func TestLateMemberMakesRoomOnAllVolumes(t *testing.T) {
	j, wal := jobIn(t), t.TempDir()+"/wal"
	location := addTablespace(t, j)
	must(t, os.MkdirAll(wal+"/archive_status", 0o700))
	must(t, os.Symlink(wal, j.Data.Under("pg_wal")))
	must(t, j.Switch(t.Context(), restoreR1))
	for folder, part := range map[string]string{wal: "archive_status", location: "PG_15_1"} {
		entries, err := os.ReadDir(folder)
		if err != nil || len(entries) > 0 || !disk.SurelyExists(folder+".before-r1/"+part) {
			t.Errorf("%s has %v (%v), or its former files are not beside it", folder, entries, err)
		}
	}
	if saved, err := j.Data.ReadLocal(); saved.WAL != wal {
		t.Errorf("the clone will put its WAL into %q (%v)", saved.WAL, err)
	}
}

func TestStartCompletesAnInterruptedSwitch(t *testing.T) {
	s := restored(t) // the agent has crashed after the last rename
	checkError(t, s.CompleteInterrupted(func() error { return errors.New("disk full") }), "disk full")
	adopted := 0
	for range 2 {
		must(t, s.CompleteInterrupted(func() error { adopted++; return nil }))
	}
	if id := s.Data.Switched(); adopted != 1 || id != "r1" {
		t.Errorf("the copy was adopted %d times, and the note says %q", adopted, id)
	}
}

func TestSwitchRefusesDataThatAreBeingDeleted(t *testing.T) {
	s := restored(t)
	must(t, os.Remove(s.dirAt(s.formerPath("r1")).ControlPath()))
	checkError(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r2", Undoes: "r1", NeedsData: true}), "incomplete")
	checkData(t, s.base(), "new")
}
