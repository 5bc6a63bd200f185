package ha

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/postgres"
)

// Status is the last published snapshot. It is never nil and never changes.
func (n *Node) Status() *Status { return n.status.Load() }

// Now is the node's clock. It is never before the node's last event.
func (n *Node) Now() time.Time { return n.clock.now(n.cfg.Clock.Now()) }

// Explain says why the node does what it does.
func (n *Node) Explain() Explanation { return *n.explain.Load() }

// Wait returns the first published status for which ok is true. If the node has stopped, it returns
// the last status, with ErrStopped unless ok accepts it. When ctx ends, it returns the current
// status and the context's cause.
func (n *Node) Wait(ctx context.Context, ok func(*Status) bool) (*Status, error) {
	for {
		changed := *n.changed.Load()
		if s := n.Status(); ok(s) {
			return s, nil
		}
		select {
		case <-changed:
		case <-n.ended:
			if s := n.Status(); !ok(s) {
				return s, ErrStopped
			}
		case <-ctx.Done():
			return n.Status(), context.Cause(ctx)
		}
	}
}

// publish makes the view visible, and notifies the hooks of changes.
func (n *Node) publish(now, next time.Time) {
	v := &n.machine.view
	s := statusAt(v, now, next, n.machine)
	if f, ok := wrapper.As[firingCounter](n.cfg.Fence); ok {
		s.FenceFired += f.FiredEarlier()
	}
	n.absent.update(&v.Store, v.Self.Name)
	n.rememberMembers(v)
	s.Findings = n.updateFindings(now)
	s.Notices = append(report.Sentences(s.Findings), harmlessNotices(&v.Settings)...)
	s.Notices = append(s.Notices, n.wrapperNotices...)
	n.status.Store(s)
	n.roles.add(s)
	why := explanation(now, v, n.machine, s)
	why.Absent = n.absent.list(&v.Local)
	n.explain.Store(why)
	c := make(chan struct{})
	close(*n.changed.Swap(&c))
	if n.cfg.Hooks == nil {
		return
	}
	var notes []Notification
	notes, n.callbacks = n.callbacks.next(v)
	for _, note := range notes {
		n.cfg.Hooks.Notify(note)
	}
}

type memberRecorder interface {
	RememberMembers(present []postgres.Upstream, removed []string)
}

// rememberMembers passes on the members of each read that shows the cluster of our data.
func (n *Node) rememberMembers(v *state.View) {
	p, ok := wrapper.As[memberRecorder](n.cfg.Postgres)
	if ok && !v.Store.At.Equal(n.membersAt) && v.SystemID() != "" && v.SystemID() == v.LocalSystemID() {
		n.membersAt = v.Store.At
		var removed []string
		for _, d := range v.Store.Cluster.Left {
			if d.Removed {
				removed = append(removed, d.Name)
			}
		}
		p.RememberMembers(v.MemberServers(), removed)
	}
}

// statusAt builds the public snapshot of the view.
func statusAt(v *state.View, now, next time.Time, m *Machine) *Status {
	unfit := rules.Unfitness(now, v)
	s := &Status{
		Name:         v.Self.Name,
		Scope:        v.Self.Scope,
		StartID:      v.Self.StartID,
		At:           now,
		State:        rules.PolledState(v),
		Role:         rules.Role(v),
		Observed:     v.Local.Obs,
		ObservedAt:   v.Local.Sent,
		Cluster:      v.Store.Cluster,
		ClusterAt:    v.Store.At,
		StoreSeen:    v.Store.Answered,
		StoreProblem: v.Store.Problem,
		Accepting:    rules.IsAcceptingWrites(v),
		Settings:     v.Settings,
		Unapplied:    whyUnapplied(v),
		Fence:        describeFence(v),
		Watchdog:     report.DescribeWatchdog(now, v),
		NoWatchdog:   unfit.StandsAside(),
		Unfit:        unfit,
		Reason:       m.last.Reason,
		Awaits:       v.AwaitedMember(now),
		Ails:         report.HealthProblems(v),
		EarlyCommits: report.EarlyCommitters(v),
		NextLoop:     next,
		ShuttingDown: !v.Shutdown.IsZero(),
		Named:        v.NameChecked(),
		Member:       rules.Member(v),
	}
	if v.Leads() {
		s.Authority = v.Lease.Auth
	}
	if rules.LeadsInMaintenance(v) {
		s.Authority = Authority{Sent: now, TTL: v.Settings.TTL, ByPause: true}
	}
	if !s.Leads(now) {
		s.GaveUp, s.GaveUpKind = v.GaveUp, v.Internal.GaveUpKind
	}
	s.Unpublished = !rules.IsPublished(v, &s.Member)
	s.NoSession = v.Session.ID == "" && !v.Session.Failed.IsZero()
	s.FenceDown = !v.Fence.Unguarded.IsZero() || missesFence(v) || hasFenceFailed(v)
	s.WatchdogProblem = v.WatchdogProblem(now)
	s.CommitsBlockedSince = v.CommitsBlocked
	s.Replaced, s.Unswept = v.Internal.Data.Withheld, v.Local.Unswept
	s.FailsafeUntil, s.Delayed = rules.FailsafeUntil(v), rules.HasApplyDelay(v)
	if l := v.LastResult(postgres.TaskClone); l != nil && l.Fault != nil {
		s.CloneFailures, s.CloneProblem = v.Local.CloneFailures, l.Fault.Text
	}
	if v.Task != nil {
		s.Task, s.Progress = string(v.Task.Task.Kind), v.Task.Text
		s.Draining = !v.Task.DrainAt.IsZero()
	}
	s.Busy, s.ScheduledRestart = actionsInProgress(v), v.Scheduled
	s.RuleCounts = maps.Clone(m.counts)
	s.FenceFired, s.Demotions, s.Overruns = v.Fence.Fired, v.Demotions, m.overruns
	return s
}

// actionsInProgress lists the names of the running actions.
func actionsInProgress(v *state.View) []string {
	var names []string
	for _, f := range v.Lanes {
		if f.ID != 0 {
			names = append(names, f.Name)
		}
	}
	if v.Internal.Checkpoint.ID != 0 {
		names = append(names, v.Internal.Checkpoint.Action.Name())
	}
	lanes := len(names)
	for name, p := range v.Peers {
		if p.Asking != 0 {
			names = append(names, PollPeer{Member: dcs.Member{Name: name}}.Name())
		}
	}
	slices.Sort(names[lanes:])
	return names
}

// whyUnapplied says why the server has not got the settings that the node has read last.
func whyUnapplied(v *state.View) string {
	switch c := &v.Configured; {
	case v.ConfigRefused != "":
		return "it cannot use the dynamic configuration: " + v.ConfigRefused
	case v.Internal.OlderConfig.Settings != nil:
		return "the dynamic configuration in the DCS is older than its own"
	case c.Done == c.Version:
		return ""
	case c.Problem != "":
		return "it cannot apply its settings: " + c.Problem
	}
	return "it is applying its settings"
}

// missesFence reports whether the loss of the fence still matters. A standby needs none, and arms a
// new one before its promotion.
func missesFence(v *state.View) bool { return v.Fence.Lost != "" && (v.MayWrite() || v.HoldsKey()) }

// hasFenceFailed reports whether the last order failed for a reason that the next one may meet too.
// A standby gives no orders, so its last failure stays in the view. A guard that was slow says
// nothing about its next promotion, unless it has answered none of the attempts.
func hasFenceFailed(v *state.View) bool {
	f := &v.Fence
	hasFired := f.Fired > 0 && f.Lost != ""
	wasSlow := v.Internal.FenceFault == state.FaultUnknown && f.Failures < state.MaxFenceAttempts &&
		!v.MayWrite() && !v.HoldsKey()
	return !f.Armed && f.Problem != "" && !hasFired && !wasSlow && v.Internal.FenceFault != state.FaultOutdated
}

func describeFence(v *state.View) string {
	switch {
	case !v.Fence.Unguarded.IsZero():
		return v.Self.Fence + ": the server has had no guard since " + v.Fence.Unguarded.Format(time.RFC3339Nano)
	case missesFence(v):
		return "lost: " + v.Fence.Lost
	case hasFenceFailed(v):
		return v.Self.Fence + ": the last order failed: " + v.Fence.Problem
	case v.Fence.Armed && v.Self.Fence != (Unfenced{}).Describe():
		return v.Self.Fence + ", armed until " + v.Fence.Order.Kill.Format(time.RFC3339Nano)
	}
	return v.Self.Fence
}

func explanation(now time.Time, v *state.View, m *Machine, s *Status) *Explanation {
	e := &Explanation{
		Name:     v.Self.Name,
		At:       now,
		Role:     s.Role,
		Rule:     m.last.Reason.Rule,
		Sentence: m.last.Reason.Text,
		Passed:   m.Decision().Trace,
		Duty:     rules.ShownDuty(v).String(),
		Barred:   rules.WhySelfBarred(now, v),
		Fence:    s.Fence,
		Watchdog: s.Watchdog,
		Notices:  s.Notices,
		Findings: s.Findings,
		Events:   m.history,
	}
	if !m.last.Until.IsZero() {
		e.Until = &m.last.Until
	}
	return e
}

var _ Asker = (*Node)(nil)
