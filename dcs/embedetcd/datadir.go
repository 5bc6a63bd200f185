package embedetcd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/files"
)

// dataDir is a member's data directory, locked against a second process.
type dataDir struct {
	path string
	lock *os.File
}

// lockFileName is this package's lock file in the data directory. etcd ignores it, because it only
// uses the subfolder "member".
const lockFileName = "tanist.lock"

// openDataDir makes the directory if it is missing, refuses one that others may change, and takes
// the lock. It may hang as long as the disk does.
func openDataDir(path string) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create the data directory: %w", err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("inspect the data directory: %w", err)
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() && os.Geteuid() != 0 {
		return nil, fmt.Errorf(
			"the data directory %s belongs to user %d, and this process runs as %d: change its owner",
			path, st.Uid, os.Geteuid())
	}
	if info.Mode().Perm()&0o022 != 0 {
		return nil, fmt.Errorf("the data directory %s may be written by others (mode %04o): chmod 700 it",
			path, info.Mode().Perm())
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFileName), os.O_RDWR|os.O_CREATE|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the lock of the data directory: %w", err)
	}
	d := &dataDir{path, lock}
	if err := takeLock(lock); err != nil {
		lock.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("another process runs an etcd member on the data directory %s", path)
		}
		return nil, fmt.Errorf("lock the data directory: %w", err)
	}
	if err := d.refuseForeignEtcd(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// lockTimeout is how long the process of a member that was just killed may take to exit.
const lockTimeout = 2 * time.Second

func takeLock(lock *os.File) error {
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(lockTimeout / 100) {
		err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Now().After(deadline) {
			return err
		}
	}
}

// refuseForeignEtcd fails at once if a stand-alone etcd has the database open. The embedded etcd
// would block on that lock.
func (d *dataDir) refuseForeignEtcd() error {
	db, err := os.OpenFile(filepath.Join(d.path, "member", "snap", "db"), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open etcd's database: %w", err)
	}
	defer db.Close() // gives the lock back
	if err := unix.Flock(int(db.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("another etcd has the database in %s open", d.path)
	}
	return nil
}

const walPattern = "member/wal/*.wal"

// hasWAL reports whether a member has ever run on this directory. Like etcd, it checks for a WAL.
func (d *dataDir) hasWAL() (bool, error) {
	logs, err := fs.Glob(os.DirFS(d.path), walPattern) // d.path is no pattern
	return len(logs) > 0, err
}

// hasMember reports whether the directory has data that a member can and must resume from. Without
// a WAL, or before it has caught up, a member has never voted. A bootstrap that a crash has cut
// short may have left a WAL without any member in it.
func (d *dataDir) hasMember() (bool, error) {
	if hasWAL, err := d.hasWAL(); !hasWAL {
		return false, err
	}
	if isJoining, err := exists(d.joiningFile()); isJoining || err != nil {
		return false, err
	}
	if isPermitted, err := exists(d.permitFile()); !isPermitted {
		return true, err
	}
	stored, err := storedMembers(context.Background(), d.path) // our caller gives up if the disk hangs
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(stored) > 0, err
}

// joiningFile exists from before a new learner's first start until it has caught up. Such a member
// starts from scratch after a crash: it does not know its cluster yet, and may have been removed.
func (d *dataDir) joiningFile() string { return filepath.Join(d.path, "member", "tanist.joining") }

func (d *dataDir) markJoining() error {
	if err := os.MkdirAll(filepath.Dir(d.joiningFile()), 0o700); err != nil {
		return err
	}
	return files.Replace(d.joiningFile(), nil, 0o600)
}

// moveAside renames etcd's files, if there are any, and returns their new folder.
func (d *dataDir) moveAside(why string) (string, error) {
	from := filepath.Join(d.path, "member")
	to := fmt.Sprintf("%s.%s-%d", from, why, time.Now().UnixNano())
	err := os.Rename(from, to)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return to, err
}

// replaceAside is moveAside for files that hold nothing that the cluster lacks. It deletes those
// that were set aside earlier for the same reason, which would otherwise fill the disk.
func (d *dataDir) replaceAside(why string) (string, error) {
	earlier, err := fs.Glob(os.DirFS(d.path), "member."+why+"-*")
	if err != nil {
		return "", err
	}
	to, err := d.moveAside(why)
	for _, name := range earlier {
		if to != "" && err == nil {
			err = os.RemoveAll(filepath.Join(d.path, name))
		}
	}
	return to, err
}

func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// removeDurably succeeds if there is no such file.
func removeDurably(path string) error {
	if has, err := exists(path); !has {
		return err
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// onDisk runs f, and gives up with ctx, as the disk may hang.
func onDisk(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (d *dataDir) close() { d.lock.Close() }
