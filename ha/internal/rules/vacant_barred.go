package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// barringRules keep a node that is not eligible for promotion out of the election.
var barringRules = []Rule{
	{"vacant.not-allowed", unlessPaused, vacantNotAllowed},
	{"vacant.unfit", unlessPaused, reportsFailure(vacantUnfit)},
	{"vacant.forbidden", unlessPaused, reportsFailure(vacantForbidden)},
	{"vacant.reload-ignored", unlessPaused, reportsFailure(vacantReloadIgnored)},
	{"vacant.fence-refused", unlessPaused, reportsFailure(vacantFenceRefused)},
	{"vacant.watchdog", unlessPaused, vacantWatchdog},
}

// vacantNotAllowed keeps a node out of the election if its own configuration makes it ineligible
// for promotion.
func vacantNotAllowed(now time.Time, v *state.View) Verdict {
	f := takeover.Facts{Never: v.Settings.Tags.NoFailover} // the watchdog has a rule of its own
	if why := f.Barred(); why != "" {
		return wait("%s: this node %s", report.NotAllowedLine, why)
	}
	return pass("this node is eligible for promotion")
}

// vacantUnfit keeps a node out of the election if its disk accepts no writes: the promotion would
// fail, or the server would crash soon afterwards. The node tries anyway if no other member has
// taken over after W, or if an operator names it as the candidate.
func vacantUnfit(now time.Time, v *state.View) Verdict {
	why, end := diskProblem(v), diskProblemWaitEnd(now, v).Add(maxReplyAge) // healthy members go first
	switch {
	case why == "":
		return pass("the disks accept writes")
	case !v.Before(now, end):
		return pass(why + ", but nobody else has taken over")
	}
	return waitAndObserve(now, v, time.Second, "this node stays out of the election: "+why).until(end)
}

// vacantForbidden leaves the leader key to others for a ttl after the user's pre_promote has
// refused the promotion of this node. The other members are told not to wait for it.
func vacantForbidden(now time.Time, v *state.View) Verdict {
	end := prePromoteBackoffEnd(now, v)
	if end.IsZero() {
		return pass("pre_promote has not refused")
	}
	return wait("leaving the leader key to other members: %s", v.LastResult(postgres.TaskPromote).Fault).until(end)
}

// vacantReloadIgnored leaves the leader key to others for a ttl after this node could not be
// promoted because its server did not read synchronous_standby_names.
func vacantReloadIgnored(now time.Time, v *state.View) Verdict {
	end := reloadBackoffEnd(now, v)
	if end.IsZero() {
		return pass("no promotion has timed out waiting for a reload")
	}
	return wait("leaving the leader key to other members: the server does not reload its configuration").until(end)
}

// vacantFenceRefused lets other members go first for one loop_wait if this node has just failed to
// arm its fence.
func vacantFenceRefused(now time.Time, v *state.View) Verdict {
	end := fenceBackoffEnd(now, v)
	if end.IsZero() {
		return pass("there was no recent failure to arm the fence")
	}
	return wait("the fence could not be armed: %s; leaving the leader key to other members", v.Fence.Problem).until(end)
}

// vacantWatchdog excludes a node from the election if it requires a watchdog and cannot arm it. The
// node reports that in GET /patroni, so that the other members do not wait for it.
func vacantWatchdog(now time.Time, v *state.View) Verdict {
	if LacksRequiredWatchdog(now, v) {
		return wait("this node stays out of the election: it %s",
			WhySelfBarred(now, v)).asFailureIf(armingWatchdogFailed(v))
	}
	return pass("the watchdog can be armed, or is not required")
}
