package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// The marker lies next to the data directory, and can outlive the data that it describes: an
// operator restores a backup there, or a volume is mounted over it. The agent must not delete such
// data. So the marker identifies the folder and its PG_VERSION, which each cluster writes once.

// fileIdentity identifies one file or folder, and no later one at the same path.
type fileIdentity struct {
	Path   string `json:"path,omitempty"`
	System string `json:"system,omitempty"` // the file system, if it does not report Born
	Inode  uint64 `json:"inode"`
	Born   int64  `json:"born"` // creation time in nanoseconds since 1970; 0 if unknown
}

func (t fileIdentity) exists() bool { return t.Inode != 0 }

// isInPlace reports whether its path still leads to that file.
func (t fileIdentity) isInPlace() bool {
	now, err := identify(t.Path)
	if t.System == "" { // older versions wrote none
		now.System = ""
	}
	return err == nil && now == t
}

func identify(path string) (fileIdentity, error) {
	var s unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &s)
	if err != nil {
		return fileIdentity{}, fmt.Errorf("inspect %s: %w", path, err)
	}
	t := fileIdentity{Path: path, Inode: s.Ino, Born: s.Btime.Sec*1e9 + int64(s.Btime.Nsec)}
	if t.Born == 0 {
		t.System = fileSystem(path)
	}
	return t, nil
}

// fileSystem identifies the file system of path. Unlike a device number, the result survives a
// reboot.
func fileSystem(path string) string {
	var s unix.Statfs_t
	_ = unix.Statfs(path, &s) // on failure, the result matches no real file system
	return fmt.Sprintf("%x %x", s.Type, s.Fsid.Val)
}

// dirIdentity identifies the data directory that some work applies to.
type dirIdentity struct {
	Since   int64        `json:"since"`   // when the work began; nanoseconds since 1970
	Folder  fileIdentity `json:"folder"`  // the nearest existing parent, if it is missing
	Version fileIdentity `json:"version"` // PG_VERSION, if there is one

	missing      bool // the folder does not exist
	isUnreadable bool // the folder could not be inspected
}

// currentIdentity identifies the data directory as it is now.
func (d *Dir) currentIdentity() dirIdentity {
	s := dirIdentity{Since: time.Now().Add(-time.Second).UnixNano()} // clocks of file systems are coarse
	for at := d.Path; ; at = filepath.Dir(at) {
		s.Folder = s.identifyFile(at + "/.") // follow a link
		if s.Folder.exists() || s.isUnreadable || at == "/" {
			break
		}
		s.missing = true
	}
	s.Version = s.identifyFile(filepath.Join(d.Path, "PG_VERSION"))
	return s
}

func (s *dirIdentity) identifyFile(path string) fileIdentity {
	t, err := identify(path)
	s.isUnreadable = s.isUnreadable || err != nil && !errors.Is(err, fs.ErrNotExist)
	t.Path = "" // a volume may be mounted elsewhere the next time
	return t
}

// matchesFolder reports whether the current folder is that of s, or was created by the work. A
// volume that was mounted since is older than the work.
func (s *dirIdentity) matchesFolder(now *dirIdentity) bool {
	switch {
	case now.missing || now.Folder == s.Folder:
		return true
	case now.Folder.Born != 0:
		return now.Folder.Born >= s.Since
	}
	return now.Folder.System == s.Folder.System
}

// markerMatches reports whether the marker describes the current contents of the data directory.
func (d *Dir) markerMatches(m *Marker) bool {
	if names, err := contents(d.Path); err == nil && areAllHidden(names) {
		return d.createdAll(m, names)
	}
	now := d.currentIdentity()
	_, err := os.Lstat(d.ControlPath())
	whole := now.Version.exists() && !errors.Is(err, fs.ErrNotExist)
	switch {
	case now.isUnreadable:
		return false
	case m.Of == nil:
		begunWithData := m.Work == postgres.TaskRewind || m.Work == postgres.TaskWipe
		return !whole || begunWithData && d.createdDuringWork(now.Version, 0)
	case now.Version.exists() && (whole || m.Of.Version.exists()):
		return now.Version == m.Of.Version || d.createdDuringWork(now.Version, m.Of.Since)
	}
	return m.Of.matchesFolder(&now)
}

// createdAll reports whether the work has created all these entries of the data directory.
func (d *Dir) createdAll(m *Marker, names []string) bool {
	for _, name := range names {
		f, err := identify(filepath.Join(d.Path, name))
		if err != nil || m.Of == nil || !d.createdDuringWork(f, m.Of.Since) {
			return false
		}
	}
	return true
}

// heartbeatSlack is how long the work may have continued after the marker's last heartbeat.
const heartbeatSlack = 500 * time.Millisecond

// createdDuringWork reports whether t was created after since and before the marker's last
// heartbeat. TrackCreated touches the marker for as long as the work runs.
func (d *Dir) createdDuringWork(t fileIdentity, since int64) bool {
	marker, err := os.Stat(d.MarkerPath())
	return err == nil && t.Born != 0 && t.Born >= since && t.Born <= marker.ModTime().Add(heartbeatSlack).UnixNano()
}

// CheckMarkerMatches returns an error if the marker is not about what is in the data directory:
// then nothing there may be deleted.
func (d *Dir) CheckMarkerMatches() error {
	m, err := d.ReadMarker()
	switch {
	case err != nil:
		return err
	case m == nil:
		return fmt.Errorf("%s is gone, so the agent may no longer delete the contents of %s", d.MarkerPath(), d.Path)
	case !d.markerMatches(m):
		return fmt.Errorf("%s", d.mismatchMessage(m))
	}
	return nil
}

func (d *Dir) mismatchMessage(m *Marker) string {
	return fmt.Sprintf("%s records an interrupted %s, but %s now contains different data "+
		"(hint: the data was not changed. If it is "+
		"complete, %s; if not, empty the directory)", d.MarkerPath(), m.Work, d.Path, d.howToUnmark())
}
