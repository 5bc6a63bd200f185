package pgupgrade

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// workspace is the directory DATADIR.upgrading.
type workspace struct {
	member *datadir.Dir
	own    string // the data directory, with links resolved
	path   string
}

// What the workspace holds.
const (
	newFolder   = "data"
	trialFolder = "trial"          // the data directory of a check's own servers
	ownMarker   = "made-by-tanist" // a name is no proof that the agent may delete a directory
	socketLink  = "socket"         // to the folder of the sockets, if that is elsewhere
	planFile    = "checked"        // see plan
	// Each stage has a file, so that Revert goes back by deleting, which needs no free space.
	buildingFile = "building"
	builtFile    = "built"
)

const workspaceSuffix = ".upgrading"

const controlFile = "global/pg_control"

// disabledControlFile is where pg_upgrade moves controlFile.
const disabledControlFile = controlFile + ".old"

func (u *Upgrader) workspace() workspace {
	own := u.Data.Base()
	return workspace{member: u.Data, own: own, path: own + workspaceSuffix}
}

// draft is the new directory.
func (w workspace) draft() layout.Draft {
	return layout.Draft{Own: w.member, Path: w.file(newFolder), Suffix: workspaceSuffix}
}

func (w workspace) file(names ...string) string {
	return filepath.Join(append([]string{w.path}, names...)...)
}

func (w workspace) isOurs() bool {
	info, err := os.Lstat(w.path)
	return err == nil && info.IsDir() && disk.SurelyExists(w.file(ownMarker))
}

// create makes an empty workspace.
func (w workspace) create() error {
	_ = unix.Rmdir(w.path) // a crash may have left an empty one; Mkdir reports any other
	if err := os.Mkdir(w.path, 0o700); errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("an upgrade needs the name %s, but the agent has not created what is there", w.path)
	} else if err != nil {
		return err
	}
	if err := os.WriteFile(w.file(ownMarker), nil, 0o600); err != nil {
		return err
	}
	return cmp.Or(disk.SyncFolder(w.path), disk.SyncFolder(filepath.Dir(w.path)))
}

// remove deletes the workspace, and its marker last, so that the next attempt can finish the work.
func (w workspace) remove() error {
	w.removeSocketFolder()
	if err := layout.RemoveParts(w.member, w.file(newFolder)); err != nil {
		return err
	}
	entries, err := os.ReadDir(w.path)
	for _, e := range entries {
		if e.Name() != ownMarker {
			err = cmp.Or(err, os.RemoveAll(w.file(e.Name())))
		}
	}
	if err = cmp.Or(err, disk.SyncFolder(w.path)); err == nil {
		err = cmp.Or(os.Remove(w.file(ownMarker)), os.Remove(w.path))
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", w.path, err)
	}
	return nil
}

// socketPath matches a folder that needs no quoting, and that leaves room for the socket's name in
// the 107 bytes that Linux allows.
var socketPath = regexp.MustCompile(`^[\w./-]{1,85}$`)

const socketPrefix = "/tmp/tanist-upgrade-"

// makeSocketFolder returns a folder that only the agent's account can enter.
func (w workspace) makeSocketFolder() (string, error) {
	if socketPath.MatchString(w.path) {
		return w.path, nil
	}
	w.removeSocketFolder()
	folder, err := os.MkdirTemp(filepath.Split(socketPrefix))
	if err != nil {
		return "", fmt.Errorf("create a directory for sockets: %w", err)
	}
	return folder, disk.Link(folder, w.file(socketLink))
}

func (w workspace) removeSocketFolder() {
	if folder, err := os.Readlink(w.file(socketLink)); err == nil && strings.HasPrefix(folder, socketPrefix) {
		_ = os.RemoveAll(folder) // it has only sockets and their locks
	}
}

// record is the state of an upgrade on this host.
type record struct {
	upgrade.Local
	Control []byte   `json:"control,omitempty"` // the hash of the new pg_control before any start
	Folders []string `json:"folders,omitempty"` // PostgreSQL's own in the new directory
	// Checksums says whether the leader has data checksums.
	Checksums bool `json:"checksums,omitempty"`
}

// read returns the zero record if nothing has been touched.
func (w workspace) read() (r record, err error) {
	if !w.isOurs() {
		return r, nil
	}
	for _, name := range []string{builtFile, buildingFile} {
		if err := readJSON(w.file(name), &r); !errors.Is(err, fs.ErrNotExist) {
			return r, err
		}
	}
	return r, nil
}

// enter records a stage durably.
func (w workspace) enter(stage upgrade.Stage, r *record) error {
	r.Stage = stage
	if stage == upgrade.Built {
		return writeJSON(w.file(builtFile), r)
	}
	return writeJSON(w.file(buildingFile), r)
}

func readJSON[T record | plan](path string, into *T) error {
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, into)
	}
	if err != nil {
		return fmt.Errorf("read the state of the upgrade from %s: %w", path, err)
	}
	return nil
}

func writeJSON[T record | plan](path string, value *T) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return disk.Write(path, raw, 0o600)
}

// hashControl returns the hash of a data directory's pg_control.
func hashControl(dataDir string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(dataDir, controlFile))
	sum := sha256.Sum256(raw)
	return sum[:], err
}

// removeDurably deletes a file, if it exists.
func removeDurably(path string) error {
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return disk.SyncFolder(filepath.Dir(path))
}
