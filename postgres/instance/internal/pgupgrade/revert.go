package pgupgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// ErrStarted means that the new version has run on the files that both directories share.
var ErrStarted = errors.New("the new version has been started, so the old data directory is no longer valid")

// HasStarted reports whether a server has run on the new directory, which is either at NewPath or
// the data directory. It fails unless the stage is Built.
func (u *Upgrader) HasStarted() (bool, error) {
	w := u.workspace()
	r, err := w.read()
	if err != nil {
		return false, err
	}
	if r.Stage != upgrade.Built {
		return false, errors.New("there is no upgraded data directory")
	}
	folder := w.file(newFolder)
	if !disk.MayExist(folder) && binaries.OfData(w.own) == r.To {
		folder = w.own
	}
	sum, err := hashControl(folder)
	if err != nil {
		return false, fmt.Errorf("look at the upgraded data directory: %w", err)
	}
	return !bytes.Equal(sum, r.Control), nil
}

// Revert makes the old directory usable again, and deletes the workspace. It needs no free space.
// After a switch, the caller must first rename both directories back. It fails with ErrStarted once
// the new version has run.
func (u *Upgrader) Revert(ctx context.Context) error {
	u.changing.Lock()
	defer u.changing.Unlock()
	return u.revert(ctx)
}

func (u *Upgrader) revert(ctx context.Context) error {
	w := u.workspace()
	if !w.isOurs() {
		return nil
	}
	if err := u.sweep(ctx); err != nil {
		return err
	}
	r, err := w.read()
	if err != nil {
		return err
	}
	if r.Stage == upgrade.Built {
		if err := u.checkRevertible(r); err != nil {
			return err
		}
	}
	if r.Stage != upgrade.Untouched {
		u.Log.Warn("upgrade: returning to the old data directory", "id", r.ID, "version", r.From)
		if err := u.enableOld(); err != nil {
			return fmt.Errorf("make the old data directory usable again: %w", err)
		}
	}
	return w.remove()
}

// revertAfter cleans up after a failure, even if that was the end of ctx.
func (u *Upgrader) revertAfter(ctx context.Context, cause error) error {
	return errors.Join(cause, u.revert(context.WithoutCancel(ctx)))
}

func (u *Upgrader) checkRevertible(r record) error {
	switch started, err := u.HasStarted(); {
	case err != nil:
		return err
	case started:
		return ErrStarted
	case binaries.OfData(u.Data.Path) != r.From || !disk.SurelyExists(u.NewPath()):
		return fmt.Errorf("%s is not the old data directory: the switch to the new one has begun", u.Data.Path)
	}
	pids, err := process.New(process.Config{Data: u.Data.At(u.NewPath()), Log: u.Log}).Orphans()
	if len(pids) > 0 {
		return fmt.Errorf("a server is starting on %s", u.NewPath())
	}
	return err
}

// enableOld takes its steps in an order in which never both directories have a pg_control.
func (u *Upgrader) enableOld() error {
	w := u.workspace()
	for _, path := range []string{w.file(builtFile), w.file(newFolder, controlFile)} {
		if err := removeDurably(path); err != nil {
			return err
		}
	}
	control := u.Data.Under(controlFile)
	if exists, err := disk.Lookup(control); err != nil {
		return err
	} else if !exists {
		if err := os.Rename(u.Data.Under(disabledControlFile), control); err != nil {
			return err
		}
	}
	if err := disk.SyncFolder(u.Data.Under("global")); err != nil {
		return err
	}
	if u.Data.LastStartedByUpgrade() { // the rules would wait for an operator
		if err := u.Data.Remove("postmaster.opts"); err != nil {
			return err
		}
	}
	return removeDurably(w.file(buildingFile))
}

// Recover cleans up after an earlier agent. It reverts, unless the stage is Built.
func (u *Upgrader) Recover(ctx context.Context) error {
	u.changing.Lock()
	defer u.changing.Unlock()
	if r, err := u.workspace().read(); err != nil || r.Stage == upgrade.Built {
		return err
	}
	return u.revert(ctx)
}

// Forget deletes the workspace after the new directory has left it. Revert is impossible
// afterwards.
func (u *Upgrader) Forget() error {
	u.changing.Lock()
	defer u.changing.Unlock()
	return u.workspace().forget()
}

func (w workspace) forget() error {
	r, err := w.read()
	switch {
	case err != nil || !w.isOurs():
		return err
	case r.Stage != upgrade.Untouched && disk.MayExist(w.file(newFolder)), r.Stage == upgrade.Building:
		return fmt.Errorf("the upgrade %s has neither been completed nor reverted", r.ID)
	}
	// In this order, because Building alone would allow a revert.
	if err := removeDurably(w.file(buildingFile)); err != nil {
		return err
	}
	return w.remove()
}

// startOver makes an empty workspace. It refuses to discard an upgrade that is in progress.
func (u *Upgrader) startOver(ctx context.Context) error {
	w := u.workspace()
	r, err := w.read()
	if err == nil && r.Stage == upgrade.Built {
		err = w.forget()
	}
	if err != nil {
		return err
	}
	if err := u.revert(ctx); err != nil {
		return err
	}
	return w.create()
}
