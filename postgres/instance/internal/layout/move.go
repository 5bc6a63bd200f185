package layout

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// move renames a data directory and its parts. Those are on several file systems, so the move is
// written to a journal before its first step, and Resume completes it after any interruption. The
// member's data directory is the first to go and the last to arrive: it is complete, or absent.
//
// A directory without parts takes one rename. That needs no journal, and so no free space.
type move struct {
	Data     rename     `json:"data"`
	IsInward bool       `json:"inward,omitempty"` // it becomes the member's data directory
	Parts    []partMove `json:"parts"`
}

type partMove struct {
	rename
	Link    string `json:"link"`
	Target  string `json:"target"` // of that link afterwards
	Sibling string `json:"sibling"`
}

// rename knows its directory by the inode. Another one may have either name: a start script creates
// missing directories, also below a mount point whose volume has not come up.
type rename struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Inode uint64 `json:"inode"`
}

func journalPath(own *datadir.Dir) string { return own.Base() + ".moving" }

// MoveOut renames the member's data directory to another one beside it, and moves its parts into
// siblings. It leaves the locations ready for MoveIn, or for a clone. No server may be running.
func MoveOut(own *datadir.Dir, to string) error {
	all, err := Locations(own.Path)
	if err != nil {
		return err
	}
	m, suffix := move{Data: newRename(own.Base(), to)}, suffixOf(own, to)
	for _, l := range all {
		part, err := l.Part(majorOf(own))
		if state, _ := own.Condition(); state == postgres.DataDirUnfinished && errors.Is(err, errMissing) {
			continue // a wipe has deleted it, or a clone has not made it yet
		}
		if err = cmp.Or(err, l.Check(own)); err == nil {
			err = makeSibling(l, suffix)
		}
		if err != nil {
			return err
		}
		sibling := l.Sibling(suffix)
		r := newRename(filepath.Join(l.Real(), part), filepath.Join(sibling, part))
		m.Parts = append(m.Parts, partMove{rename: r, Link: l.Link, Target: sibling, Sibling: sibling})
	}
	return m.begin(own)
}

// MoveIn is the reverse of MoveOut. The member must have no data directory.
func MoveIn(own *datadir.Dir, from string) error {
	all, err := Locations(from)
	if err != nil {
		return err
	}
	m := move{Data: newRename(from, own.Base()), IsInward: true}
	for _, l := range all {
		part, err := l.Part(binaries.OfData(from))
		if err != nil {
			return err
		}
		home, isSibling := homeOf(own, from, l)
		if !isSibling { // pg_upgrade has made the part in its location
			continue
		}
		r := newRename(filepath.Join(l.Path, part), filepath.Join(home.Real(), part))
		if err := prepareHome(home, l.Path, r.To); err != nil {
			return err
		}
		m.Parts = append(m.Parts, partMove{rename: r, Link: l.Link, Target: home.Path, Sibling: l.Path})
	}
	return m.begin(own)
}

// CheckMoveIn fails if a part of from is missing, or if its place would still be taken after
// MoveOut. It changes nothing.
func CheckMoveIn(own *datadir.Dir, from string) error {
	live, errLive := Locations(own.Path)
	all, err := Locations(from)
	if err = cmp.Or(err, errLive); err != nil {
		return err
	}
	for _, l := range all {
		part, err := l.Part(binaries.OfData(from))
		if err != nil {
			return err
		}
		home, isSibling := homeOf(own, from, l)
		if !isSibling || slices.ContainsFunc(live, func(l Location) bool { return l.Real() == home.Real() }) {
			continue
		}
		if err := checkVacant(filepath.Join(home.Real(), part)); err != nil {
			return err
		}
	}
	return nil
}

func checkVacant(path string) error {
	if entries, _ := os.ReadDir(path); len(entries) > 0 { // the rename reports other problems
		return fmt.Errorf("%s has files that the data directory does not link to (hint: move them elsewhere)", path)
	}
	return nil
}

// prepareHome fails unless a part can be renamed from its sibling to the path to.
func prepareHome(home Location, sibling, to string) error {
	if err := checkVacant(to); err != nil {
		return err
	}
	if err := makeFolderLike(sibling, home.Real()); err != nil { // the other data may not have used it
		return err
	}
	if disk.IsMountPoint(home.Real()) || !disk.CanRename(sibling, home.Real()) {
		return fmt.Errorf("%s is no longer on the file system of %s", home, sibling)
	}
	return nil
}

func (m move) begin(own *datadir.Dir) error {
	if len(m.Parts) == 0 {
		return m.Data.run()
	}
	raw, err := json.Marshal(m)
	if err == nil {
		err = disk.Write(journalPath(own), raw, 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the move of the data directory: %w", err)
	}
	return Resume(own)
}

// Resume completes an interrupted move, if there is one. Until it has succeeded, nothing may start,
// fill or delete a data directory of the member.
func Resume(own *datadir.Dir) error {
	journal := journalPath(own)
	raw, err := os.ReadFile(journal)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	var m move
	if err = cmp.Or(err, json.Unmarshal(raw, &m)); err == nil {
		err = m.run()
	}
	// If the data directory has not left, nothing has moved, and the journal would only block it.
	if err == nil || !m.IsInward && m.Data.isAt(m.Data.From) {
		err = cmp.Or(err, os.Remove(journal), disk.SyncFolder(filepath.Dir(journal)))
	}
	if err != nil {
		return fmt.Errorf("complete the move that %s records: %w", journal, err)
	}
	return nil
}

// afterStep lets tests interrupt a move.
var afterStep = func() error { return nil }

// run takes all steps in order. Each can be repeated, and is on disk before the next begins.
func (m move) run() error {
	steps := m.outwardSteps()
	if m.IsInward {
		steps = m.inwardSteps()
	}
	for _, step := range steps {
		if err := cmp.Or(step(), afterStep()); err != nil {
			return err
		}
	}
	return nil
}

func (m move) outwardSteps() []func() error {
	steps := []func() error{m.Data.run}
	for _, p := range m.Parts {
		steps = append(steps, p.run, func() error { return disk.Link(p.Target, filepath.Join(m.Data.To, p.Link)) })
		if p.Link == WAL { // a clone puts the WAL only into a directory that exists
			steps = append(steps, func() error { return makeFolderLike(p.To, p.From) })
		}
	}
	return steps
}

func (m move) inwardSteps() (steps []func() error) {
	if m.Data.isDone() {
		return []func() error{m.Data.run}
	}
	for _, p := range m.Parts {
		steps = append(steps, p.run,
			func() error { return disk.Link(p.Target, filepath.Join(m.Data.From, p.Link)) },
			func() error {
				_ = unix.Rmdir(p.Sibling) // whatever else is in there stays
				return Unmark(p.Sibling)
			})
	}
	return append(steps, m.Data.run)
}

func newRename(from, to string) rename { return rename{From: from, To: to, Inode: inodeOf(from)} }

// inodeOf returns 0 if there is nothing to be seen.
func inodeOf(path string) uint64 {
	var s unix.Stat_t
	_ = unix.Lstat(path, &s)
	return s.Ino
}

func (r rename) isAt(path string) bool { return r.Inode != 0 && inodeOf(path) == r.Inode }

func (r rename) isDone() bool { return r.isAt(r.To) }

// run replaces an empty directory, and no other.
func (r rename) run() error {
	switch {
	case r.isDone():
	case !r.isAt(r.From):
		return fmt.Errorf("the directory that moves from %s to %s is in neither place (hint: is its volume mounted?)",
			r.From, r.To)
	default:
		if err := unix.Rename(r.From, r.To); err != nil {
			return &os.LinkError{Op: "rename", Old: r.From, New: r.To, Err: err}
		}
	}
	return disk.SyncFolder(filepath.Dir(r.To))
}
