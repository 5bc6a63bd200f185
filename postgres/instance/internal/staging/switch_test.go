package staging

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// makeData creates what counts as a data directory. Each of its files holds the name.
func makeData(t *testing.T, path, name string) {
	for _, file := range []string{"global/pg_control", "base/1", "pg_hba.conf", "conf.d/" + name + ".conf"} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(path, file)), 0o700))
		must(t, os.WriteFile(filepath.Join(path, file), []byte(name), 0o600))
	}
	must(t, os.WriteFile(filepath.Join(path, "PG_VERSION"), []byte("15\n"), 0o600))
}

// describe says whose data and settings a directory has.
func describe(path string) string {
	data, _ := os.ReadFile(path + "/base/1")
	hba, _ := os.ReadFile(path + "/pg_hba.conf")
	included, _ := os.ReadDir(path + "/conf.d")
	return fmt.Sprintf("%s %s %v", data, hba, included)
}

func stagerIn(parent string) *Stager {
	log := slog.New(slog.DiscardHandler)
	return &Stager{Log: log, Data: &datadir.Dir{
		Path: parent + "/data", StateDir: parent, Configured: 15, Log: log,
		Programs: &program.Set{},
	}}
}

func checkSwitched(t *testing.T, s *Stager) {
	t.Helper()
	for range 2 { // the second time, only the note was missing
		must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r1", NeedsData: true}))
		if got := describe(s.Data.Path); got != "new old [- old.conf]" {
			t.Errorf("the data directory has %q", got)
		}
		if got := describe(s.formerPath("r1")); got != "old old [- old.conf]" {
			t.Errorf("the former data directory has %q", got)
		}
	}
}

// TestSwitchContinues begins with each state that an interruption can leave.
//
//evidence:restore
func TestSwitchContinues(t *testing.T) {
	for _, isLink := range []bool{false, true} {
		for done := range 4 {
			t.Run(fmt.Sprintf("link=%v/steps=%d", isLink, done), func(t *testing.T) {
				s := stagerIn(t.TempDir())
				if isLink {
					must(t, os.Symlink(t.TempDir()+"/volume", s.Data.Path))
				}
				makeData(t, s.base(), "old")
				makeData(t, s.preparedPath("r1"), "new")
				for _, step := range []func() error{
					func() error { return carrySettings(s.base(), s.preparedPath("r1")) },
					func() error { return s.putAside(s.formerPath("r1")) },
					func() error { return os.Mkdir(s.base(), 0o700) }, // as a start script may
				}[:done] {
					must(t, step())
				}
				checkSwitched(t, s)
			})
		}
	}
}

func TestSwitchWithoutCopy(t *testing.T) {
	s := stagerIn(t.TempDir())
	makeData(t, s.base(), "old")
	err := s.Switch(t.Context(), postgres.DataSwitch{ID: "r1", NeedsData: true})
	if got := describe(s.Data.Path); err == nil || got != "old old [- old.conf]" {
		t.Errorf("the first leader has %q after the error %v", got, err)
	}
	must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r1"}))
	if state, _ := s.Data.Condition(); state != postgres.DataDirEmpty || describe(s.formerPath("r1"))[:3] != "old" {
		t.Errorf("a standby's data directory is %s, and it has kept %q", state, describe(s.formerPath("r1")))
	}
}

func TestRepeatedSwitchLeavesTheMarkerOfNewWork(t *testing.T) {
	s := stagerIn(t.TempDir())
	makeData(t, s.formerPath("r1"), "old")
	makeData(t, s.base(), "half rewound")
	must(t, s.Data.WriteMarker(datadir.Marker{Work: postgres.TaskRewind}))
	must(t, s.Switch(t.Context(), postgres.DataSwitch{ID: "r1"}))
	if _, err := os.Stat(s.Data.MarkerPath()); err != nil {
		t.Errorf("the interrupted rewind has lost its marker: %v", err)
	}
}

func TestSettingsAreNotCarriedThroughALink(t *testing.T) {
	own, restored, outside := t.TempDir(), t.TempDir(), t.TempDir()
	makeData(t, own, "old")
	makeData(t, outside, "other")
	must(t, os.Symlink(outside+"/conf.d", restored+"/conf.d"))
	must(t, carrySettings(own, restored))
	if got := describe(outside) + "," + describe(restored); got != "other other [- other.conf], old [- old.conf]" {
		t.Errorf("the other directory and the copy have %q", got)
	}
}

// TestSwitchOnFullDisk needs root, to mount a small file system.
//
//evidence:restore may-skip
func TestSwitchOnFullDisk(t *testing.T) {
	privilege.NeedMounts(t)
	parent := t.TempDir()
	must(t, unix.Mount("tmpfs", parent, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { must(t, unix.Unmount(parent, 0)) })
	s := stagerIn(parent)
	makeData(t, s.base(), "old")
	makeData(t, s.preparedPath("r1"), "new")
	if os.WriteFile(parent+"/filler", make([]byte, 1<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	checkSwitched(t, s)
	must(t, s.Data.NoteSwitched("r1"))
	if !disk.IsMountPoint(parent) || disk.IsMountPoint(s.base()) {
		t.Error("the mount point is not recognized")
	}
}
