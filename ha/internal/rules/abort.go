package rules

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// abortRules abort a major upgrade that the leader has not yet committed in the DCS (safety 22.2).
// They only record the reason, and the other members then read it from this member's key. Two later
// rules do the rest: upgrade.working cancels the running work, and upgrade.revert returns to the
// old version.
var abortRules = []Rule{
	{"abort.member", evenPaused, abortMember},
	{"abort.request", evenPaused, abortRequest},
	{"abort.unchecked", evenPaused, abortUnchecked},
	{"abort.task", evenPaused, abortTask},
	{"abort.operator", evenPaused, abortOperator},
	{"abort.server", evenPaused, abortServer},
	{"abort.dcs", evenPaused, abortDCS},
	{"abort.timeout", evenPaused, abortTimeout},
	{"abort.standby", evenPaused, abortStandby},
}

func abortApplies(_ time.Time, v *state.View) (bool, string) {
	u := &v.Internal.Upgrade
	return u.ID != "" && u.Problem == "", "this member takes no part in a major upgrade"
}

func abort(format string, args ...any) Verdict {
	why := fmt.Sprintf(format, args...)
	return act("giving up the major upgrade: "+why, state.AbortUpgrade{Why: why}).asFailure()
}

// abortMember gives up when any member reports in its member key that it has given up.
func abortMember(_ time.Time, v *state.View) Verdict {
	members := v.Store.Cluster.Members
	for i := range members {
		if p := &members[i].Data.TanistUpgrade; p.ID == v.Internal.Upgrade.ID && p.Problem != "" {
			return abort("%s", p.Problem)
		}
	}
	return pass("no member has given up the upgrade")
}

// abortRequest gives up when the request for the upgrade is withdrawn or no longer valid, or when a
// change of leader is requested.
func abortRequest(_ time.Time, v *state.View) Verdict {
	switch c, r := &v.Store.Cluster, v.ActiveUpgrade(); {
	case r == nil:
		return abort("its request was withdrawn")
	case c.Leader == nil || c.Leader.Meta.Created != r.Leader || c.Leader.Meta.Session != r.Session:
		return abort("%s has lost the leader key, or its agent was restarted", r.Upgrade.Member)
	case c.PendingUpgrade() == nil:
		return abort("the dynamic configuration was changed, or a restore was requested")
	case c.Failover != nil:
		return abort("a switchover or failover was requested")
	}
	return pass("the request stands")
}

// abortUnchecked gives up if this run of the agent has not seen the request from its beginning, or
// if the leader has not passed the checks.
func abortUnchecked(_ time.Time, v *state.View) Verdict {
	u, s := &v.Internal.Upgrade, v.Local.Obs.Upgrade
	switch isChecked := s != nil && s.ID == u.ID; {
	case u.IsLate:
		return abort("the agent of %s was restarted, or has not checked this upgrade", v.Self.Name)
	case leadsUpgrade(v) != nil && !u.HasCheckpoint && v.HasData() && !v.Local.Sent.Before(u.Since) && !isChecked:
		return abort("%s has not checked this upgrade", v.Self.Name)
	}
	return pass("this agent has checked the upgrade")
}

// abortTask gives up when stopping the server, running pg_upgrade, or building a standby's new data
// directory has failed.
func abortTask(_ time.Time, v *state.View) Verdict {
	for _, kind := range []postgres.TaskKind{postgres.TaskStop, postgres.TaskUpgrade} {
		if l := v.LastResult(kind); l != nil && l.Fault != nil && l.At.After(v.Internal.Upgrade.Since) {
			return abort("%s: %s", v.Self.Name, l.Fault.Text)
		}
	}
	return pass("no step has failed")
}

// abortOperator gives up when the agent shuts down, or is still carrying out a restart or a
// reinitialization.
func abortOperator(_ time.Time, v *state.View) Verdict {
	switch {
	case !v.Shutdown.IsZero():
		return abort("the agent of %s was stopped", v.Self.Name)
	case v.Order != nil && !v.Internal.Upgrade.HasCheckpoint:
		return abort("%s was asked for a %s", v.Self.Name, v.Order.What)
	}
	return pass("nothing else is asked of this member")
}

// abortServer gives up when the server is down without having received the leader's shutdown
// checkpoint, has left WAL unarchived, or was started again after it had been stopped for the
// upgrade.
func abortServer(now time.Time, v *state.View) Verdict {
	u, me := &v.Internal.Upgrade, v.Self.Name
	isStopping := v.Task != nil && v.Task.Why == state.WhyUpgrade ||
		v.LastTask != nil && v.Local.Sent.Before(v.LastTask.At)
	switch {
	case leadsUpgrade(v) != nil && v.IsStoppedForUpgrade() && !u.HasCheckpoint && v.ShutDownCleanly():
		return abort("%s has not archived its last %d WAL files in time", me, v.Local.Obs.Unarchived)
	case !v.IsRunning() && !u.HasCheckpoint && !isStopping && !startSlowRead(now, v).matched:
		return abort("the server of %s is down, and was not shut down at the leader's last checkpoint", me)
	case v.IsRunning() && u.HasCheckpoint && v.ActiveUpgrade().Upgrade.Keeper != me:
		return abort("the server of %s was started outside the agent", me)
	}
	return pass("the server is in the state that the upgrade needs")
}

// awaitsCommit reports whether we are a standby whose part is done. The leader may have committed,
// so only the leader may run out of time.
func awaitsCommit(v *state.View) bool {
	return leadsUpgrade(v) == nil && v.HasBuilt(v.Internal.Upgrade.ID)
}

// abortDCS gives up when the leader cannot renew its key before the commit. A standby gives up when
// it has accepted the leader in failsafe mode, or after a ttl without the DCS if its new directory
// is not complete.
func abortDCS(now time.Time, v *state.View) Verdict {
	switch {
	case leadsUpgrade(v) != nil:
		hasLease := v.HoldsKey() && v.HasAuthority(now) && !v.Lease.Auth.ByFailsafe && !v.StoreChanged()
		if !hasLease && !v.Internal.Upgrade.MayCommit {
			return abort("%s could not renew the leader key", v.Self.Name)
		}
	case v.Store.Problem == "":
	case v.AcceptedLeader() != nil:
		return abort("the DCS is not accessible, and the leader runs in failsafe mode")
	case !awaitsCommit(v) && !v.Before(now, v.Store.FailedAt.Add(v.Settings.TTL)):
		return abort("%s cannot reach the DCS", v.Self.Name)
	}
	return pass("the DCS is no reason to give up the upgrade")
}

// abortTimeout gives up when the leader's server has been down for the request's timeout. A standby
// whose new data directory is complete leaves that decision to the leader.
func abortTimeout(now time.Time, v *state.View) Verdict {
	if end := upgradeDeadline(v); !end.IsZero() && !awaitsCommit(v) && !v.Before(now, end) {
		return abort("it has taken longer than its timeout of %v", v.ActiveUpgrade().Timeout)
	}
	return pass("the timeout has not passed")
}

// abortStandby lets the leader give up when a standby has left, or has needed more than a ttl to
// see the request or to replay the shutdown checkpoint.
func abortStandby(now time.Time, v *state.View) Verdict {
	r, u, c := leadsUpgrade(v), &v.Internal.Upgrade, &v.Store.Cluster
	if r == nil {
		return pass("another member leads the upgrade")
	}
	for _, name := range r.Members()[1:] {
		switch step := c.UpgradeProgress(u.ID, name).Step; {
		case c.Member(name) == nil:
			return abort("%s has left the cluster", name)
		case step == "" && (u.Checkpoint != 0 || !v.Before(now, u.Since.Add(v.Settings.TTL))):
			return abort("the agent of %s does not take part", name)
		case step == dcs.UpgradeReady && u.Checkpoint != 0 && !v.Before(now, u.StoppedAt.Add(v.Settings.TTL)):
			return abort("%s has not replayed the leader's shutdown checkpoint within ttl", name)
		}
	}
	return pass("all standbys take part")
}
