package state

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

func (e Observed) fold(now time.Time, v *View) {
	l := &v.Local
	if t := v.LastTask; t != nil && e.Sent.Before(t.At) {
		l.Stale = true // it looked before the last task was done
		return
	}
	if p := e.Observation.Postmaster; p != nil && *p == l.Dead {
		l.Stale = true // it looked before that postmaster ended
		return
	}
	if l.Known && l.Obs.SQL != nil {
		l.Before, l.BeforeSent = l.Obs.SQL.Position(), l.Sent
	}
	if p, ok := LocalPosition(l); ok && e.Observation.SQL != nil && !v.Vacancy.Since.IsZero() && l.Sent.After(v.Vacancy.Since) &&
		!l.Obs.SQL.LowerBound && e.Observation.SQL.Position().LSN > p.LSN {
		v.Vacancy.Moved = now
	}
	old := *l
	if !l.Known && e.Observation.Postmaster != nil && !e.Observation.Standby {
		v.Adopted = true
	}
	l.Known, l.Obs, l.Sent, l.At = true, e.Observation, e.Sent, now
	l.Obs.Closed = l.Obs.Closed || l.Closed
	if e.Sent.Before(l.Disturbed) {
		l.Stale = true // a slow server has answered an earlier question
	}
	foldAlive(now, v, &old)
	foldStreaming(now, v)
	foldStalled(now, v, old.Obs.SQL)
	foldElsewhere(now, v)
	foldSignal(v)
	foldSilent(now, v)
	foldLowerBound(now, v)
	foldIncapable(now, v)
	l.Outdated = outdated(now, v)
	FoldSyncObserved(now, v)
	foldProgress(v)
	foldBlocked(v)
	foldSyncBefore(v)
	foldHeld(now, v)
	FoldSlotsObserved(now, v)
}

// foldAlive notes how the server lives, and a death that no exit event has told.
func foldAlive(now time.Time, v *View, old *LocalView) {
	l := &v.Local
	if l.Obs.Postmaster == nil {
		if old.Obs.Postmaster != nil && v.Task == nil {
			foldDied(now, v, l.Obs.StoppedOutside || v.ShutDownCleanly())
		}
		if inProduction(&l.Obs) && !inProduction(&old.Obs) && !l.Cloned && v.Task == nil {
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
		l.StartFailures, l.StartProblem = 0, ""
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

// foldStreaming notes since when a running standby receives nothing.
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

// foldElsewhere notes such a stream at each look.
func foldElsewhere(now time.Time, v *View) {
	if from := v.streamsElsewhere(); from != v.Local.Elsewhere.From {
		v.Local.Elsewhere = Elsewhere{From: from, Since: now}
	}
	if v.Local.Elsewhere.From == "" {
		v.Local.Elsewhere = Elsewhere{}
	}
}

// foldSignal notes since when a standby that we configured streams without standby.signal.
func foldSignal(v *View) {
	switch l := &v.Local; {
	case !v.IsStandby() || l.Obs.Standby || l.Obs.DataDir != postgres.DataDirReady || !l.UpstreamSet ||
		l.Obs.SQL.Receiver == nil: // a promotion ends the receiver first
		l.NoSignal = time.Time{}
	case l.NoSignal.IsZero():
		l.NoSignal = l.Sent
	}
}

// foldSilent notes since when a server that runs answers no SQL.
func foldSilent(now time.Time, v *View) {
	switch o := &v.Local.Obs; {
	case o.Postmaster == nil || o.SQL != nil:
		v.Local.Silent = time.Time{}
	case v.Local.Silent.IsZero():
		v.Local.Silent = now
	}
}

// foldLowerBound notes since when the end of our own WAL has been unknown.
func foldLowerBound(now time.Time, v *View) {
	switch l := &v.Local; {
	case l.Obs.SQL == nil || !l.Obs.SQL.LowerBound:
		l.LowerBound = time.Time{}
	case l.LowerBound.IsZero():
		l.LowerBound = now
	}
}

// foldIncapable notes since when.
func foldIncapable(now time.Time, v *View) {
	switch l := &v.Local; {
	case v.DisablingProblem() == nil:
		l.Incapable = time.Time{}
	case l.Incapable.IsZero():
		l.Incapable = now
	}
}

func (e Exited) fold(now time.Time, v *View) {
	l := &v.Local
	l.Dead = e.Exit.Postmaster
	foldRelapse(now, v, e.Exit.Problem)
	if l.Obs.Postmaster == nil || *l.Obs.Postmaster != e.Exit.Postmaster {
		l.Stale = true
		return
	}
	if v.Task == nil || v.Task.Task.Kind != postgres.TaskStop {
		foldDied(now, v, e.Exit.Outside)
	}
	l.Obs.Postmaster, l.Obs.SQL, l.Obs.SQLError, l.Obs.Accepting = nil, nil, "", postgres.AcceptingNo
	l.Stale = true
}

// foldRelapse counts the end of a standby that ended by itself as a failed start: it lets clients
// in, and stumbles over the same record each time, or over its promotion, for which it has no room
// on the disk.
func foldRelapse(now time.Time, v *View, problem string) {
	l, t := &v.Local, v.Task
	if problem == "" || l.Started.IsZero() || (t != nil && (t.Task.Kind == postgres.TaskStart || t.Task.Kind == postgres.TaskStop)) {
		return
	}
	if !v.Before(now, l.Started.Add(v.Settings.LoopWait)) {
		l.Relapses = 0
	}
	l.Relapses++
	l.Started = time.Time{}
	l.StartFailures, l.StartFailed, l.StartProblem = l.Relapses, now, problem
}

// foldDied notes that the server ended without having been told by us. An orderly shutdown leaves
// no process behind, and a sweep could kill the server that pg_ctl starts next.
func foldDied(now time.Time, v *View, orderly bool) {
	if v.Local.WasPrimary {
		v.Local.Crashed, v.Local.Unswept = now, !orderly
	}
	if orderly && (!v.Local.WasPrimary || v.HasAuthority(now)) { // else the guard has stopped it
		v.Local.Halted = now
	}
	v.Local.Stale = true
}

func FoldTaskBegun(now time.Time, v *View, a RunTask) {
	switch a.Task.Kind {
	case postgres.TaskStop:
		if ill := v.DisablingProblem(); ill != nil && a.Ailment != "" {
			v.Local.StoppedFor = settings.WithParameter(v.Local.StoppedFor, ill.Kind, now)
		}
		if a.Why == WhyRejoin {
			v.Rejoin.Restarts++
			v.Rejoin.Lineage = nil // where the log ends is known only after the stop
		}
		if a.Why == WhyDemote {
			v.Local.Demoted = true
			v.Demotions++
		}
		switch a.Why {
		case WhySwitchover, WhyShutdown:
			if v.Lease.State == LeaseHeld {
				h := &Handover{Why: a.Why}
				if p, ok := LocalPosition(&v.Local); ok {
					h.Timeline = p.Timeline
				}
				if f := v.Store.Cluster.Failover; a.Why == WhySwitchover && v.RequestDue(now, f) {
					h.Candidate, h.Request = f.Candidate, f.Version
				} else {
					h.Ailment = a.Ailment
				}
				// it comes back as a standby, also in maintenance mode
				if !v.Pause.Since.IsZero() && a.Why == WhySwitchover {
					v.Order = &Order{What: OrderSwitchover, Since: now}
					if p := v.Local.Obs.Postmaster; p != nil {
						v.Order.Before = *p
					}
				}
				noteHandoverSlots(v, h)
				v.Handover = h
				v.Store.Stale, v.Store.Urgent = true, true // a leader at rest has an old list of members
			}
		}
	case postgres.TaskOpen:
		v.Initialize.Opened = true
	case postgres.TaskEndSender:
		for _, name := range a.Task.Receivers {
			v.peer(name, func(p *PeerView) { p.SenderEnded = now })
		}
	case postgres.TaskPromote, postgres.TaskStart:
		if p := v.Local.Obs.Postmaster; a.Task.Kind == postgres.TaskPromote && p != nil {
			v.Local.PromotionAsked = *p
		}
		if a.Task.Kind == postgres.TaskStart {
			v.Local.Started = time.Time{}
		}
		if a.Task.Kind == postgres.TaskPromote || a.Task.AsPrimary {
			v.Local.WasPrimary = true // it may be, from now on
			v.Handover = nil
		}
	}
}

func (e TaskPhase) fold(now time.Time, v *View) {
	if v.Task == nil || v.Task.ID != e.ID {
		return
	}
	t := *v.Task
	if e.Phase.Name == postgres.PhaseProgress {
		t.Text = e.Phase.Text
	} else {
		t.Phase, t.PhaseAt = e.Phase.Name, now
		v.Local.Stale = true
	}
	v.Task = &t
	if e.Phase.Name == postgres.PhaseShutDown && v.Handover != nil {
		h := *v.Handover
		h.End, h.EndAt = e.Phase.LSN, now
		v.Handover = &h
	}
}

func (e TaskDone) fold(now time.Time, v *View) {
	t := v.Task
	if t == nil {
		return
	}
	v.Task = nil
	v.LastTask = &TaskResult{Task: t.Task, Why: t.Why, At: now, Fault: e.Fault, Outcome: e.Outcome}
	v.Results = settings.WithParameter(v.Results, t.Task.Kind, v.LastTask)
	v.Local.Stale = true
	switch t.Task.Kind {
	case postgres.TaskStart, postgres.TaskPromote:
		foldStarted(now, v, t, e)
	case postgres.TaskStop:
		foldStopped(now, v, t, e)
	case postgres.TaskBootstrap:
		v.Local.Closed = e.Fault == nil
		if e.Fault != nil {
			v.Problem = "bootstrap: " + e.Fault.Text
		}
		v.Initialize.Founded = e.Fault == nil
	case postgres.TaskOpen:
		v.Local.Closed, v.Local.Obs.Closed = false, false
		if e.Fault != nil {
			v.Local.Disturbed = now // it may be open all the same: a look tells
		}
	case postgres.TaskFollow:
		v.Local.NoSignal = time.Time{}
		v.Local.Upstream, v.Local.UpstreamSet = t.Task.Upstream, e.Fault == nil
		v.Local.Elsewhere = leftoverStream(now, v)
		if !v.Rejoin.Answers.IsZero() {
			v.Rejoin.Answers = now
		}
	case postgres.TaskLineage:
		foldLineage(now, v, t.Task.End, e)
	case postgres.TaskRecover:
		v.Rejoin.Recovered = true
	case postgres.TaskArchive:
		foldArchived(v, t, e)
	case postgres.TaskRewind:
		foldRewound(now, v, e)
	case postgres.TaskClone:
		if e.Fault != nil && t.Task.Upstream != nil {
			v.peer(t.Task.Upstream.Name, func(p *PeerView) { p.CloneFailed = now })
		}
		v.Local.WasPrimary, v.Local.Cloned, v.Local.Astray = false, e.Fault == nil, ""
		v.Rejoin.Gone = 0
		if e.Fault == nil {
			v.Local.CloneFailures = 0
		} else if t.Cancelled == "" {
			v.Local.CloneFailures++
		}
	case postgres.TaskWipe:
		v.Rejoin.Restarts = 0
		if e.Fault == nil {
			v.Local.StartFailures, v.Local.StartProblem = 0, "" // they were those of the old data
		}
		v.Rejoin.Rewinds, v.Rejoin.Problem, v.Initialize.Founded, v.Initialize.Opened = 0, "", false, false
	}
}

func foldStarted(now time.Time, v *View, t *TaskView, e TaskDone) {
	if t.Task.Kind == postgres.TaskStart {
		v.Local.Closed = false
		v.Local.Upstream, v.Local.UpstreamSet = t.Task.Upstream, e.Fault == nil
	}
	if e.Fault == nil {
		v.Local.Cloned = false
		if t.Task.Kind == postgres.TaskPromote || t.Task.AsPrimary {
			v.Lease.Late, v.Local.Started = false, time.Time{} // from now on it is the primary of this lease
		} else {
			v.Local.Started = now
		}
		return
	}
	if t.Task.Kind == postgres.TaskPromote {
		if v.PromoteFailures++; e.Fault.Is(FaultRefused) {
			v.Local.PromotionAsked = postgres.Postmaster{} // it was not asked for it
		}
		return
	}
	if t.Cancelled == "" || t.Cancelled == StartTooSlow {
		v.Local.StartFailures++
	} else {
		v.Local.Cloned = false // who leads now may not be whom it was cloned from: pg_control tells where it stands
	}
	v.Local.StartFailed, v.Local.StartProblem = now, e.Fault.Text
	if t.Cancelled == StartTooSlow { // candidates read this, and do not grant that time again
		v.Local.StartProblem = "the start took longer than " + StartTooSlow
	}
}

// foldStopped takes the server for down only where the task says so; an observation follows in any
// case.
func foldStopped(now time.Time, v *View, t *TaskView, e TaskDone) {
	if e.Fault != nil {
		return
	}
	o := &v.Local.Obs
	if o.Postmaster != nil {
		v.Local.Dead = *o.Postmaster
	}
	v.Adopted = false
	o.Postmaster, o.SQL, o.Accepting, o.Closed = nil, nil, postgres.AcceptingNo, false
	v.Local.Closed, v.Local.Unswept = false, false
	if t.Why != WhyCrash { // else it was down already, and a crash stays one
		v.Local.Crashed = time.Time{}
	}
	if h := v.Handover; h != nil && h.End == 0 && e.Outcome.Clean {
		n := *h
		n.End, n.EndAt = e.Outcome.End, now
		v.Handover = &n
	}
}

func foldLineage(now time.Time, v *View, asked postgres.LSN, e TaskDone) {
	r := &v.Rejoin
	r.At, r.LocalAt = now, v.Local.Sent
	if r.Lineage = e.Outcome.Lineage; r.Lineage != nil && r.Lineage.InRecovery && v.Settings.StandbyCluster &&
		!aheadOf(v, r.Lineage) {
		l := *r.Lineage // it follows the same log as we do, and may be behind us
		l.InRecovery, l.LSN = false, 0
		r.Lineage = &l
	}
	if r.Rewinds == 0 {
		r.Problem = ""
	}
	switch {
	case e.Fault != nil:
		r.Lineage, r.Failed, r.Problem, r.Answers = nil, now, e.Fault.Text, time.Time{}
	case r.Answers.IsZero():
		r.Answers = now
	}
	if r.Lineage != nil && e.Outcome.Lineage.Gone {
		r.Gone = asked
	}
	foldAstray(v)
	if r.Lineage != nil && !r.Lineage.InRecovery {
		r.Tries, r.First = 0, time.Time{}
		return
	}
	r.Tries++
	if r.First.IsZero() {
		r.First = now
	}
}

func foldRewound(now time.Time, v *View, e TaskDone) {
	r := &v.Rejoin
	r.Lineage = nil
	if e.Fault != nil {
		r.Rewinds++
		r.Failed, r.Problem = now, e.Fault.Text
		return
	}
	r.Rewound, r.Rewinds, r.Problem = r.Rewound+1, 0, ""
	v.Local.WasPrimary, v.Local.Astray = false, ""
}

// foldAstray remembers that our log has diverged from a leader's until it streams again: the leader
// may not answer the next time, or another may lead.
func foldAstray(v *View) {
	switch d := v.LineageVerdict(); d.Divergence {
	case postgres.DivergenceRewind, postgres.DivergenceClone, postgres.DivergenceUnrelated:
		v.Local.Astray = d.Reason
	case postgres.DivergenceNone:
		v.Local.Astray = ""
	}
}

// foldArchived notes how archiving ended. Cut short because this node was needed, it is tried
// again.
func foldArchived(v *View, t *TaskView, e TaskDone) {
	v.Local.Archived = e.Fault == nil || t.Cancelled == "" || t.Cancelled == ArchiveTooSlow
	if v.Local.Archived && e.Fault != nil {
		v.Local.ArchiveProblem = e.Fault.Text
	}
}
