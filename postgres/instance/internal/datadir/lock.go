package datadir

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another agent manages this data directory.
var ErrLocked = errors.New("another agent manages this data directory")

// Lock keeps a second agent off the data directory until Close. The lock is a file beside the
// directory, as a clone replaces the directory. Where no file can be made there, the directory
// itself is locked: then it cannot be replaced either, only its content. The lock ends with the
// process and is not inherited by PostgreSQL.
func (d *Dir) Lock() error {
	d.lockMu.Lock()
	defer d.lockMu.Unlock()
	if d.lock != nil {
		return nil
	}
	return d.takeLock()
}

// EnsureLock locks again if the lock file was deleted, and reports whether it was. Otherwise a
// second agent could create a new file and lock that.
func (d *Dir) EnsureLock() (lost bool, err error) {
	d.lockMu.Lock()
	defer d.lockMu.Unlock()
	old := d.lock
	if old == nil {
		return false, nil
	}
	held, err := old.Stat()
	if err != nil || held.IsDir() { // a locked data directory cannot be replaced
		return false, err
	}
	if named, err := os.Stat(old.Name()); err == nil && os.SameFile(held, named) {
		return false, nil
	}
	if err := d.takeLock(); err != nil {
		return true, err
	}
	return true, old.Close()
}

// takeLock is called with lockMu held.
func (d *Dir) takeLock() error {
	_ = os.MkdirAll(d.StateDir, 0o700) // a failure shows in the next line
	path := d.Beside(".lock")
	if d.Displaced {
		path = d.Path + ".lock" // a second agent may have another substitute, or none
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		path = d.Path
		if f, err = os.Open(path); err != nil {
			return fmt.Errorf("lock the data directory: %w (hint: the agent must be able to write to %s)",
				err, d.StateDir)
		}
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("lock %s: %w (hint: two agents run on %s; stop one)", path, ErrLocked, d.Path)
		}
		return fmt.Errorf("lock %s: %w", path, err)
	}
	d.lock = f
	return nil
}

// Unlock releases the lock.
func (d *Dir) Unlock() error {
	d.lockMu.Lock()
	defer d.lockMu.Unlock()
	lock := d.lock
	if lock == nil {
		return nil
	}
	d.lock = nil
	return lock.Close()
}
