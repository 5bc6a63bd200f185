package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A volume may also go away under a running server. Replay then creates the folder of a tablespace
// anew, and afterwards nothing in the files shows the loss. So the folders are compared with those
// that the same postmaster had earlier. While no server runs, an operator may move them.

const (
	// tablespacesSuffix names the record of those folders, for the next agent of the same server.
	tablespacesSuffix = ".tablespaces"
	// SplitMark is a file in a data directory whose server has had two folders for one tablespace.
	// Neither of them need have all changes, so the mark stays when the volume is back.
	SplitMark = "tanist.tablespace-lost"
)

type tablespaceWatch struct {
	mu    sync.Mutex // guards known; held while a disk hangs
	known tablespaceRecord
	lost  atomic.Pointer[error] // the result of the last comparison
}

type tablespaceRecord struct {
	Postmaster postgres.Postmaster `json:"postmaster"`
	DirID      string              `json:"dir_id"` // a postmaster's id is unique only until a boot
	Spaces     []tablespace        `json:"spaces"`
}

// tablespace is an entry of pg_tblspc, the location that it links to, and our folder in that.
type tablespace struct {
	Link     fileIdentity   `json:"link"`
	Location folderIdentity `json:"location"`
	Folder   folderIdentity `json:"folder"`
}

// folderIdentity identifies a folder until the next boot.
type folderIdentity struct {
	Path   string `json:"path"`
	Device uint64 `json:"device"`
	Inode  uint64 `json:"inode"`
	Born   int64  `json:"born"` // 0 if unknown
}

func identifyFolder(path string) (folderIdentity, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return folderIdentity{}, fmt.Errorf("inspect %s: %w", path, err)
	}
	born := s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
	return folderIdentity{Path: path, Device: unix.Mkdev(s.Dev_major, s.Dev_minor), Inode: s.Ino, Born: born}, nil
}

// is tolerates one change: a volume that is mounted again may get another device number, and
// overlayfs renews the creation time at the first write.
func (f folderIdentity) is(other folderIdentity) bool {
	return f.Inode == other.Inode && (f.Device == other.Device || f.Born == other.Born)
}

// check reports whether the volume is gone, and whether another folder is in the place of ours. An
// error of the disk proves neither.
func (t tablespace) check() (isGone, isSplit bool) {
	if folder, err := identifyFolder(t.Folder.Path); err == nil {
		isSplit = !folder.is(t.Folder)
	} else { // DROP TABLESPACE removes the folder before the link, but leaves the location
		location, err := identifyFolder(t.Location.Path)
		isGone = errors.Is(err, fs.ErrNotExist) || err == nil && !location.is(t.Location)
	}
	link, err := identify(t.Link.Path) // last, as it may have been dropped meanwhile
	if err != nil || link != t.Link {
		return false, false
	}
	return isGone, isSplit
}

// WatchTablespaces is checkTablespacesKept, and then records the tablespaces of the server that
// runs. running is zero if none does. It reports whether there are any to watch.
func (d *Dir) WatchTablespaces(running postgres.Postmaster) (found bool, err error) {
	w := &d.tablespaces
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.known.Postmaster != running { // a last comparison for the server that has ended
		if _, err := d.compareTablespaces(); err != nil {
			return true, err
		}
		w.known = d.readTablespaceRecord(running)
	}
	if lost, err := d.compareTablespaces(); lost != nil || running == (postgres.Postmaster{}) {
		return len(w.known.Spaces) > 0, err
	}
	spaces := d.listTablespaces(w.known.Spaces)
	if slices.Equal(spaces, w.known.Spaces) {
		return len(spaces) > 0, nil
	}
	w.known.Spaces = spaces
	return len(spaces) > 0, d.writeTablespaceRecord()
}

// checkTablespacesKept fails if a tablespace has gone away under the server that is watched, or if
// the data directory has the SplitMark.
func (d *Dir) checkTablespacesKept() error {
	d.tablespaces.mu.Lock()
	defer d.tablespaces.mu.Unlock()
	return errors.Join(d.compareTablespaces())
}

// LostTablespace returns what the last comparison found, or nil. It touches no disk.
func (d *Dir) LostTablespace() error {
	if lost := d.tablespaces.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}

// compareTablespaces returns the loss that it finds, and the failure to write its mark.
func (d *Dir) compareTablespaces() (lost, err error) {
	w, mark := &d.tablespaces, filepath.Join(d.Path, SplitMark)
	defer func() { w.lost.Store(&lost) }()
	if place, err := os.ReadFile(mark); err == nil {
		w.known.Spaces = nil // the mark has the verdict, and an operator may remove it
		return splitError(string(place), mark), nil
	}
	for _, t := range w.known.Spaces {
		isGone, isSplit := t.check()
		place := linkTarget(t.Link.Path)
		if isSplit {
			if err := disk.Write(mark, []byte(place), d.FileMode()); err != nil {
				return splitError(place, mark), fmt.Errorf("mark the loss of a tablespace: %w", err)
			}
			return splitError(place, mark), nil
		}
		if isGone {
			lost = cmp.Or(lost, fmt.Errorf("the tablespace in %s has gone away (hint: is its volume mounted?)", place))
		}
	}
	return lost, nil
}

func splitError(place, mark string) error {
	return fmt.Errorf("the tablespace in %s was replaced under the running server, so its tables may be missing rows "+
		"(hint: mount its volume, and reinitialize this member. To use the data as it is: rm %s)", place, mark)
}

// listTablespaces keeps what is known of each link that is still there. It passes over a new one
// that cannot be inspected: the next call tries again.
func (d *Dir) listTablespaces(known []tablespace) (all []tablespace) {
	links := filepath.Join(d.Path, "pg_tblspc")
	entries, err := os.ReadDir(links)
	if err != nil {
		return known
	}
	for _, e := range entries {
		path := filepath.Join(links, e.Name())
		link, err := identify(path)
		isKnown := func(t tablespace) bool { return t.Link == link || err != nil && t.Link.Path == path }
		if i := slices.IndexFunc(known, isKnown); i >= 0 {
			all = append(all, known[i])
		} else if t, err := d.inspectTablespace(link); err == nil {
			d.flushIfNew(link)
			all = append(all, t)
		}
	}
	return all
}

func (d *Dir) inspectTablespace(link fileIdentity) (t tablespace, err error) {
	t.Link = link
	if t.Location, err = identifyFolder(link.Path); err != nil {
		return t, err
	}
	entries, err := os.ReadDir(link.Path)
	for _, e := range slices.Backward(entries) { // a beta of our major may have left an older one
		if strings.HasPrefix(e.Name(), d.TablespacePrefix()) {
			t.Folder, err = identifyFolder(filepath.Join(link.Path, e.Name()))
			return t, err
		}
	}
	return t, cmp.Or(err, fs.ErrNotExist)
}

// readTablespaceRecord returns what an earlier agent knew of that server. Without a readable record
// the watch begins anew.
func (d *Dir) readTablespaceRecord(of postgres.Postmaster) tablespaceRecord {
	var r tablespaceRecord
	id, idErr := d.ID()
	raw, err := os.ReadFile(d.Beside(tablespacesSuffix))
	if cmp.Or(idErr, err) != nil || json.Unmarshal(raw, &r) != nil || r.Postmaster != of || r.DirID != id {
		return tablespaceRecord{Postmaster: of, DirID: id}
	}
	return r
}

func (d *Dir) writeTablespaceRecord() error {
	raw, err := json.Marshal(d.tablespaces.known)
	if err == nil {
		err = disk.Write(d.Beside(tablespacesSuffix), append(raw, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("record the directories of the tablespaces: %w", err)
	}
	return nil
}
