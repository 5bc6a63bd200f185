package operate

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

var restoreRequests = requestKey{
	command: "restore", name: "restore", withdraw: (*dcs.Client).WithdrawRestore,
	read: func(keys *dcs.Cluster) (string, dcs.Version) {
		r := cmp.Or(keys.RestoreRequest, &dcs.RestoreRequest{})
		return r.Restore.ID, r.Version
	},
	isPending:   func(keys *dcs.Cluster) bool { return keys.PendingRestore() != nil },
	isCommitted: func(keys *dcs.Cluster, id string) bool { return keys.Restore != nil && keys.Restore.ID == id },
}

// checkRestoreSwitch is checkSwitch without the members whose data have another system identifier,
// such as the keeper of a major upgrade. They do not switch.
func (c *Cluster) checkRestoreSwitch(ctx context.Context, keys *dcs.Cluster, stopped []string) ([]switchMember, error) {
	members, err := c.checkSwitch(ctx, keys, stopped)
	return slices.DeleteFunc(members, func(m switchMember) bool {
		return m.has.SystemID != "" && keys.Initialize != nil && m.has.SystemID != keys.Initialize.SystemID
	}), err
}

func (c *Cluster) inventoryOf(ctx context.Context, m dcs.Member) (restore.Inventory, error) {
	status, err := c.askRestore(ctx, m, http.MethodGet, "?inventory=1", nil)
	if err == nil && status.Inventory.Obstacle != "" {
		err = refuse(Unsafe, "%s cannot switch its data directory: %s", m.Name, status.Inventory.Obstacle).
			hinted("restore by hand, as docs/reference/backups.md describes")
	}
	return status.Inventory, err
}

// nextFreeTimeline is above those of all data that the cluster has had.
func nextFreeTimeline(keys dcs.Cluster, members []switchMember) postgres.Timeline {
	newest := max(keys.Reserved.Timeline, keys.Status.Timeline, 1)
	if n := len(keys.History); n > 0 {
		newest = max(newest, keys.History[n-1].Timeline+1)
	}
	if u := keys.CurrentUpgrade(); u != nil && u.ID != "" { // safety 22.7
		newest = max(newest, u.Former.Timeline)
	}
	for _, m := range members {
		newest = max(newest, m.Data.Timeline, uint32(m.answer.Position.Timeline), uint32(m.has.Own.Timeline))
	}
	return postgres.Timeline(newest + 1)
}

// recordFormerEnd notes in r how far the cluster has got, which a rollback has to bring back.
func recordFormerEnd(r *dcs.Restore, keys dcs.Cluster, members []switchMember) {
	last := keys.CurrentRestore()
	if r.Undoes == "" && keys.Leader == nil && last != nil && last.Undoes != "" && !keys.LedSinceRestore() {
		// A member that has missed that rollback still has the data that it undoes, on the newest
		// timeline of all. With the end unknown, the next rollback has to name its member.
		return
	}
	r.RaiseFormerEnd(keys.Status.Timeline, keys.Status.Optime)
	if keys.Leader != nil { // it records where its WAL ends
		return
	}
	for _, m := range members {
		r.RaiseFormerEnd(uint32(m.has.Own.Timeline), uint64(m.has.Own.LSN))
	}
}

// switchData checks again what was planned with the keys seen, switches the cluster to the data of
// r, and waits for its primary and for standbys.
func (c *Cluster) switchData(
	ctx context.Context, seen dcs.Cluster, r dcs.Restore, stopped, standbys []string, report reporter,
) error {
	keys, err := c.load(ctx)
	if err != nil {
		return err
	}
	members, err := c.checkRestoreSwitch(ctx, &keys, stopped)
	if err = cmp.Or(err, checkStillPossible(seen, keys, members, r)); err != nil {
		return err
	}
	if r.Undoes == "" {
		r.Earlier = openRestore(keys)
	}
	recordFormerEnd(&r, keys, members)
	if keys.Leader != nil {
		report.printf(Step, keys.LeaderName(), "%s: stopping PostgreSQL", keys.LeaderName())
	}
	write := func(ctx context.Context) error { return c.keys.PutRestore(ctx, &keys, r) }
	if isCommitted, err := c.requestSwitch(ctx, restoreRequests, r.ID, write, func(*dcs.Cluster) {}); !isCommitted {
		return cmp.Or(err, ctx.Err(), error(refuse(Conflict, "the leader or the configuration changed before the "+
			"switch, and the cluster keeps its data").hinted("repeat the command")))
	}
	report.printf(Step, "", "The members are switching their data directories")
	if err = c.awaitRestored(ctx, r, standbys, report); err == nil {
		adviseBackup(keys, report)
	}
	return err
}

func (c *Cluster) awaitRestored(ctx context.Context, r dcs.Restore, standbys []string, report reporter) error {
	runsOn := func(_ *dcs.Cluster, a ha.PeerAnswer) bool { return uint32(a.Position.Timeline) > r.Timeline }
	return c.awaitNewPrimary(ctx, newData{first: r.Member, standbys: standbys, runsOn: runsOn}, report)
}

// checkStillPossible refuses a switch that was planned with the keys seen, if it no longer fits.
func checkStillPossible(seen, keys dcs.Cluster, members []switchMember, r dcs.Restore) error {
	switch last := keys.CurrentRestore(); {
	case keys.Initialize == nil || keys.Initialize.SystemID != r.SystemID:
		return refuse(Conflict, "the system identifier of the cluster has changed meanwhile, as in a major upgrade").
			hinted("a restore needs a backup of the version that the cluster runs")
	case keys.LeaderName() != seen.LeaderName() || keys.Reserved.Timeline != seen.Reserved.Timeline ||
		postgres.Timeline(r.Timeline) < nextFreeTimeline(keys, members):
		return refuse(Conflict, "the cluster has changed its leader or its timeline meanwhile").
			hinted("repeat the command")
	case r.Undoes != "" && last != nil && last.Finished:
		return refuseFinished()
	case !slices.ContainsFunc(members, func(m switchMember) bool { return m.Name == r.Member && m.hasDataOf(r) }):
		return refuse(Conflict, "%s no longer has the data to switch to", r.Member).hinted("repeat the command")
	}
	return nil
}

// hasDataOf reports whether the member has the data that r switches to.
func (m switchMember) hasDataOf(r dcs.Restore) bool {
	if r.Undoes == "" {
		return slices.Contains(m.has.Prepared, r.ID)
	}
	return m.formerEnd(r).LSN != 0
}
