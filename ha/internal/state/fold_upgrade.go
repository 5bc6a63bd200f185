package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// UpgradeView is this member's part in a requested major upgrade, up to its commit. Once a member
// has given up, it never takes part in that upgrade again (safety 22.2).
type UpgradeView struct {
	ID    string    `json:",omitempty"` // of the last request; empty again when that is committed
	Since time.Time `json:",omitzero"`  // when it was first read
	// IsLate means that this run of the agent has not seen the request from its beginning.
	IsLate bool `json:",omitempty"`
	// Checkpoint is the leader's shutdown checkpoint, and StoppedAt when we learned of it.
	Checkpoint postgres.LSN `json:",omitempty"`
	StoppedAt  time.Time    `json:",omitzero"`
	// HasCheckpoint means that our data directory has that checkpoint.
	HasCheckpoint bool      `json:",omitempty"`
	MayCommit     bool      `json:",omitempty"` // we have sent the commit
	Problem       string    `json:",omitempty"` // why the upgrade was given up
	FailedAt      time.Time `json:",omitzero"`
}

// ActiveUpgrade is the request for an upgrade in which this member takes part, or nil.
func (v *View) ActiveUpgrade() *dcs.UpgradeRequest {
	r, u := v.Store.Cluster.UpgradeRequest, &v.Internal.Upgrade
	if r == nil || r.Upgrade.ID != u.ID || u.Problem != "" {
		return nil
	}
	return r
}

// UpgradeProgress is what our member key says about the request.
func (v *View) UpgradeProgress() dcs.UpgradeProgress {
	r, u := v.Store.Cluster.UpgradeRequest, &v.Internal.Upgrade
	p := dcs.UpgradeProgress{ID: u.ID, Step: dcs.UpgradeReady}
	switch {
	case r == nil || r.Upgrade.ID != u.ID:
		return dcs.UpgradeProgress{}
	case u.Problem != "":
		p.Step, p.Problem = dcs.UpgradeFailed, u.Problem
	case u.HasCheckpoint && v.HasBuilt(u.ID) && v.Task == nil:
		p.Step, p.Checkpoint = dcs.UpgradeBuilt, uint64(u.Checkpoint)
	case u.HasCheckpoint:
		p.Step, p.Checkpoint = dcs.UpgradeStopped, uint64(u.Checkpoint)
	}
	return p
}

// foldUpgrade follows a request from its first read until it is committed.
func foldUpgrade(now time.Time, v *View) {
	c, u := &v.Store.Cluster, &v.Internal.Upgrade
	if r := c.PendingUpgrade(); r != nil && r.Upgrade.ID != u.ID && !r.Upgrade.Rollback && v.Local.Known &&
		slices.Contains(r.Members(), v.Self.Name) {
		v.Local.Stale = true // the last observation may be from before the checks
		*u = UpgradeView{ID: r.Upgrade.ID, Since: now, IsLate: !v.mayJoinUpgrade(r)}
	}
	if u.ID != "" && c.Upgrade != nil && (c.Upgrade.ID == u.ID || c.Upgrade.Undoes == u.ID) {
		*u = UpgradeView{} // a commit counts, even if we had given up
	} else if r := v.ActiveUpgrade(); r != nil {
		foldUpgradeCheckpoint(now, v, r)
	}
}

func (a AbortUpgrade) foldBegin(now time.Time, v *View, _ uint64) {
	v.Internal.Upgrade.Problem, v.Internal.Upgrade.FailedAt = a.Why, now
}

// mayJoinUpgrade reports whether this run of the agent sees the request from its beginning.
func (v *View) mayJoinUpgrade(r *dcs.UpgradeRequest) bool {
	return !v.IsStaged() && v.Local.Obs.Revision >= postgres.Revision2 &&
		v.Store.Cluster.UpgradeProgress(r.Upgrade.ID, v.Self.Name).Step == "" &&
		(r.Upgrade.Member != v.Self.Name || r.Session == v.Session.ID)
}

// foldUpgradeCheckpoint records the leader's shutdown checkpoint, and whether we have it.
func foldUpgradeCheckpoint(now time.Time, v *View, r *dcs.UpgradeRequest) {
	u, control := &v.Internal.Upgrade, v.Local.Obs.Control
	isDown := v.IsStoppedForUpgrade() && control != nil
	checkpoint := postgres.LSN(v.Store.Cluster.UpgradeProgress(u.ID, r.Upgrade.Member).Checkpoint)
	if r.Upgrade.Member == v.Self.Name && isDown && control.State == postgres.ControlShutDown {
		checkpoint = control.Checkpoint
	}
	if u.Checkpoint == 0 && checkpoint != 0 {
		u.Checkpoint, u.StoppedAt = checkpoint, now
	}
	switch p, isKnown := LocalPosition(&v.Local); {
	case u.Checkpoint == 0 || u.HasCheckpoint:
	case r.Upgrade.Keeper == v.Self.Name:
		u.HasCheckpoint = isKnown && p.LSN > u.Checkpoint
	default:
		u.HasCheckpoint = isDown && v.ShutDownCleanly() && control.Checkpoint == u.Checkpoint &&
			(r.Upgrade.Member != v.Self.Name || v.Local.Obs.Unarchived == 0)
	}
}

// IsStoppedForUpgrade reports whether we have stopped the server for the request, and seen the
// result.
func (v *View) IsStoppedForUpgrade() bool {
	l := v.LastResult(postgres.TaskStop)
	return l != nil && l.Why == WhyUpgrade && !l.At.Before(v.Internal.Upgrade.Since) && !v.Local.Sent.Before(l.At) &&
		!v.IsRunning()
}

// foldOtherVersion forgets the timelines of the former data when the agents have switched to
// another version, and notes why the leader has gone back. was is the previous read.
func foldOtherVersion(now time.Time, v *View, was *dcs.Cluster) {
	u := v.ManagedUpgrade()
	if u == nil || was.Upgrade != nil && was.Upgrade.ID == u.ID {
		return
	}
	if v.Newest = 0; u.Cause != "" && was.Upgrade != nil {
		v.Internal.Upgrade = UpgradeView{Problem: u.Cause, FailedAt: now}
	}
}
