package pgupgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// plan is what a check that has passed leaves for Convert, beside an empty new directory.
type plan struct {
	Major     int    `json:"major"`
	SystemID  string `json:"system_id"` // of the old data
	Superuser string `json:"superuser"` // who ran initdb
	Space     int64  `json:"space"`     // that must still be free, in bytes
}

// Convert runs pg_upgrade on the primary, which must have been shut down cleanly after Check has
// passed. If it fails, it reverts. If it has succeeded before, it returns that result.
func (u *Upgrader) Convert(ctx context.Context, r upgrade.Request, step func(string)) (upgrade.Local, error) {
	u.changing.Lock()
	defer u.changing.Unlock()
	if done, err := u.builtBefore(r.ID); err != nil || done.Stage == upgrade.Built {
		return done, err
	}
	j, err := u.newJob(r, step)
	if err != nil {
		return upgrade.Local{}, u.revertAfter(ctx, err)
	}
	result, err := j.convert(ctx)
	if err != nil {
		return upgrade.Local{}, u.revertAfter(ctx, err)
	}
	return result.Local, nil
}

// builtBefore returns the record. It fails if that is of another upgrade, which must not be
// reverted.
func (u *Upgrader) builtBefore(id string) (upgrade.Local, error) {
	l, err := u.Local()
	if err == nil && l.Stage == upgrade.Built && l.ID != id {
		return upgrade.Local{}, fmt.Errorf("another upgrade, %s, has built a new data directory", l.ID)
	}
	return l, err
}

func (j *job) convert(ctx context.Context) (r record, err error) {
	began := time.Now()
	var p plan
	if readJSON(j.file(planFile), &p) != nil || p.Major != j.Major || p.SystemID != j.Data.SystemID() {
		return r, errors.New("this member has not passed the check as the leader since its agent has started")
	}
	// On a full disk the old server would crash, which empties the unlogged tables.
	for _, folder := range j.volumes() {
		if free := disk.Free(folder); free != nil && *free < p.Space {
			return r, fmt.Errorf("%s has only %d MB free, and pg_upgrade needs %d MB", folder, *free>>20, p.Space>>20)
		}
	}
	control, err := j.stoppedControl(ctx)
	if err != nil {
		return r, err
	}
	if control.State != postgres.ControlShutDown || disk.MayExist(j.Data.Under("standby.signal")) {
		return r, fmt.Errorf("the server was not shut down cleanly as a primary: it is %s", control.State)
	}
	r.Local = upgrade.Local{
		ID: j.ID, From: j.from, To: j.Major, OldSystemID: control.SystemID, Checkpoint: control.Checkpoint,
	}
	r.Checksums = control.Checksums
	if r.Folders, err = ownFolders(j.file(newFolder)); err != nil {
		return r, err
	}
	if err := j.checkNoSlotIsLost(); err != nil {
		return r, err
	}
	if err := cmp.Or(j.checkLayout(), j.findPrograms(), j.prepareServers(), os.Remove(j.file(planFile))); err != nil {
		return r, err
	}
	if err := cmp.Or(j.carry(j.file(newFolder), linkFile), j.placeWAL(), j.claimTablespaces(j.Major)); err != nil {
		return r, err
	}
	if err := j.enter(upgrade.Building, &r); err != nil {
		return r, err
	}
	j.step("running pg_upgrade")
	args := append(serverOptions(j.oldSettings(), j.newSettings(newConf)),
		"--no-sync", jobs(), "--old-port="+privatePort, "--new-port="+privatePort)
	if r.Warnings, err = j.runPgUpgrade(ctx, p.Superuser, newFolder, args...); err != nil {
		return r, err
	}
	if err := j.complete(ctx, &r); err != nil {
		return r, err
	}
	r.Took = time.Since(began)
	return r, j.enter(upgrade.Built, &r)
}

// checkNoSlotIsLost looks for logical slots that were created after the check.
func (j *job) checkNoSlotIsLost() error {
	if j.from >= 17 || j.DropSlots {
		return nil
	}
	names, err := slots.ListLogical(j.Data)
	if len(names) > 0 {
		return fmt.Errorf("pg_upgrade would lose logical replication slots that were created after the check: %s "+
			"(hint: drop them, or add --allow-slot-loss)", abridge(names))
	}
	return err
}

// stoppedControl reads the member's pg_control, and fails while a server runs there.
func (u *Upgrader) stoppedControl(ctx context.Context) (*postgres.Control, error) {
	pids, err := process.New(process.Config{Data: u.Data, Log: u.Log}).Orphans()
	if err != nil {
		return nil, err
	}
	if len(pids) > 0 {
		return nil, fmt.Errorf("the server is still running: %s", proc.Describe(pids))
	}
	return u.Data.ReadControl(ctx)
}

// complete flushes what pg_upgrade has done, and fills in the record.
func (j *job) complete(ctx context.Context, r *record) error {
	j.step("flushing the new catalog to disk")
	data := j.Data.At(j.file(newFolder))
	if err := cmp.Or(data.FollowData(), data.Remove("postmaster.opts")); err != nil {
		return err
	}
	control, err := data.ReadControl(ctx)
	if err != nil {
		return err
	}
	if control.State != postgres.ControlShutDown || disk.MayExist(j.Data.ControlPath()) {
		return errors.New("pg_upgrade has not left a stopped new cluster and a disabled old one")
	}
	r.SystemID, r.NewCheckpoint = control.SystemID, control.Checkpoint
	if r.LastCheckpoint, err = datadir.PeekCheckpoint(j.Data.Under(disabledControlFile)); err != nil {
		return err
	}
	if r.Control, err = hashControl(data.Path); err != nil {
		return err
	}
	return cmp.Or(disk.SyncFolder(j.Data.Under("global")), flushNew(data.Path))
}
