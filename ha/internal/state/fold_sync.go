package state

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// FoldSyncObserved advances the [SyncPhase] by an observation.
func FoldSyncObserved(now time.Time, v *View) {
	s, sql := &v.Sync, v.Local.Obs.SQL
	wanted := v.Settings.Sync.On() || v.Store.Cluster.Sync != nil
	if wanted && sql != nil && !sql.InRecovery && v.SyncPhase() == SyncUnmanaged {
		// The value is the user's, or that of an earlier run of this agent. The next steps begin
		// there.
		*s = SyncView{Managed: true, Value: sql.SynchronousStandbyNames}
		v.Configured.Version++
	}
	if !wanted && v.Store.Known && sql != nil {
		foldKeptSyncNames(v, sql)
	}
	if pm := v.Local.Obs.Postmaster; pm != nil && *pm != s.Of {
		s.Of = *pm
		s.setPhase(v.SyncPhase().unconfirmed()) // what another postmaster used says nothing of this one
	}
	switch {
	case v.SyncPhase() == SyncUnmanaged || sql == nil || v.Configured.Done != v.Configured.Version:
	case sql.SynchronousStandbyNames == s.Value:
		foldSyncValueShown(v, sql)
	default:
		foldSyncValueDiffers(now, v, sql)
	}
	foldPlaceholderObserved(v)
}

// foldKeptSyncNames applies the user's own list to a server that has no reason to keep the one in
// its files. A clone or a rewind has brought that list from another member.
func foldKeptSyncNames(v *View, sql *postgres.SQLFacts) {
	if c := &v.Configured; v.Internal.KeptSyncNames && sql.SynchronousStandbyNames != "" && c.Done == c.Version {
		c.Version++
	}
}

// foldSyncValueShown handles an observation that shows our value. The first one gives the WAL
// position at that time. A later one must show that all senders use the value, and that they and
// the checkpointer have been idle since.
func foldSyncValueShown(v *View, sql *postgres.SQLFacts) {
	s := &v.Sync
	s.Differs = time.Time{}
	if v.SyncPhase().WasOverridden() && syncKeyPromisesNothing(v) {
		s.setPhase(SyncReloading) // from here on, the value counts as new
	}
	if s.AtLeast {
		s.At, s.AtLeast = sql.Position().LSN, sql.LowerBound
	}
	switch v.SyncPhase() {
	case SyncOverridden:
		s.setPhase(SyncRestored)
	case SyncReloading:
		s.setPhase(SyncShown)
		s.At, s.AtLeast = sql.Position().LSN, sql.LowerBound
	case SyncShown:
		names, _ := postgres.ParseSyncNames(s.Value) // the server has accepted it
		isSettled := sql.SyncSettled || followsPlaceholder(v)
		// No sender of a standby has a priority. Each reads the names again after the promotion.
		if isSettled && (sql.InRecovery || synchronous.InForce(TruncatedSyncNames(names), sql.Senders, 0)) {
			s.setPhase(SyncInForce)
			s.At, s.AtLeast = sql.Position().LSN, sql.LowerBound
		}
	}
}

// syncKeyPromisesNothing reports whether an up-to-date /sync promises no copy of the commits.
func syncKeyPromisesNothing(v *View) bool {
	return synchronous.KeyOf(v.Store.Cluster.Sync).Copies() <= 0 && !v.Store.Urgent && v.IsLaneFree(LaneStore)
}

// foldSyncValueDiffers handles an observation that shows another value: it was changed by ALTER
// SYSTEM or on the command line. The server is configured once more. Commits that a primary has
// acknowledged meanwhile may be nowhere else, so /sync must say so before our value counts again.
func foldSyncValueDiffers(now time.Time, v *View, sql *postgres.SQLFacts) {
	s, phase := &v.Sync, v.SyncPhase()
	if s.Differs.IsZero() {
		s.Differs = now
	}
	wasShown := phase != phase.unconfirmed()
	if !wasShown && v.Before(now, s.Differs.Add(reloadTime)) {
		return // the server is about to read our value
	}
	if s.Told.IsZero() && s.Value == "" { // we only found it empty: emptying it again could break /sync
		s.Value = sql.SynchronousStandbyNames
	}
	next := phase.unconfirmed()
	if !sql.InRecovery {
		next = SyncOverridden
	}
	if next != phase {
		v.Configured.Version++
	}
	s.setPhase(next)
}

// reloadTime is how long a server may take to read changed settings.
const reloadTime = 2 * time.Second

// foldBegin saves /sync as it was before a promotion. If the promotion does not happen, it is valid
// again.
func (a WriteSync) foldBegin(_ time.Time, v *View, _ uint64) {
	if v.Lease.SyncBefore != nil || !v.IsStandby() {
		return
	}
	v.Lease.SyncBefore = &dcs.Sync{} // there was none
	if s := v.Store.Cluster.Sync; s != nil {
		v.Lease.SyncBefore = s
	}
}

// foldSyncBefore forgets the saved /sync as soon as the server may have taken writes.
func foldSyncBefore(v *View) {
	if !v.Local.Obs.Standby {
		v.Lease.forgetUnusedKey()
	}
}

// withAbsentVoters returns the members, and those of known that only /sync still names. Such a
// standby may lack just the store, and the next election may need its vote.
func withAbsentVoters(c *dcs.Cluster, known []dcs.Member) []dcs.Member {
	if c.Sync == nil {
		return c.Members
	}
	key := synchronous.KeyOf(c.Sync)
	voters := slices.DeleteFunc(slices.Clone(known), func(m dcs.Member) bool { return !key.Lists(m.Name) })
	return withMembers(c.Members, voters)
}

// foldClosedPrimary records since when a primary has been closed to clients, and where its
// commits end.
func foldClosedPrimary(now time.Time, v *View) {
	switch l := &v.Local; {
	case !v.AwaitsCatchUp() || !v.IsRunning():
		l.Held = time.Time{}
	case l.Held.IsZero() && v.IsPrimary():
		l.Held = now
	case !l.Held.IsZero() && l.Internal.HeldEnd.LSN == 0 && !l.Sent.Before(l.Held):
		l.Internal.HeldEnd = checkpointSinceRecovery(&l.Obs)
	}
}

// checkpointSinceRecovery is the last checkpoint of a server that was a primary before the
// observation began. It is zero if that checkpoint is older than the server's promotion. A crash
// recovery ends with one, so no commit of a closed server lies beyond it.
func checkpointSinceRecovery(o *postgres.Observation) postgres.Position {
	if !inProduction(o) || o.SQL == nil || o.SQL.InRecovery || o.Control.Timeline != o.SQL.Timeline {
		return postgres.Position{}
	}
	return postgres.Position{Timeline: o.Control.Timeline, LSN: o.Control.Checkpoint}
}

// foldHeldEnd records where the commits of a closed server end, when it is promoted or started.
func foldHeldEnd(v *View, task postgres.TaskKind) {
	v.Local.Internal.HeldEnd = postgres.Position{}
	if sql := v.Local.Obs.SQL; task == postgres.TaskPromote && v.Local.Obs.Held && v.IsStandby() && !sql.LowerBound {
		v.Local.Internal.HeldEnd = sql.Position()
	}
}

// foldWaitingCommit follows the oldest commit that waits.
func foldWaitingCommit(v *View) {
	c, sql := &v.Internal.Commit, v.Local.Obs.SQL
	switch {
	case !v.IsPrimary():
		*c = WaitingCommit{}
	case sql == nil:
	case sql.OldestCommit != c.ID || c.ID == "":
		*c = WaitingCommit{ID: sql.OldestCommit}
	default:
		if c.End == 0 {
			c.End = sql.Flush
		}
		if !hasEnoughCopies(sql, c.End) {
			c.Flushed = time.Time{}
		} else if c.Flushed.IsZero() {
			c.Flushed = v.Local.Sent
		}
	}
}

// foldStandbyProgress records how the standbys of a synchronous primary move, and which of them
// hold up commits.
func foldStandbyProgress(v *View) {
	sql, at := v.Local.Obs.SQL, v.Local.Sent
	if !v.Settings.Sync.On() || !v.IsRunning() || sql != nil && sql.InRecovery {
		v.Standbys = nil
		return
	}
	if sql == nil {
		return
	}
	senders, all := v.MemberSenders(), map[string]StandbyProgress{}
	for i := range v.Store.Cluster.Members {
		name, furthest := v.Store.Cluster.Members[i].Name, postgres.Sender{}
		for _, s := range senders {
			if s.Application == name && s.State == "streaming" && s.Flush > furthest.Flush {
				furthest = s
			}
		}
		all[name] = v.Standbys[name].afterObservation(at, furthest, sql)
	}
	former := v.Standbys
	v.Standbys = all
	for _, s := range senders {
		p, isMember := all[s.Application]
		switch {
		case !isMember || !IsSynchronousSender(s):
			continue
		case v.isReplayOvertaken(s):
			p.Stalled, p.Internal.Needed = at, true
		case !p.isFailing(at):
			p.Stalled = time.Time{} // it is listed and works: there is no reason for another change
		case IsStalled(p, at) && p.Waited && v.HoldsUpCommits(s) && v.IsOvertaken(p):
			p.Stalled = at
		}
		all[s.Application] = p
	}
	keepProgressOfLostMembers(v, former, senders)
}

// keepProgressOfLostMembers follows a sender after its member's key has expired. PostgreSQL shows
// it as streaming until wal_sender_timeout, and it must not count as a working standby meanwhile.
func keepProgressOfLostMembers(v *View, former map[string]StandbyProgress, senders []postgres.Sender) {
	for _, s := range senders {
		p, wasMember := former[s.Application]
		if _, isMember := v.Standbys[s.Application]; wasMember && !isMember && IsSynchronousSender(s) {
			p = p.afterObservation(v.Local.Sent, s, v.Local.Obs.SQL)
			p.Stalled, p.Internal = time.Time{}, ReplayProgress{} // only a member can be chosen
			v.Standbys[s.Application] = p
		}
	}
}

// slowAnswerLimit is how long a finding about commits outlasts the last answer of the server.
const slowAnswerLimit = 5 * time.Second

// foldCommitsBlocked records since when the primary cannot acknowledge commits. Outside synchronous
// mode the list is the user's, whose sessions may not use it: there a commit has to be seen
// waiting. A slow answer of the server does not show that commits have returned.
func foldCommitsBlocked(v *View) {
	o := &v.Local.Obs
	switch silent := v.Local.Silent; {
	case !silent.IsZero() && !o.Held && !o.Standby && v.Local.At.Sub(silent) < slowAnswerLimit:
		// The last answer still counts.
	case !v.IsPrimary() || o.Held:
		v.CommitsBlocked = time.Time{}
	case o.SQL == nil:
	case len(v.AwaitedReplays()) == 0 && (missingStandbys(v) <= 0 || !v.Settings.Sync.On() && !o.SQL.CommitsWait):
		v.CommitsBlocked = time.Time{}
	case v.CommitsBlocked.IsZero():
		v.CommitsBlocked = v.Local.Sent
	}
}
