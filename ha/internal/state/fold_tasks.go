package state

import (
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/postgres"
)

// FoldTaskBegun records what changes as soon as a task begins.
func FoldTaskBegun(now time.Time, v *View, a RunTask) {
	switch a.Task.Kind {
	case postgres.TaskStop:
		foldStopBegun(now, v, a)
	case postgres.TaskOpen:
		v.Initialize.Opened = true
	case postgres.TaskEndSender:
		for _, name := range a.Task.Receivers {
			v.updatePeer(name, func(p *PeerView) { p.SenderEnded = now })
		}
	case postgres.TaskPromote, postgres.TaskStart:
		if p := v.Local.Obs.Postmaster; a.Task.Kind == postgres.TaskPromote && p != nil {
			v.Local.PromotionAsked = *p
		}
		foldHeldEnd(v, a.Task.Kind)
		if a.Task.Kind == postgres.TaskStart {
			v.Local.Started, v.Local.Internal.HeldForConsumers = time.Time{}, a.ForConsumers
			foldStartAfterPromotion(v)
		}
		if a.Task.Kind == postgres.TaskPromote || a.Task.AsPrimary {
			v.Local.WasPrimary = true // it may be, from now on
			v.Handover = nil
			v.GaveUp, v.GaveUpAt, v.Internal.GaveUpKind = "", 0, ""
		}
	}
}

func foldStopBegun(now time.Time, v *View, a RunTask) {
	if problem := v.DisablingProblem(); problem != nil && a.Ailment != "" {
		v.Local.StoppedFor = settings.WithParameter(v.Local.StoppedFor, problem.Kind, now)
	}
	switch a.Why {
	case WhyRejoin:
		v.Rejoin.Restarts++
		v.Rejoin.Lineage = nil // the end of the WAL is known only after the stop
	case WhyDemote:
		v.Local.Demoted = true
		v.Demotions++
	case WhySwitchover, WhyShutdown:
		if v.Lease.State == LeaseHeld {
			foldHandoverBegun(now, v, a)
		}
	}
}

// foldHandoverBegun starts a hand-over when the leader stops its server.
func foldHandoverBegun(now time.Time, v *View, a RunTask) {
	h := &Handover{Why: a.Why, Internal: HandoverInternal{Warmed: v.Internal.Checkpoint.Warmed}}
	if p, ok := LocalPosition(&v.Local); ok {
		h.setTimeline(&v.Local.Obs, p.Timeline)
	}
	if f := v.Store.Cluster.Failover; a.Why == WhySwitchover && v.RequestDue(now, f) {
		h.Candidate, h.Request, h.Internal.DiskProbeDue = f.Candidate, f.Version, v.DiskProbeDue(f)
	} else {
		h.Ailment, h.Candidate = a.Ailment, a.Successor
	}
	// The server comes back as a standby, even in maintenance mode.
	if !v.Pause.Since.IsZero() && a.Why == WhySwitchover {
		v.Order = &Order{What: OrderSwitchover, Since: now}
		if p := v.Local.Obs.Postmaster; p != nil {
			v.Order.Before = *p
		}
	}
	recordHandoverSlots(v, h)
	v.Handover = h
	v.Store.Stale, v.Store.Urgent = true, true // an idle leader has an old list of members
}

func (e TaskPhase) fold(now time.Time, v *View) {
	if v.Task == nil || v.Task.ID != e.ID {
		return
	}
	t := *v.Task
	switch e.Phase.Name {
	case postgres.PhaseProgress:
		t.Text = e.Phase.Text
		if p := e.Phase.Progress; p != nil && p.Rate > 0 {
			t.Internal.Copied = now
		}
	case postgres.PhaseDrain: // Phase stays empty, as clients still work
		if t.DrainAt = now; v.Routers.Count > 0 {
			t.Text = "routers are still finishing their transactions"
		}
	default:
		t.Phase, t.PhaseAt = e.Phase.Name, now
		v.Local.Stale = true
	}
	v.Task = &t
	if e.Phase.Name == postgres.PhaseShutDown && v.Handover != nil {
		h := *v.Handover
		h.End, h.EndAt, h.Internal.Padding = e.Phase.LSN, now, e.Phase.Padding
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
			const prefix = "bootstrap: " // the adapter's error may have it already
			v.Problem = prefix + strings.TrimPrefix(e.Fault.Text, prefix)
		}
		v.Initialize.Founded = e.Fault == nil
	case postgres.TaskOpen:
		v.Local.Closed, v.Local.Obs.Closed = false, false
		if e.Fault != nil {
			v.Local.Disturbed = now // it may be open anyway: the next observation shows it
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
	case postgres.TaskFindMember:
		if m := e.Outcome.Member; m != nil {
			v.Internal.Outside = OutsideMember{Server: *m, At: now}
		}
	case postgres.TaskRecover:
		foldRecovered(now, v, e)
	case postgres.TaskArchive:
		foldArchived(v, t, e)
	case postgres.TaskRewind:
		foldRewound(now, v, e)
	case postgres.TaskClone:
		foldCloned(now, v, t, e)
	case postgres.TaskSwitch:
		if e.Fault == nil {
			foldSwitched(v)
		}
	case postgres.TaskUpgrade:
		if e.Fault == nil && t.Task.Upgrade.Step == postgres.UpgradeSwitch {
			foldSwitched(v)
		}
	case postgres.TaskWipe:
		foldWiped(v, t, e)
	}
}

func foldCloned(now time.Time, v *View, t *TaskView, e TaskDone) {
	l := &v.Local
	if e.Fault == nil {
		forgetFormerData(v)
		l.Cloned = true
		return
	}
	if t.Task.Upstream != nil {
		v.updatePeer(t.Task.Upstream.Name, func(p *PeerView) { p.CloneFailed = now })
	}
	l.WasPrimary, l.Cloned, l.Astray, v.Rejoin.Gone = false, false, "", 0
	if t.Cancelled == "" {
		l.CloneFailures++
		l.Internal.ClonePause = nextClonePause(v, now.Sub(t.Since))
	}
}

// A clone that fails late has loaded its source or the backup's storage for nothing. One that fails
// at once costs little, and its cause is often gone soon.
const (
	longestClonePause   = time.Hour
	clonePausePerSecond = 30 // of the attempt that failed
)

// nextClonePause doubles the pause, within those limits.
func nextClonePause(v *View, took time.Duration) time.Duration {
	return min(max(2*v.Local.Internal.ClonePause, v.Settings.LoopWait), clonePausePerSecond*took, longestClonePause)
}

// forgetFormerData is the one reset after a clone, rewind, restore, upgrade or rollback has
// replaced the data directory. It keeps the evidence that data were replaced (safety 19.1), gaps in
// the archive, and the count of rewinds. TestResetOfReplacedData says whom each field belongs to.
func forgetFormerData(v *View) {
	l, r := &v.Local, &v.Rejoin
	l.WasPrimary, l.Demoted, l.Unswept, l.Archived, l.Astray = false, false, false, false, ""
	l.Crashed, l.Halted, l.Before, l.BeforeSent = time.Time{}, time.Time{}, postgres.Position{}, time.Time{}
	l.Upstream, l.UpstreamSet = nil, false
	l.Cloned, l.CloneFailures, l.Internal.ClonePause = false, 0, 0
	l.Relapses, l.Internal.ConsumersAhead, l.Internal.HeldEnd = 0, false, postgres.Position{}
	forgetFailedStarts(v)
	r.Lineage, r.LocalAt, r.Timeline, r.Gone = nil, time.Time{}, 0, 0
	r.Recovered, r.Restarts = false, 0
}

// foldSwitched follows a restore, an upgrade or a rollback, which replace the whole cluster's data.
func foldSwitched(v *View) {
	forgetFormerData(v)
	v.Rejoin = Rejoin{Leader: v.Rejoin.Leader, Since: v.Rejoin.Since} // no attempt was made with these data
	v.Internal.MissedWAL = MissedWAL{IsChecked: true}
	// That release was not meant for another member. A flight record would derive it from Cause.
	v.Lease.Cause, v.Lease.Internal.Released = "", false
	v.Configured.Version++ // the settings are written to the new directory
}

func foldWiped(v *View, t *TaskView, e TaskDone) {
	if f := t.Internal.Forgotten; f != nil && e.Fault != nil && t.Phase == postgres.PhaseChecking {
		v.Internal.Data, v.Local.ArchiveProblem, v.LastTask.Internal.KeptData = f.Data, f.ArchiveProblem, true
		return
	}
	v.Rejoin.Restarts = 0
	if e.Fault == nil {
		forgetFailedStarts(v)
	}
	v.Rejoin.Rewinds, v.Rejoin.Problem, v.Initialize.Founded, v.Initialize.Opened = 0, "", false, false
}

// forgetFailedStarts follows each sign that the data can start, and each task that has replaced or
// repaired them, because some failures end the attempts to start.
func forgetFailedStarts(v *View) {
	v.Local.StartFailures = 0
	setStartProblem(&v.Local, "")
}

// setStartProblem records why the last start has failed; "" means that it has not.
func setStartProblem(l *LocalView, problem string) {
	l.StartProblem, l.Internal.StartFault = problem, startFaultOf(problem)
	if l.Internal.Refusals++; l.Internal.StartFault != StartRefusesHistory {
		l.Internal.Refusals = 0
	}
}

func foldStarted(now time.Time, v *View, t *TaskView, e TaskDone) {
	if t.Task.Kind == postgres.TaskStart {
		v.Local.Closed = false
		v.Local.Upstream, v.Local.UpstreamSet = t.Task.Upstream, e.Fault == nil
	}
	if e.Fault == nil {
		v.Local.Cloned = false
		if v.Local.Internal.Refusals > 0 { // it may run for long before it answers a query
			forgetFailedStarts(v)
		}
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
	if t.Cancelled == "" || t.Internal.Overdue {
		v.Local.StartFailures++
	} else {
		v.Local.Cloned = false // the leader may have changed since the clone: go by pg_control
		if WasPromotedSinceComparison(v) {
			v.Rejoin.Lineage = nil
		}
	}
	v.Local.StartFailed, v.Local.Internal.StartTook = now, now.Sub(t.Since)
	setStartProblem(&v.Local, e.Fault.Text)
	if t.Internal.Overdue { // candidates read this, and do not grant that time again
		setStartProblem(&v.Local, "the start took longer than "+StartTooSlow)
		v.Local.Internal.StartFault = StartOverdue
	}
}

// foldStopped marks the server as down only if the task succeeded. An observation follows in any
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
	if t.Why == WhyOutside && e.Outcome.Clean { // pg_ctl restart may be about to start it
		foldUnexpectedExit(now, v, true)
	}
	if t.Why == WhyOutside && !e.Outcome.Clean {
		foldInheritedRequest(v)
	}
	if h := v.Handover; h != nil && h.End == 0 && e.Outcome.Clean {
		n := *h
		n.End, n.EndAt, n.Internal.Padding = e.Outcome.End, now, e.Outcome.Padding
		if n.Timeline == 0 && o.Control != nil && o.Control.State == postgres.ControlShutDown {
			n.setTimeline(o, o.Control.Timeline) // it was down before the task
		}
		v.Handover = &n
	}
	if h, crash := v.Handover, e.Outcome.Crash; h != nil && crash != nil && handsOverCrashed(v, t) {
		n := *h
		n.End, n.EndAt = crash.End.LSN, now
		n.setTimeline(o, crash.End.Timeline)
		v.Handover = &n
	}
}

// handsOverCrashed reports whether a hand-over goes on without a shutdown checkpoint: the server
// had crashed before, or has no room for one, and so none for its clients' writes either.
func handsOverCrashed(v *View, t *TaskView) bool {
	problem := v.DisablingProblem()
	return t.Why == WhySwitchover && (t.Task.Leftovers || problem != nil && problem.Kind == postgres.DiskFull)
}

// foldInheritedRequest fails the switchover for which an earlier run of this agent has begun a stop
// that has stalled, as that run would have. Another attempt would stop the clients for as long.
func foldInheritedRequest(v *View) {
	f := v.Store.Cluster.Failover
	if v.HoldsKey() && v.RequestDue(v.Lease.Since, f) && !v.RequestSeen.After(v.Lease.Since) &&
		f.Candidate != v.Self.Name {
		v.FailedRequest, v.FailedWhy = f.Version, "the server did not shut down cleanly"
	}
}

func foldLineage(now time.Time, v *View, asked postgres.LSN, e TaskDone) {
	if why := v.whyNotLeadersServer(e.Outcome.Lineage); why != "" {
		e.Outcome.Lineage, e.Fault = nil, &Fault{Kind: FaultOther, Text: why}
		v.Store.Stale, v.Store.Urgent = true, true // the leader may have published it since
	}
	r := &v.Rejoin
	own, _, _ := postgres.StandingOf(v.Local.Obs)
	r.At, r.LocalAt, r.Timeline = now, v.Local.Sent, own.Position.Timeline
	if r.Lineage = e.Outcome.Lineage; r.Lineage != nil && r.Lineage.InRecovery && v.Settings.StandbyCluster &&
		!isPastTimelineSwitch(v, r.Lineage) {
		l := *r.Lineage // it follows the same WAL as we do, and may be behind us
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
	foldDiverged(v)
	if r.Lineage != nil && !r.Lineage.InRecovery {
		r.Tries, r.First = 0, time.Time{}
		return
	}
	r.Tries++
	if r.First.IsZero() {
		r.First = now
	}
}

// foldRecovered counts a crash recovery that lacked a volume as a failed start, and not as the one
// attempt. A start as a standby is no substitute: it fails if a checkpoint lies beyond the fork.
func foldRecovered(now time.Time, v *View, e TaskDone) {
	if e.Fault == nil || v.Ailment(postgres.VolumeMissing) == nil {
		v.Rejoin.Recovered = true
		return
	}
	l := &v.Local
	l.StartFailures++
	l.StartFailed, l.StartProblem, l.Internal.StartFault, l.Internal.Refusals = now, e.Fault.Text, "", 0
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
	forgetFormerData(v)
}

// foldDiverged remembers that our WAL has diverged from a leader's, until the server streams again.
// The leader may not respond the next time, or another member may lead.
func foldDiverged(v *View) {
	switch d := v.LineageVerdict(); d.Divergence {
	case postgres.DivergenceRewind, postgres.DivergenceClone, postgres.DivergenceUnrelated:
		v.Local.Astray = d.Reason
	case postgres.DivergenceNone:
		v.Local.Astray = ""
	}
}

// foldArchived records how archiving ended. If it was cancelled because this node was needed, it is
// tried again.
func foldArchived(v *View, t *TaskView, e TaskDone) {
	v.Local.Archived = e.Fault == nil || t.Cancelled == "" || t.Internal.Overdue
	if v.Local.Archived && e.Fault != nil {
		v.Local.ArchiveProblem = e.Fault.Text
	}
}
