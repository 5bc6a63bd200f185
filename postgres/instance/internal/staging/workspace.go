package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// workspace is the directory DATADIR.restoring. It holds the copy, and the private server's files.
// Nothing in it survives the agent.
type workspace struct {
	path   string
	own    *datadir.Dir        // the member's
	data   *datadir.Dir        // the copy
	server *process.Supervisor // finds the processes that work on the copy
}

func (s *Stager) workspace() workspace {
	w := workspace{path: s.base() + ".restoring", own: s.Data}
	w.data = s.dirAt(w.file("data"))
	w.server = process.New(process.Config{Data: w.data, Log: s.Log})
	return w
}

// dirAt is another data directory of this member.
func (s *Stager) dirAt(path string) *datadir.Dir { return s.Data.At(path) }

func (w workspace) file(name string) string { return filepath.Join(w.path, name) }

// workspaceMarker is a file in the workspace that shows that the agent has made it. It is inside,
// because the workspace's name is used again: a marker must not outlive the directory.
const workspaceMarker = "made-by-tanist"

func (w workspace) isOurs() bool {
	info, err := os.Lstat(w.path)
	return err == nil && info.IsDir() && disk.SurelyExists(w.file(workspaceMarker))
}

// checkAvailable fails if something else has the workspace's name. An empty directory is used: a
// crash may have left it.
func (w workspace) checkAvailable() error {
	info, err := os.Lstat(w.path)
	if errors.Is(err, fs.ErrNotExist) || w.isOurs() {
		return nil
	}
	if err == nil && info.IsDir() && !disk.IsMountPoint(w.path) {
		if entries, err := os.ReadDir(w.path); err == nil && len(entries) == 0 {
			return nil
		}
	}
	return fmt.Errorf("a restore needs the name %s, but the agent has not created what is there "+
		"(hint: move it elsewhere)", w.path)
}

// create makes a new workspace, with an empty directory for the copy.
func (w workspace) create() error {
	if err := cmp.Or(w.remove(), w.checkAvailable()); err != nil {
		return err
	}
	_ = unix.Rmdir(w.path) // an empty one may be open to other users; Mkdir reports a failure
	if err := os.Mkdir(w.path, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(w.file(workspaceMarker), nil, 0o600); err != nil {
		return err
	}
	if err := disk.SyncFolder(w.path); err != nil {
		return err
	}
	return os.Mkdir(w.data.Path, 0o700)
}

// remove terminates all processes that work on the copy, and deletes the workspace. It leaves a
// directory alone that the agent has not made.
func (w workspace) remove() error {
	if !w.isOurs() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	// The copy's postmaster.pid is not read: a backup may have that of the member's own server.
	if err := errors.Join(w.server.EndScripts(), w.server.Sweep(ctx, &process.PidFile{})); err != nil {
		return err
	}
	if err := w.removeFiles(); err != nil {
		return fmt.Errorf("delete the restored copy: %w", err)
	}
	return nil
}

// removeFiles deletes the marker last, so that the next attempt can finish an interrupted one.
func (w workspace) removeFiles() error {
	if err := layout.RemoveParts(w.own, w.data.Path); err != nil {
		return err
	}
	if info, err := os.Lstat(w.data.Under(layout.Tablespaces)); err == nil && info.IsDir() {
		_ = os.Chmod(w.data.Under(layout.Tablespaces), 0o700) // see lockTablespaces; RemoveAll reports a failure
	}
	entries, err := os.ReadDir(w.path)
	for _, e := range entries {
		if e.Name() != workspaceMarker {
			err = cmp.Or(err, os.RemoveAll(w.file(e.Name())))
		}
	}
	if err = cmp.Or(err, disk.SyncFolder(w.path)); err != nil {
		return err
	}
	return cmp.Or(os.Remove(w.file(workspaceMarker)), os.Remove(w.path))
}

// reserve is the free space that a restore leaves to the member's server: 5 % of the file system,
// within these bounds.
func reserve(folder string) int64 {
	const least, most = 64 << 20, 4 << 30
	var s unix.Statfs_t
	if unix.Statfs(folder, &s) != nil {
		return least
	}
	return min(max(int64(s.Blocks)*int64(s.Bsize)/20, least), most)
}

// volumes has a directory on each file system that the copy is written to.
func (j *job) volumes() []string {
	folders := []string{filepath.Dir(j.path)}
	for _, l := range j.locations {
		folders = append(folders, l.Real())
	}
	return folders
}

// checkSpace refuses a restore if a copy as large as the member's data would not fit.
func (j *job) checkSpace() error {
	parent := filepath.Dir(j.path)
	if err := disk.MakeWritable(parent); err != nil {
		return fmt.Errorf("the copy is restored beside the data directory: %w", err)
	}
	sizes := map[string]int64{parent: treeSize(j.Data.Under("base"))} // by the directory in volumes
	all, err := layout.Locations(j.Data.Path)
	for _, l := range all {
		part, errPart := l.Part(j.Data.Major())
		switch {
		case l.IsWAL() || errPart != nil:
		case slices.Contains(j.locations, l):
			sizes[l.Real()] = treeSize(filepath.Join(l.Path, part))
		default:
			sizes[parent] += treeSize(filepath.Join(l.Path, part))
		}
	}
	for _, folder := range j.volumes() {
		needed := reserve(folder)
		for other, size := range sizes {
			if disk.SameDevice(folder, other) && !disk.Compresses(folder) {
				needed += size
			}
		}
		if free := disk.Free(folder); free != nil && *free < needed {
			return fmt.Errorf("%s has %d MB free, and a second copy of the data needs %d MB (hint: free some space, "+
				"or restore by hand, as docs/reference/backups.md describes)", folder, *free>>20, needed>>20)
		}
	}
	return err
}

// treeSize adds up the files below a folder. What cannot be read counts as nothing.
func treeSize(folder string) (size int64) {
	_ = filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

// protectMember cancels the job before it harms the member's server, and as soon as the copy
// reaches into another directory.
func (j *job) protectMember(ctx context.Context, cancel context.CancelCauseFunc) {
	volumes := j.volumes()
	for ticks := time.Tick(50 * time.Millisecond); ; {
		for _, folder := range volumes {
			if free := disk.Free(folder); free != nil && *free < reserve(folder) {
				cancel(fmt.Errorf("the restore was stopped, because %s has only %d MB free", folder, *free>>20))
			}
		}
		if err := cmp.Or(j.checkTablespacesAreSafe(), j.checkCopyStaysInside()); err != nil {
			cancel(err)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}
