package layout

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

const segment = "000000010000000000000001"

// files has one for each volume of a member.
var files = []string{
	"global/pg_control", "pg_wal/" + segment, "pg_tblspc/1/PG_15_1/5/7", "pg_tblspc/2/PG_15_1/5/8",
}

// member has a WAL directory and two tablespaces. The location of the second is itself a link.
type member struct {
	*testing.T
	root string
	own  *datadir.Dir
}

func newMember(t *testing.T) member {
	root, err := os.MkdirTemp("/dev/shm", "layout") // the tests flush thousands of directories
	if err != nil {
		root = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(root) })
	m := member{t, root, &datadir.Dir{
		Path: root + "/data", StateDir: root, Configured: 15, Log: slog.New(slog.DiscardHandler),
		Programs: &program.Set{},
	}}
	for _, folder := range []string{"wal", "one", "volume/two"} {
		m.must(os.MkdirAll(root+"/"+folder, 0o700))
	}
	m.must(os.Symlink("volume/two", root+"/two"))
	m.write(root+"/one/PG_14_1/other", "another cluster")
	m.fill(m.own.Path, "live", "../wal", root+"/one", root+"/two")
	return m
}

func (m member) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m member) wantError(err error, text string) {
	m.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		m.Errorf("got the error %v, want %q", err, text)
	}
}

func (m member) write(path, content string) {
	m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)))
}

// fill makes a data directory with those locations, whose files hold the name.
func (m member) fill(path, name string, locations ...string) {
	m.write(path+"/PG_VERSION", "15\n")
	m.must(os.Mkdir(path+"/"+Tablespaces, 0o700))
	for n, link := range []string{WAL, "pg_tblspc/1", "pg_tblspc/2"} {
		m.must(os.Symlink(locations[n], path+"/"+link))
	}
	for _, file := range files {
		m.write(path+"/"+file, name)
	}
}

// draft makes a directory beside the member's, with siblings.
func (m member) draft(suffix, name string) Draft {
	d := Draft{Own: m.own, Path: m.own.Path + suffix, Suffix: suffix}
	all, err := Locations(m.own.Path)
	m.must(err)
	var siblings []string
	for _, l := range all {
		m.must(d.MakeSibling(l))
		siblings = append(siblings, l.Sibling(suffix))
	}
	m.fill(d.Path, name, siblings...)
	return d
}

func (m member) check(path, want string) {
	m.Helper()
	for _, file := range files {
		if got, err := os.ReadFile(path + "/" + file); string(got) != want {
			m.Errorf("%s/%s has %q (%v), want %q", path, file, got, err, want)
		}
	}
}

// checkOnlyLiveIsLeft checks that the member has its locations, and nothing beside them.
func (m member) checkOnlyLiveIsLeft() {
	m.Helper()
	want := []Location{{WAL, m.root + "/wal"}, {"pg_tblspc/1", m.root + "/one"}, {"pg_tblspc/2", m.root + "/two"}}
	if got, err := Locations(m.own.Path); !slices.Equal(got, want) {
		m.Errorf("the locations are %v (%v), want %v", got, err, want)
	}
	m.must(filepath.WalkDir(m.root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && strings.Contains(e.Name(), ".") && !strings.HasSuffix(path, ".parts") {
			m.Errorf("%s is left", path)
		}
		return err
	}))
	if !disk.SurelyExists(m.root + "/one/PG_14_1/other") {
		m.Error("the files of another cluster have gone")
	}
}

func (m member) remove(path string) {
	m.must(RemoveParts(m.own, path))
	m.must(os.RemoveAll(path))
}

var errInterrupted = errors.New("interrupted")

// interruptAfter lets the nth step from now on fail, after it has been taken.
func interruptAfter(t *testing.T, n int) {
	t.Cleanup(func() { afterStep = func() error { return nil } })
	afterStep = func() error {
		if n--; n == 0 {
			return errInterrupted
		}
		return nil
	}
}

// TestMoveIsCompletedAfterEachStep exchanges two directories and exchanges them back.
func TestMoveIsCompletedAfterEachStep(t *testing.T) {
	const steps = 2 * (8 + 10)
	for n := 1; n <= steps; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			m := newMember(t)
			own, restored := m.own.Path, m.draft(".restored-1", "restored").Path
			interruptAfter(t, n)
			wasInterrupted := false
			complete := func(err error, owner string) {
				if errors.Is(err, errInterrupted) {
					if wasInterrupted = true; disk.SurelyExists(own) {
						m.check(own, owner)
					}
					err = Resume(m.own)
				}
				m.must(err)
			}
			complete(MoveOut(m.own, own+".before-1"), "live")
			complete(MoveIn(m.own, restored), "restored")
			m.check(own, "restored")
			m.check(own+".before-1", "live")
			complete(MoveOut(m.own, own+".before-2"), "restored")
			complete(MoveIn(m.own, own+".before-1"), "live")
			m.check(own+".before-2", "restored")
			m.remove(own + ".before-2")
			m.check(own, "live")
			if m.checkOnlyLiveIsLeft(); !wasInterrupted {
				t.Error("there are fewer steps")
			}
		})
	}
}

func TestMoveWaitsForAVolume(t *testing.T) {
	m := newMember(t)
	aside := m.own.Path + ".before-1"
	interruptAfter(t, 1)
	m.wantError(MoveOut(m.own, aside), "interrupted")
	m.must(os.Rename(m.root+"/wal", m.root+"/unmounted"))
	m.must(os.Mkdir(m.root+"/wal", 0o700)) // as a start script may
	m.wantError(Resume(m.own), "is its volume mounted?")
	m.must(errors.Join(os.Remove(m.root+"/wal"), os.Rename(m.root+"/unmounted", m.root+"/wal")))
	m.must(Resume(m.own))
	m.check(aside, "live")
}

func TestMoveInReplacesNoFiles(t *testing.T) {
	m := newMember(t)
	restored := m.draft(".restored-1", "restored").Path
	m.must(MoveOut(m.own, m.own.Path+".before-1"))
	m.write(m.root+"/one/PG_15_1/table", "somebody's")
	m.wantError(MoveIn(m.own, restored), "has files that the data directory does not link to")
	m.check(restored, "restored")
}

func TestLayoutsThatCannotBeMoved(t *testing.T) {
	for want, change := range map[string]func(member){
		"archive, which is not a WAL file": func(m member) { m.write(m.root+"/wal/archive/"+segment, "") },
		"is its volume mounted?":           func(m member) { m.must(os.RemoveAll(m.root + "/one/PG_15_1")) },
		"exactly one subdirectory":         func(m member) { m.write(m.root+"/one/PG_15_2/table", "") },
		"overlaps with": func(m member) {
			m.write(m.own.Under("inside/PG_15_1/table"), "")
			m.must(os.Symlink("../inside", m.own.Under("pg_tblspc/3")))
		},
	} {
		m := newMember(t)
		m.must(Check(m.own))
		change(m)
		m.wantError(Check(m.own), want)
		m.wantError(MoveOut(m.own, m.own.Path+".before-1"), want)
		if !disk.SurelyExists(m.own.Under(files[1])) {
			t.Errorf("%s: the WAL has moved", want)
		}
	}
}

// TestLinksProveNothing has a directory as 0.5.0 could leave it, and a copy of a kept one.
func TestLinksProveNothing(t *testing.T) {
	m := newMember(t)
	own, kept := m.own.Path, m.draft(".before-1", "former").Path
	m.fill(own+".before-0", "live", m.root+"/wal", m.root+"/one", m.root+"/two")
	m.fill(own+".before-2", "former", m.root+"/wal.before-1", m.root+"/one.before-1", m.root+"/volume/two.before-1")
	m.remove(own + ".before-0")
	m.remove(own + ".before-2")
	m.check(own, "live")
	m.check(kept, "former")
	if got := Owned(m.own, kept); len(got) != 3 {
		t.Errorf("%s has the parts %q", kept, got)
	}
}

func TestPartsOfARollbackByHandStay(t *testing.T) {
	m := newMember(t)
	own, kept := m.own.Path, m.draft(".before-1", "former").Path
	m.must(disk.Link(m.root+"/one.before-1", own+"/pg_tblspc/1"))
	m.wantError(RemoveParts(m.own, kept), "the member's data directory uses")
	m.check(kept, "former")

	m.must(errors.Join(os.RemoveAll(own), os.Rename(kept, own)))
	m.must(RemoveParts(m.own, kept))
	m.check(own, "former")
}

func TestRemovalWaitsForAVolume(t *testing.T) {
	m := newMember(t)
	kept := m.draft(".before-1", "former").Path
	m.must(os.Rename(m.root+"/volume", m.root+"/unmounted"))
	m.wantError(RemoveParts(m.own, kept), "is its volume mounted?")
	m.must(os.Rename(m.root+"/unmounted", m.root+"/volume"))
	m.check(kept, "former")
}

func TestClaimedVersionIsDeletedUnlessLive(t *testing.T) {
	m := newMember(t)
	d := Draft{Own: m.own, Path: m.own.Path + ".upgrading", Suffix: ".upgrading"}
	one := Location{"pg_tblspc/1", m.root + "/one"}
	m.must(os.Mkdir(d.Path, 0o700))
	m.wantError(d.ClaimVersion(one, 14), "needs the name")
	m.must(d.ClaimVersion(one, 17))
	m.write(m.root+"/one/PG_17_1/table", "new")

	m.write(m.own.Under("PG_VERSION"), "17\n")
	m.wantError(RemoveParts(m.own, d.Path), "the member's data directory uses")
	m.write(m.own.Under("PG_VERSION"), "15\n")
	m.remove(d.Path)
	if m.check(m.own.Path, "live"); disk.SurelyExists(m.root + "/one/PG_17_1") {
		t.Error("the subdirectory of the new version is left")
	}
}

// TestMoveThatCannotBeginIsWithdrawn stands for a data directory that is a mount point.
func TestMoveThatCannotBeginIsWithdrawn(t *testing.T) {
	m := newMember(t)
	aside := m.own.Path + ".before-1"
	m.write(aside+"/obstacle", "")
	m.wantError(MoveOut(m.own, aside), "rename")
	m.must(Resume(m.own)) // or the member could neither start nor be cloned
	m.check(m.own.Path, "live")

	m.must(os.RemoveAll(aside))
	m.must(MoveOut(m.own, aside))
	m.check(aside, "live")
}

func TestClaimedVersionWaitsForAVolume(t *testing.T) {
	for _, isDropped := range []bool{false, true} {
		m := newMember(t)
		d := Draft{Own: m.own, Path: m.own.Path + ".upgrading", Suffix: ".upgrading"}
		m.must(os.Mkdir(d.Path, 0o700))
		m.must(d.ClaimVersion(Location{"pg_tblspc/2", m.root + "/two"}, 17))
		m.write(m.root+"/two/PG_17_1/table", "new")
		m.must(os.Rename(m.root+"/volume", m.root+"/unmounted"))
		m.wantError(RemoveParts(m.own, d.Path), "is its volume mounted?")
		if isDropped {
			m.must(m.own.Remove("pg_tblspc/2"))
		} else {
			m.must(os.Rename(m.root+"/unmounted", m.root+"/volume"))
		}
		if m.remove(d.Path); disk.SurelyExists(m.root + "/two/PG_17_1") {
			t.Error("the subdirectory of the new version is left")
		}
	}
}

// The live data have lost the link of pg_wal, and their old WAL is still in its directory.
func TestBlockedMoveInIsFoundInAdvance(t *testing.T) {
	m := newMember(t)
	former := m.draft(".before-1", "former")
	m.must(CheckMoveIn(m.own, former.Path))
	m.must(os.Remove(m.own.Under(WAL)))
	m.wantError(CheckMoveIn(m.own, former.Path), m.root+"/wal has files")
	m.must(os.Remove(m.root + "/wal/" + segment))
	m.must(CheckMoveIn(m.own, former.Path))
}
