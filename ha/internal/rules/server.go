package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// isObservationCurrent reports whether the server was observed after the last event that affected
// it.
func isObservationCurrent(v *state.View) bool { return !v.Local.Sent.Before(v.Local.Disturbed) }

// whyNoSQL says why a running server returns no SQL results.
func whyNoSQL(v *state.View) string {
	switch o := &v.Local.Obs; {
	case o.Refused:
		return "the server rejects the agent's connections: " + o.SQLError
	case o.Unopened != nil:
		return "the server accepts no connections until a transaction has ended on the primary"
	case o.Accepting == postgres.AcceptingStarting:
		return "the server is starting up or shutting down: " + o.SQLError
	default:
		return "the server does not answer: " + o.SQLError
	}
}

// diskProblem returns the disk problem that would prevent a promotion, or "" if there is none.
func diskProblem(v *state.View) string {
	for _, a := range v.Local.Obs.Ails {
		if a.Kind.Disk() {
			return a.Cause
		}
	}
	return ""
}

// actionableHealthProblem returns the disabling problem, or nil. In maintenance mode there is none.
func actionableHealthProblem(v *state.View) *postgres.Ailment {
	if !v.Pause.Since.IsZero() || v.Local.Incapable.IsZero() {
		return nil
	}
	return v.DisablingProblem()
}

// IsAcceptingWrites reports whether ordinary clients are known to be able to write (safety section
// 12).
func IsAcceptingWrites(v *state.View) bool {
	if t := v.Task; t != nil {
		stopping := t.Task.Kind == postgres.TaskStop && !servesUntilSignal(t)
		if stopping || t.Task.Kind == postgres.TaskPromote {
			return false
		}
	}
	return v.IsPrimary() && !v.IsClosedToClients() && !v.Local.Obs.Held &&
		isObservationCurrent(v) && v.Local.Obs.Accepting == postgres.AcceptingYes
}

// adoptionDeadline is when a server that was found writable at the agent's start must have
// authority or stop.
func adoptionDeadline(v *state.View) time.Time {
	return state.NewBudget(state.Authority{Sent: v.Self.Started, TTL: v.Settings.TTL}, v.Settings.LoopWait).Rule
}

// observedBeforeTask reports whether the last observation is older than the end of the last task,
// which may have changed the server.
func observedBeforeTask(v *state.View) bool {
	return v.LastTask != nil && v.Local.Sent.Before(v.LastTask.At)
}

// knowsRevision1 is false for a port Postgres that was written for 0.3.0 or earlier.
func knowsRevision1(v *state.View) bool { return v.Local.Obs.Revision >= postgres.Revision1 }

// Duty says which role and upstream our server should have.
func Duty(v *state.View) state.Duty {
	switch leader := v.LeaderName(); {
	case !v.Store.Known && leader == "":
		return state.Duty{Why: "the DCS was not read yet"}
	case MemberPaused(v) && !v.IsRunning():
		return state.Duty{Why: "this member is paused"}
	case v.FollowsArchiveOnly():
		return state.Duty{Role: dcs.RoleStandbyLeader, Why: "a standby cluster without a host reads its archive"}
	case v.IsStandbyLeader():
		return state.Duty{
			Role:     dcs.RoleStandbyLeader,
			Upstream: v.RemotePrimary(),
			Why:      "the leader key of a standby cluster is ours",
		}
	case v.Leads() || v.Lease.State == state.LeaseDoubt:
		return state.Duty{Role: dcs.RolePrimary, Why: "the leader key is ours"}
	case leader == "":
		return state.Duty{Role: dcs.RoleReplica, Why: "there is no leader"}
	case v.LineageVerdict().Divergence != postgres.DivergenceNone:
		// It may run, for readers and elections, but must not stream until its WAL was compared.
		return state.Duty{Role: dcs.RoleReplica, Why: v.LineageVerdict().Reason}
	case v.Upstream() == nil:
		return state.Duty{Role: dcs.RoleReplica, Why: "the leader " + leader + " publishes no address"}
	default:
		return state.Duty{Role: dcs.RoleReplica, Upstream: v.Upstream(), Why: leader + " is the leader"}
	}
}

// ShownDuty is Duty for people. A standby that already has the right upstream is not compared with
// the leader while it streams, and that does not take its upstream away.
func ShownDuty(v *state.View) state.Duty {
	d, follows := Duty(v), v.OtherLeader() != nil || v.AcceptedLeader() != nil
	isSettled := v.IsStandby() && follows && v.Upstream() != nil && !v.NeedsNewUpstream()
	if isSettled && d.Role == dcs.RoleReplica && v.LineageVerdict().Divergence == postgres.DivergenceUnknown {
		d.Upstream, d.Why = v.Upstream(), v.LeaderName()+" is the leader"
	}
	return d
}

// observeBackoff is the interval between observations of a server that does not respond. It begins
// at half a second and grows. Recovery may take hours, or the agent may be locked out until an
// operator acts, and each attempt adds a line to the server's log.
func observeBackoff(v *state.View) time.Duration {
	interval := 5 * state.RetryInterval
	if !v.Local.Silent.IsZero() {
		interval = min(max(interval, v.Local.Sent.Sub(v.Local.Silent)/4), v.Settings.LoopWait)
	}
	return interval
}

// waitAndObserve waits, and observes the server once per interval. An observation in progress does
// not change the text.
func waitAndObserve(now time.Time, v *state.View, interval time.Duration, why string) Verdict {
	if v.Before(now, v.Local.Sent.Add(interval)) || !v.IsLaneFree(state.LaneObserve) {
		return wait("%s", why)
	}
	return act(why, state.Observe{})
}

// PausedTag is the tag that a member of [Settings].PausedMembers publishes, with the value true,
// while its agent does no work on the server.
const PausedTag = "tanist_maintenance"

// MemberPaused reports whether the pause of this member is in force. It is not while the member may
// lead or take writes, so the rules that keep one primary always apply. An operator's order is
// carried out as at any other time.
func MemberPaused(v *state.View) bool {
	return slices.Contains(v.Settings.PausedMembers, v.Self.Name) && v.Order == nil &&
		!v.Leads() && v.Lease.State != state.LeaseDoubt && !v.MayWrite()
}

// servesUntilSignal reports whether a task is a planned stop that has not signalled the server yet.
// Clients work during its first steps, such as before_stop.
func servesUntilSignal(t *state.TaskView) bool {
	isPlanned := t.Why == state.WhySwitchover || t.Why == state.WhyRestart || t.Why == state.WhyStandby ||
		t.Why == state.WhyUpgrade
	return t.Task.Kind == postgres.TaskStop && t.Phase == "" && (isPlanned || t.Task.Drain)
}

// awaitPollInterval is the interval between observations of our position while a peer awaits it. A
// hand-over takes one or two.
const awaitPollInterval = 5 * time.Millisecond

// primaryStartTimeout is how long a primary may take to start while others could lead. With
// primary_start_timeout 0, no other member could lead when the start began, so it gets a minute.
func primaryStartTimeout(v *state.View) time.Duration {
	if hasOrder(v, state.OrderRestart) && v.Order.Timeout > 0 {
		return v.Order.Timeout
	}
	if v.Settings.PrimaryStartTimeout == 0 {
		return time.Minute
	}
	return v.Settings.PrimaryStartTimeout
}
