package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"

	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// Staged describes the new directory for an observation. It is nil if there is none beside the data
// directory.
func (u *Upgrades) Staged() (*postgres.StagedUpgrade, error) {
	switch l, err := u.Upgrader.Local(); {
	case err != nil:
		return nil, err
	case l.Stage == upgrade.Building:
		return &postgres.StagedUpgrade{ID: l.ID, Stage: postgres.UpgradeBuilding}, nil
	case l.Stage == upgrade.Built && u.isBeside():
		return &postgres.StagedUpgrade{
			ID: l.ID, Stage: postgres.UpgradeBuilt, SystemID: l.SystemID,
			Checkpoint: l.NewCheckpoint, OldCheckpoint: l.LastCheckpoint,
		}, nil
	}
	if r := u.passedCheck(); r != nil {
		return &postgres.StagedUpgrade{ID: r.ID, Stage: postgres.UpgradeChecked}, nil
	}
	return nil, nil
}

// isBeside reports whether the new directory is not known to have become the data directory.
func (u *Upgrades) isBeside() bool {
	_, err := os.Lstat(u.Upgrader.NewPath())
	return !errors.Is(err, fs.ErrNotExist)
}

// Run carries out TaskUpgrade. No server may be running.
func (u *Upgrades) Run(ctx context.Context, t postgres.UpgradeTask, step func(string)) error {
	if !restore.IsPlainName(t.ID) || t.Undoes != "" && !restore.IsPlainName(t.Undoes) {
		return fmt.Errorf("%q is not the ID of an upgrade", t.ID)
	}
	u.changing.Lock()
	defer u.changing.Unlock()
	checked := u.passedCheck()
	if err := u.endCheck(ctx); err != nil {
		return err
	}
	switch t.Step {
	case postgres.UpgradeConvert:
		if checked == nil || checked.ID != t.ID || checked.Major != t.Major {
			return errors.New("this upgrade has not been checked")
		}
		_, err := u.Upgrader.Convert(ctx, *checked, step)
		return err
	case postgres.UpgradeLink:
		return u.link(ctx, t)
	}
	u.Stager.renaming.Lock()
	defer u.Stager.renaming.Unlock()
	if err := layout.Resume(u.Stager.Data); err != nil {
		return err
	}
	switch t.Step {
	case postgres.UpgradeRevert:
		return u.revert(ctx)
	case postgres.UpgradeSwitch:
		return u.switchVersion(ctx, t)
	}
	return fmt.Errorf("%q is not a step of an upgrade", t.Step)
}

func (u *Upgrades) link(ctx context.Context, t postgres.UpgradeTask) error {
	catalog, err := u.Cluster.Download(ctx, t.FromURL, "catalog="+url.QueryEscape(u.lastCheck().Token))
	if err != nil {
		return fmt.Errorf("download the new catalog from %s: %w", t.From, err)
	}
	defer catalog.Close()
	_, err = u.Upgrader.Receive(ctx, t.ID, catalog)
	return err
}

// switchVersion only renames whole directories, and continues wherever an earlier attempt was
// interrupted. The old directory of a member that has linked its files stays disabled.
func (u *Upgrades) switchVersion(ctx context.Context, t postgres.UpgradeTask) error {
	l, err := u.Upgrader.Local()
	if err != nil {
		return err
	}
	old := u.Stager.oldPath(t.ID)
	switch isBuilt := l.Stage == upgrade.Built && l.ID == t.ID; {
	case isBuilt && u.isBeside():
		return u.Stager.exchange(u.Upgrader.NewPath(), old, nil)
	case isBuilt && binaries.OfData(u.base()) == l.To:
		return nil // an interrupted move has just been completed
	}
	if l.Stage == upgrade.Built && l.ID == t.Undoes {
		switch hasStarted, err := u.Upgrader.HasStarted(); {
		case err != nil:
			return err
		case !hasStarted:
			return u.revert(ctx)
		}
	}
	if t.NeedsData {
		return errors.New("this member does not have the data that the cluster has switched to")
	}
	if err := u.Upgrader.Forget(); err != nil {
		return err
	}
	if disk.MayExist(old) && disk.MayExist(u.Stager.Data.ControlPath()) {
		return fmt.Errorf("%s already exists (hint: move the contents of %s elsewhere, and the member is cloned)",
			old, u.base())
	}
	return u.Stager.makeRoomForClone(old)
}

// revert undoes as much of a switch as was done, and then the upgrade itself.
func (u *Upgrades) revert(ctx context.Context) error {
	l, err := u.Upgrader.Local()
	if err != nil {
		return err
	}
	if old := u.Stager.oldPath(l.ID); l.Stage == upgrade.Built && disk.MayExist(old) {
		switch hasStarted, err := u.Upgrader.HasStarted(); {
		case err != nil:
			return err
		case hasStarted:
			return fmt.Errorf("the new version has run on the files of %s", old)
		}
		if err := u.Stager.exchange(old, u.Upgrader.NewPath(), nil); err != nil {
			return err
		}
	}
	return u.Upgrader.Revert(ctx)
}

// RemoveFormer implements upgrade.Service.
func (u *Upgrades) RemoveFormer(ctx context.Context) error {
	u.changing.Lock() // no switch adds a directory meanwhile
	defer u.changing.Unlock()
	switch keys, err := u.Cluster.Keys(ctx); {
	case err != nil:
		return err
	case !keys.IsFinished || keys.Requested != "":
		return errors.New("the DCS shows an upgrade or a rollback that is not finished")
	}
	if l, err := u.Upgrader.Local(); err != nil {
		return err
	} else if l.Stage != upgrade.Untouched {
		if err := u.Upgrader.Forget(); err != nil { // it refuses before the switch
			return err
		}
	}
	return u.Stager.removeKept(oldVersionInfix, u.Stager.idsOf(oldVersionInfix)...)
}
