package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// WhyNotReplaceable says why this agent should not vanish now, for a successor that needs the time
// away to take over. It is empty if the cluster would not notice. To vanish is safe at any moment,
// as a killed agent is (safety 5.11); these conditions prevent a failover and lost work.
func WhyNotReplaceable(now time.Time, v *state.View, away time.Duration) string {
	for _, why := range []string{
		whyStoreUnfit(v), workInProgress(now, v), whyRoleUnsettled(v),
		whyTimeIsShort(now, v, away+v.Session.Pace.Takes), whyWatchdogForbids(now, v), requestInProgress(v),
	} {
		if why != "" {
			return why
		}
	}
	return ""
}

// whyStoreUnfit says why a successor could not take our keys over.
func whyStoreUnfit(v *state.View) string {
	switch {
	case v.Store.Problem != "":
		return "the DCS does not answer: " + v.Store.Problem
	case v.StoreChanged():
		return v.Changed.Why
	case !v.Store.Known || v.Session.ID == "" || !v.Session.Failed.IsZero():
		return "the agent has no session in the DCS"
	case v.Leads() && (!v.HoldsKey() || v.Lease.Auth.ByFailsafe || v.IsKeyUnconfirmed()):
		return "the DCS has not confirmed the leader key"
	}
	return ""
}

// workInProgress names work that a successor would not know of.
func workInProgress(now time.Time, v *state.View) string {
	request := v.Store.Cluster.Failover
	switch {
	case !v.Shutdown.IsZero():
		return "the agent is shutting down"
	case v.Task != nil:
		return fmt.Sprintf("the task %s is running on the server", v.Task.Task.Kind)
	case v.Order != nil:
		return fmt.Sprintf("the operation %s is in progress", v.Order.What)
	case v.Scheduled != nil:
		return "a restart is scheduled, and would be forgotten (hint: tanistctl flush " + v.Self.Scope + " restart)"
	case v.Handover != nil,
		request != nil && request.Version != v.FailedRequest &&
			(request.ScheduledAt == nil || request.ScheduledAt.Before(now.Add(v.Settings.TTL))):
		return "a switchover is in progress, or about to begin"
	case v.Initialize.Mine != nil:
		return "the cluster is being bootstrapped"
	case v.Configured.Done != v.Configured.Version, v.HoldsKey() && v.SyncPhase().IsApplying():
		return "changed settings are not applied to the server yet"
	}
	return ""
}

// whyRoleUnsettled says why the server has no steady role that a successor could take over.
func whyRoleUnsettled(v *state.View) string {
	switch {
	case !v.Local.Known || observedBeforeTask(v):
		return "the state of the server is not known yet"
	case v.IsPaused() || MemberPaused(v):
		return "" // the server is the operator's
	case !v.IsRunning():
		return "the server is down (hint: restart the agent)"
	case v.Local.Obs.SQL == nil || v.IsClosedToClients():
		return "the server does not accept connections"
	case !v.Leads() && (v.MayWrite() || v.OtherLeader() == nil || v.OtherLeader().Name == v.Self.Name):
		return "the cluster has no leader"
	case v.Leads() && v.IsPrimary() == v.Settings.StandbyCluster:
		return "the server is about to change its role"
	case v.MayWrite() && !v.IsGuarded():
		return "the guard is not armed"
	}
	return ""
}

// whyTimeIsShort says why our keys or the server might not last until a successor has taken over.
// A leader also waits for a recent renewal, which leaves the most time for the unexpected.
func whyTimeIsShort(now time.Time, v *state.View, away time.Duration) string {
	what, end, need := "session", v.Session.Kept.Add(v.Session.TTL), away
	if v.HoldsKey() {
		what, end = "leader lease", v.Budget().Rule
		need = max(away, end.Sub(v.Lease.Auth.Sent)*2/3)
		if v.Self.Fenced && v.Fence.Armed {
			end = earliest(end, v.Fence.Order.Fast)
		}
	}
	if left := end.Sub(now); left < need {
		return fmt.Sprintf("too little of the %s is left: %.1f s, and the new agent may need %.1f s "+
			"(hint: raise ttl for the time of the upgrade)", what, max(left, 0).Seconds(), need.Seconds())
	}
	return ""
}

// whyWatchdogForbids says why the watchdog's device may not be closed now. A successor before
// 0.7.0 opens it again only for a primary. The kernel restarts the countdown at the close, so that
// must still end before our authority does (safety section 6).
func whyWatchdogForbids(now time.Time, v *state.View) string {
	w := &v.Watchdog
	switch {
	case !w.State.Running:
		return ""
	case !v.HoldsKey() || !v.MayWrite() || v.IsPaused() || !v.IsWatchdogArmed():
		return "the watchdog is running, and the new agent would not keep it alive (hint: if the device cannot be " +
			"stopped, replace this agent while it is the leader)"
	case watchdogOutlivesAuthority(now.Add(watchdogRetryInterval), v, watchdogOrder(now, v)):
		return "the last renewal of the leader key is too old for the watchdog's timeout"
	}
	return ""
}

// requestInProgress names a short request that should end first.
func requestInProgress(v *state.View) string {
	for lane, f := range v.Lanes {
		if f.ID != 0 && state.Lane(lane) != state.LaneObserve {
			return describeBusyLane(v, state.Lane(lane))
		}
	}
	return ""
}
