package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// FoldSyncSeen notes when synchronous_standby_names is in force. The first look that shows the
// value says where the log was then; a later one has to show that all senders go by it, and that
// they and the checkpointer have been at rest since.
func FoldSyncSeen(now time.Time, v *View) {
	s, sql := &v.Sync, v.Local.Obs.SQL
	// of an earlier run of this agent, or the user's: the next steps begin there
	if sql != nil && !sql.InRecovery && (v.Settings.Sync.On() || v.Store.Cluster.Sync != nil) && !s.Managed {
		*s = SyncView{Managed: true, Value: sql.SynchronousStandbyNames}
		v.Configured.Version++
	}
	// what another one had in force says nothing of this one
	if pm := v.Local.Obs.Postmaster; pm != nil && *pm != s.Of {
		s.Of, s.Shown, s.InForce = *pm, false, false
	}
	if !s.Managed || sql == nil || v.Configured.Done != v.Configured.Version {
		return
	}
	if sql.SynchronousStandbyNames != s.Value {
		foldSyncForeign(now, v)
		return
	}
	s.Differs = time.Time{}
	if s.Foreign && synchronous.KeyOf(v.Store.Cluster.Sync).Copies() <= 0 && !v.Store.Urgent && v.Free(LaneStore) {
		s.Foreign, s.Shown, s.InForce = false, false, false // from here on it is as if the names were new
	}
	if s.AtLeast {
		s.At, s.AtLeast = sql.Position().LSN, sql.LowerBound
	}
	if s.InForce || s.Foreign {
		s.Shown = true
		return
	}
	names, _ := postgres.ParseSyncNames(s.Value) // the server has taken it
	// No sender of a standby has a priority. Each reads the names again after the promotion.
	if s.Shown && sql.SyncSettled && (sql.InRecovery || synchronous.InForce(ShownNames(names), sql.Senders, 0)) {
		s.InForce = true
	}
	if !s.Shown || s.InForce {
		s.Shown, s.At, s.AtLeast = true, sql.Position().LSN, sql.LowerBound
	}
}

// foldSyncForeign notes that the server goes by other names than it was told: somebody has changed
// them, by ALTER SYSTEM or on the command line. It is told once more. What a primary has
// acknowledged meanwhile may be nowhere else, so that /sync has to say so before the names count
// again.
func foldSyncForeign(now time.Time, v *View) {
	s := &v.Sync
	if s.Differs.IsZero() {
		s.Differs = now
	}
	if !s.InForce && !s.Shown && v.Before(now, s.Differs.Add(reloadTime)) {
		return // it is about to read them
	}
	takesWrites := !v.Local.Obs.SQL.InRecovery
	if s.Told.IsZero() && s.Value == "" { // we only found it so: to empty it again would break what /sync may promise
		s.Value = v.Local.Obs.SQL.SynchronousStandbyNames
	}
	if s.Shown || takesWrites && !s.Foreign {
		v.Configured.Version++
	}
	s.Shown, s.InForce, s.Foreign = false, false, s.Foreign || takesWrites
}

// reloadTime is how long a server may take to read settings that it was told.
const reloadTime = 2 * time.Second

// begun notes what /sync said before a promotion: if that does not come about, it is true again.
func (a WriteSync) begun(_ time.Time, v *View, _ uint64) {
	if v.Lease.SyncBefore != nil || !v.Standby() {
		return
	}
	v.Lease.SyncBefore = &dcs.Sync{} // there was none
	if s := v.Store.Cluster.Sync; s != nil {
		v.Lease.SyncBefore = s
	}
}

// foldSyncBefore forgets that as soon as the server may have taken writes.
func foldSyncBefore(v *View) {
	if !v.Local.Obs.Standby {
		v.Lease.SyncBefore = nil
	}
}

// foldHeld notes since when a primary has been closed to clients.
func foldHeld(now time.Time, v *View) {
	switch l := &v.Local; {
	case !l.Obs.Held || !v.Running():
		l.Held = time.Time{}
	case l.Held.IsZero() && v.Primary():
		l.Held = now
	}
}

// foldProgress notes how the standbys of a synchronous primary move, and which of them hold up
// commits.
func foldProgress(v *View) {
	sql, at := v.Local.Obs.SQL, v.Local.Sent
	if !v.Settings.Sync.On() || !v.Running() || sql != nil && sql.InRecovery {
		v.Standbys = nil
		return
	}
	if sql == nil {
		return
	}
	senders, all := v.MemberSenders(), map[string]StandbyProgress{}
	for i := range v.Store.Cluster.Members {
		name, flush := v.Store.Cluster.Members[i].Name, postgres.LSN(0)
		for _, s := range senders {
			if s.Application == name && s.State == "streaming" {
				flush = max(flush, s.Flush)
			}
		}
		all[name] = v.Standbys[name].next(at, flush, sql)
	}
	v.Standbys = all
	for _, s := range senders {
		p, isMember := all[s.Application]
		switch {
		case !isMember || !Acknowledges(s):
			continue
		case !Still(p, at):
			p.Stalled = time.Time{} // it is listed and works: there is no reason for another change
		case p.Waited && v.HoldsUpCommits(s) && v.Overtaken(p):
			p.Stalled = at
		}
		all[s.Application] = p
	}
}

// foldBlocked notes since when the primary cannot acknowledge commits. Outside synchronous mode the
// list is the user's, whose sessions may not use it: there a commit has to be seen waiting.
func foldBlocked(v *View) {
	o := &v.Local.Obs
	switch {
	case !v.Primary() || o.Held:
		v.CommitsBlocked = time.Time{}
	case o.SQL == nil:
	case missingStandbys(v) <= 0 || !v.Settings.Sync.On() && !o.SQL.CommitsWait:
		v.CommitsBlocked = time.Time{}
	case v.CommitsBlocked.IsZero():
		v.CommitsBlocked = v.Local.Sent
	}
}
