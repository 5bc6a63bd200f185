package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func (e Observed) fold(now time.Time, v *View) {
	l := &v.Local
	if t := v.LastTask; t != nil && e.Sent.Before(t.At) {
		l.Stale = true // the observation began before the last task ended
		return
	}
	if p := e.Observation.Postmaster; p != nil && *p == l.Dead {
		l.Stale = true // the observation began before that postmaster ended
		return
	}
	if l.Known && l.Obs.SQL != nil {
		l.Before, l.BeforeSent = l.Obs.SQL.Position(), l.Sent
	}
	facts := cmp.Or(e.Observation.SQL, e.Observation.Unopened)
	if p, ok := LocalPosition(l); ok && facts != nil &&
		!v.Vacancy.Since.IsZero() && l.Sent.After(v.Vacancy.Since) &&
		!l.Obs.SQL.LowerBound && facts.Position().LSN > p.LSN {
		v.Vacancy.Moved = now
	}
	old := *l
	if !l.Known && e.Observation.Postmaster != nil && !e.Observation.Standby {
		v.Adopted = true
	}
	l.Known, l.Obs, l.Sent, l.At = true, e.Observation, e.Sent, now
	l.Obs.Closed = l.Obs.Closed || l.Closed
	if e.Sent.Before(l.Disturbed) {
		l.Stale = true // the observation began before the disturbance
	}
	if c := &v.Configured; l.Obs.ConfigureAgain && c.Done == c.Version {
		c.Version++
	}
	foldUnreadable(now, v, &old)
	foldUnopened(now, v)
	foldLiveness(now, v, &old)
	foldStreaming(now, v)
	foldStalled(now, v, old.Obs.SQL)
	foldUnexpectedUpstream(now, v)
	foldBypass(now, v, old.Obs.SQL)
	foldStandbySignal(v)
	foldUnresponsive(now, v)
	foldStarting(now, v, &old)
	foldInexactPosition(now, v)
	foldDisablingProblem(now, v)
	foldMissingVolume(v)
	foldRepairedDisk(now, v, old.Obs.Ails)
	foldWorkingSessions(v)
	l.Outdated = outdatedReason(now, v)
	foldDemoted(v)
	FoldSyncObserved(now, v)
	foldUnsyncedSlots(now, v)
	foldCopiesMade(v)
	foldConsumersAhead(v)
	foldWaitingCommit(v)
	foldStandbyProgress(v)
	foldSenders(now, v)
	foldCommitsBlocked(v)
	foldSyncBefore(v)
	foldClosedPrimary(now, v)
	FoldSlotsObserved(now, v)
}

// foldLiveness records whether the server runs, and a death that no exit event has reported.
func foldLiveness(now time.Time, v *View, old *LocalView) {
	l := &v.Local
	if l.Obs.Postmaster == nil {
		if old.Obs.Postmaster != nil && v.Task == nil {
			foldUnexpectedExit(now, v, l.Obs.StoppedOutside || v.ShutDownCleanly())
		}
		if inProduction(&l.Obs) && !wasInProduction(old) && !l.Cloned && v.Task == nil {
			// a primary that this agent never saw, and perhaps no guard: it ran earlier, or was
			// promoted by hand
			l.Unswept = true
		}
		return
	}
	l.Halted = time.Time{}
	l.LastAlive, l.Crashed, l.Unswept, l.Archived = now, time.Time{}, false, false
	if l.Obs.SQL != nil {
		l.WasPrimary = !l.Obs.SQL.InRecovery
		forgetFailedStarts(v)
		if l.WasPrimary {
			l.Demoted = false
		}
	} else if v.IsPrimary() {
		l.WasPrimary = true
	}
}

// inProduction reports whether the files are those of a primary that runs, or has crashed.
func inProduction(o *postgres.Observation) bool {
	return o.Control != nil && o.Control.State == postgres.ControlInProduction && !o.Standby
}

// foldStreaming records since when a running standby receives nothing.
func foldStreaming(now time.Time, v *View) {
	s := v.Local.Obs.SQL
	switch {
	case s == nil || !s.InRecovery:
		v.Local.NotStreaming = time.Time{}
	case s.Replication() == "streaming":
		if !v.Local.NotStreaming.IsZero() {
			v.Local.Resumed = now
		}
		v.Local.NotStreaming, v.Local.Astray = time.Time{}, ""
	case v.Local.NotStreaming.IsZero():
		v.Local.NotStreaming = now
	}
	switch {
	case v.SettingsTooSmall() == "":
		v.Local.Starved = time.Time{}
	case v.Local.Starved.IsZero():
		v.Local.Starved = now
	}
}

// foldUnexpectedUpstream records a stream from an upstream that we did not configure.
func foldUnexpectedUpstream(now time.Time, v *View) {
	if from := v.unexpectedUpstream(); from != v.Local.Elsewhere.From {
		v.Local.Elsewhere = Elsewhere{From: from, Since: now}
	}
	if v.Local.Elsewhere.From == "" {
		v.Local.Elsewhere = Elsewhere{}
	}
}

// foldStandbySignal records since when a standby that we configured streams without standby.signal.
func foldStandbySignal(v *View) {
	switch l := &v.Local; {
	case !v.IsStandby() || l.Obs.Standby || l.Obs.DataDir != postgres.DataDirReady || !l.UpstreamSet ||
		l.Obs.SQL.Receiver == nil: // a promotion ends the receiver first
		l.NoSignal = time.Time{}
	case l.NoSignal.IsZero():
		l.NoSignal = l.Sent
	}
}

// foldUnresponsive records since when a server that runs answers no SQL.
func foldUnresponsive(now time.Time, v *View) {
	switch o := &v.Local.Obs; {
	case o.Postmaster == nil || o.SQL != nil:
		v.Local.Silent = time.Time{}
	case v.Local.Silent.IsZero():
		v.Local.Silent = now
	}
}

// foldStarting remembers a start until the server has answered a query or refused the agent. A
// slow login can hide the whole start, so a server that is new to this agent counts too, as does
// one that has closed the agent's session: it may be restarting after a backend's crash.
func foldStarting(now time.Time, v *View, old *LocalView) {
	switch o := &v.Local.Obs; {
	case o.Postmaster == nil, o.Stopping, o.SQL != nil, o.Refused:
		v.Local.Internal.LastStarting = time.Time{}
	case o.Accepting == postgres.AcceptingStarting, old.Obs.Postmaster == nil, old.Sent.Before(v.Local.Disturbed):
		v.Local.Internal.LastStarting = now
	}
}

// foldInexactPosition records since when the end of our own WAL has been unknown.
func foldInexactPosition(now time.Time, v *View) {
	switch l := &v.Local; {
	case l.Obs.SQL == nil || !l.Obs.SQL.LowerBound:
		l.LowerBound = time.Time{}
	case l.LowerBound.IsZero():
		l.LowerBound = now
	}
}

// foldCopiesMade forgets a restart that has helped, so that a slot which is made anew is copied at
// once. Copies that do not last for a ttl have not helped, unless the configuration drops them.
func foldCopiesMade(v *View) {
	last := v.Configured.Copied
	if last.Tries == 0 || !v.IsStandby() || v.OtherLeader() == nil {
		return
	}
	haveLasted := v.Local.Sent.Sub(last.At) >= v.Settings.TTL
	areUnwanted := v.Order == nil && (v.Settings.Tags.NoFailover || len(v.LogicalSlots()) == 0)
	if (haveLasted || areUnwanted) && len(v.CopiesNeedingRestart()) == 0 {
		v.Configured.Copied = CopyAttempt{}
	}
}

// foldConsumersAhead records whether logical consumers can get ahead of all standbys. A list that
// is on its way to the server counts as set.
func foldConsumersAhead(v *View) {
	if l := &v.Local; l.Obs.SQL != nil {
		l.Internal.ConsumersAhead = l.Obs.SQL.NoStandbySlots && !l.Obs.Held && v.Configured.StandbySlots == ""
	}
}

// foldDisablingProblem records since when a health problem has kept the server from leading.
func foldDisablingProblem(now time.Time, v *View) {
	switch l := &v.Local; {
	case v.DisablingProblem() == nil:
		l.Incapable = time.Time{}
	case l.Incapable.IsZero():
		l.Incapable = now
	}
}

// foldMissingVolume forgets a crash recovery that failed before the missing volume was observed.
func foldMissingVolume(v *View) {
	if v.Ailment(postgres.VolumeMissing) != nil {
		v.Rejoin.Recovered = false
	}
}

// foldRepairedDisk records since when a disk that had a problem has been healthy.
func foldRepairedDisk(now time.Time, v *View, before []postgres.Ailment) {
	isDisk := func(a postgres.Ailment) bool { return a.Kind.Disk() }
	switch l := &v.Local; {
	case slices.ContainsFunc(l.Obs.Ails, isDisk):
		l.Internal.DiskRepaired = time.Time{}
	case slices.ContainsFunc(before, isDisk):
		l.Internal.DiskRepaired = now
	}
}

// foldWorkingSessions records a login that shows that sessions work while we lead. One from around
// the promotion does not.
func foldWorkingSessions(v *View) {
	l := &v.Local
	login := l.Sent.Add(-l.Obs.LoginAge)
	if l.Obs.LoginAge > 0 && v.IsPrimary() && v.Leads() && login.After(v.Lease.Since.Add(v.Settings.TTL)) {
		l.Internal.AdmittedAsLeader = login
	}
}

func (e Exited) fold(now time.Time, v *View) {
	l := &v.Local
	l.Dead = e.Exit.Postmaster
	foldRepeatedExit(now, v, e.Exit.Problem)
	if l.Obs.Postmaster == nil || *l.Obs.Postmaster != e.Exit.Postmaster {
		l.Stale = true
		return
	}
	if v.Task == nil || v.Task.Task.Kind != postgres.TaskStop {
		foldUnexpectedExit(now, v, e.Exit.Outside)
	}
	l.Obs.Postmaster, l.Obs.SQL, l.Obs.SQLError, l.Obs.Accepting = nil, nil, "", postgres.AcceptingNo
	l.Stale = true
}

// foldRepeatedExit counts a standby that ended by itself as a failed start. Such a server accepts
// clients, and then fails each time at the same WAL record, or at a promotion for which the disk
// has no room.
func foldRepeatedExit(now time.Time, v *View, problem string) {
	l, t := &v.Local, v.Task
	isStartingOrStopping := t != nil && (t.Task.Kind == postgres.TaskStart || t.Task.Kind == postgres.TaskStop)
	if problem == "" || l.Started.IsZero() || isStartingOrStopping {
		return
	}
	if !v.Before(now, l.Started.Add(v.Settings.LoopWait)) {
		l.Relapses = 0
	}
	l.Relapses++
	l.Started = time.Time{}
	l.StartFailures, l.StartFailed = l.Relapses, now
	setStartProblem(l, problem)
}

// foldUnexpectedExit records that the server ended although we did not stop it. An orderly shutdown
// leaves no process behind, and killing leftovers could hit the server that pg_ctl starts next.
func foldUnexpectedExit(now time.Time, v *View, orderly bool) {
	if v.Local.WasPrimary {
		v.Local.Crashed, v.Local.Unswept = now, !orderly
	}
	if orderly && (!v.Local.WasPrimary || v.HasAuthority(now)) { // else the guard has stopped it
		v.Local.Halted = now
	}
	v.Local.Stale = true
}

// foldStalled records since when the standby is stalled, and forgets what its progress has
// disproved. before is the last observation.
func foldStalled(now time.Time, v *View, before *postgres.SQLFacts) {
	l, s := &v.Local, v.Local.Obs.SQL
	moved := s != nil && before != nil && (s.Replayed != before.Replayed || s.Position() != before.Position())
	if moved || l.NotStreaming.IsZero() {
		l.Stalled = time.Time{}
	}
	if f := cmp.Or(s, l.Obs.Unopened); f == nil || !f.ReplayAtSwitch {
		l.Internal.AtSwitch = time.Time{}
	} else if l.Internal.AtSwitch.IsZero() {
		l.Internal.AtSwitch = now
	}
	if s == nil {
		return
	}
	if l.Stalled.IsZero() && !l.NotStreaming.IsZero() && s.AwaitsWAL {
		l.Stalled = now
	}
	if moved && s.Replication() == "streaming" && before.Replication() == "streaming" {
		v.Rejoin.Restarts = 0
	}
	if s.Restores || s.Position().LSN > v.Rejoin.Gone {
		v.Rejoin.Gone = 0
	}
}
