package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/osuser"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// The agent's files cannot be in the data directory: initdb and pg_basebackup want it empty, and
// pg_rewind deletes what its source lacks. They are in its parent, or in a substitute if the agent
// may not write there.

// Beside names the agent's file of that suffix for the data directory dir.
func Beside(stateDir, dir, suffix string) string {
	return filepath.Join(stateDir, filepath.Base(dir)+suffix)
}

// Beside names one of the agent's files or folders. It is outside of the data directory, and may be
// on another file system. See IsStateDurable before keeping the only copy of something there.
func (d *Dir) Beside(suffix string) string { return Beside(d.StateDir, d.Path, suffix) }

// IsStateDurable reports whether the files that Beside names can be expected to last as long as the
// data directory. Those in memory, in a temporary folder or in a container's own layer do not.
func (d *Dir) IsStateDurable() bool {
	if d.Displaced && slices.ContainsFunc(temporaryRoots(), d.keepsStateIn) {
		return false
	}
	var system unix.Statfs_t
	if unix.Statfs(d.StateDir, &system) != nil {
		return false
	}
	if !slices.Contains(volatileSystems, int64(system.Type)) {
		return true
	}
	var state, data unix.Stat_t
	if err := unix.Stat(d.Path, &data); err != nil {
		return errors.Is(err, fs.ErrNotExist) && !d.Displaced
	}
	return unix.Stat(d.StateDir, &state) == nil && state.Dev == data.Dev
}

var volatileSystems = []int64{unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC}

func (d *Dir) keepsStateIn(root string) bool { return within(root, d.StateDir) }

// pendingSuffixes name files that record work which has yet to be finished. A substitute that
// holds one stays in use when the parent becomes writable.
var pendingSuffixes = []string{markerSuffix, localSuffix, UnarchivedSuffix}

// FindStateDir chooses and creates the folder for the agent's files about the data directory dir.
// displaced reports that it is a substitute for the parent of dir.
func FindStateDir(dir, member string) (stateDir string, displaced bool, err error) {
	return chooseStateDir(dir, substitutes(dir, member))
}

func chooseStateDir(dir string, substitutes []substitute) (stateDir string, displaced bool, err error) {
	parent := filepath.Dir(dir)
	if exists, err := disk.Lookup(Beside(parent, dir, markerSuffix)); err != nil && !os.IsPermission(err) {
		return "", false, fmt.Errorf("look for unfinished work on %s: %w", dir, err)
	} else if exists {
		return parent, false, nil // even if it is read-only now: the marker must not be overlooked
	}
	for _, s := range substitutes {
		pending := func(suffix string) bool { return disk.MayExist(Beside(s.folder, dir, suffix)) }
		if slices.ContainsFunc(pendingSuffixes, pending) && s.prepare() == nil {
			return s.folder, true, nil
		}
	}
	refusal := disk.MakeWritable(parent)
	if refusal == nil {
		return parent, false, nil
	}
	if !disk.SurelyExists(dir) {
		return "", false, fmt.Errorf("the data directory %s cannot be created: %w (hint: create it, and chown it to "+
			"the user that runs the agent)", dir, refusal)
	}
	for _, s := range substitutes {
		if s.prepare() == nil {
			return s.folder, true, nil
		}
	}
	return "", false, fmt.Errorf("find a directory for the agent's files: %w (hint: set XDG_STATE_HOME to a writable "+
		"directory outside of the data directory)", refusal)
}

// substitute is a folder that may take the place of the parent of a data directory.
type substitute struct {
	root   string // it must belong to the agent's user alone: anybody can create it in /tmp
	folder string // below root
}

// substitutes are in the order of preference. Their names contain the member's, as several machines
// may share a home directory.
func substitutes(dir, member string) []substitute {
	var roots []string
	if state := os.Getenv("XDG_STATE_HOME"); state != "" {
		roots = append(roots, filepath.Join(state, "tanist"))
	}
	homes := []string{os.Getenv("HOME")}
	if me, err := osuser.Current(); err == nil {
		homes = append(homes, me.HomeDir)
	}
	for _, home := range homes {
		roots = append(roots, filepath.Join(home, ".local", "state", "tanist"))
	}
	var all []substitute
	for _, root := range append(roots, temporaryRoots()...) {
		if filepath.IsAbs(root) && !within(resolve(dir), resolve(root)) {
			all = append(all, substitute{root, filepath.Join(root, url.PathEscape(member), filepath.Dir(dir))})
		}
	}
	return all
}

// temporaryRoots are the last resort, for a user without a writable home directory.
func temporaryRoots() []string {
	name := "tanist-" + strconv.Itoa(os.Geteuid())
	return []string{filepath.Join("/var/tmp", name), filepath.Join(os.TempDir(), name), filepath.Join("/dev/shm", name)}
}

func (s substitute) prepare() error {
	if err := disk.MakeFolder(s.root); err != nil {
		return err
	}
	var root unix.Stat_t
	if err := unix.Lstat(s.root, &root); err != nil {
		return err
	}
	if root.Mode&unix.S_IFMT != unix.S_IFDIR || int(root.Uid) != os.Geteuid() || root.Mode&0o002 != 0 {
		return fmt.Errorf("%s is not a private directory", s.root)
	}
	return disk.MakeWritable(s.folder)
}

// Contains reports whether path, which need not exist, is the data directory or lies in it.
func (d *Dir) Contains(path string) bool { return within(resolve(d.Path), resolve(path)) }

// within reports whether path is dir or lies in it.
func within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// resolve follows the symbolic links in path, as far as it exists.
func resolve(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}
