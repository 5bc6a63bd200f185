package rules

import (
	"bytes"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/internal/output/isotime"
	"github.com/tanist-ha/tanist/postgres"
)

// pauseRules disarm whatever would stop the server or reset the machine when the cluster enters
// maintenance mode. They also end that mode at its end time.
var pauseRules = []Rule{
	{"pause.old-fence", pauseOldFence},
	{"pause.fence", pauseFence},
	{"pause.watchdog", pauseWatchdog},
	{"pause.watchdog-hold", pauseWatchdogHold},
	{"pause.config", pauseConfig},
	{"pause.over", pauseOver},
}

// pausedRules say what a node does in maintenance mode: it keeps the leader key where its server is
// the primary, and touches no server.
var pausedRules = []Rule{
	{"paused.doubt", pausedDoubt},
	{"paused.store-away", pausedStoreAway},
	{"paused.release", pausedRelease},
	{"paused.down", pausedDown},
	{"paused.second", pausedSecond},
	{"paused.last-leader", pausedLastLeader},
	{"paused.acquire", pausedAcquire},
	{"paused.vacant", pausedVacant},
}

func pausedNow(now time.Time, v *state.View) (bool, string) {
	return v.IsPaused(), "the cluster is not in maintenance mode"
}

// pauseOldFence takes over the fence that an earlier run of this agent may have left: nobody would
// extend it, and it would end the server.
func pauseOldFence(now time.Time, v *state.View) Verdict {
	f := &v.Fence
	switch {
	case !v.Self.Fenced || !f.Order.At.IsZero() || f.Failures >= fenceTries:
		return pass("this agent has armed a fence itself, or cannot")
	case !v.MayWrite() && (!v.TookOver || v.Settings.StandbyCluster): // else it may have been armed for a promotion
		return pass("the server cannot write, and was not about to be promoted")
	case !v.Leads() || v.Local.Obs.Postmaster == nil || !v.Before(now, order(now, v).Fast):
		return pass("no server of ours runs under the leader key")
	}
	return act("an earlier run of this agent may have left a fence: taking it over to disarm it", state.ArmFence{Order: order(now, v)})
}

// pauseFence disarms the fence: in maintenance mode the server outlives its agent, and the store.
func pauseFence(now time.Time, v *state.View) Verdict {
	if !v.Self.Fenced || !v.Fence.Armed {
		return pass("no fence is armed")
	}
	return act("disarming the fence so that the server can outlive its agent", state.DisarmFence{Running: v.Local.Obs.Postmaster})
}

// pauseWatchdog stops the watchdog.
func pauseWatchdog(now time.Time, v *state.View) Verdict {
	if w := &v.Watchdog; !w.State.Running || w.State.Endless {
		return pass("no watchdog runs, or it cannot be stopped")
	}
	return act("stopping the watchdog", state.DisarmWatchdog{})
}

// pauseWatchdogHold keeps a watchdog alive that cannot be stopped.
func pauseWatchdogHold(now time.Time, v *state.View) Verdict {
	w := &v.Watchdog
	if !w.State.Running || !w.State.Endless || v.Before(now, w.Order.At.Add(w.State.Timeout/3)) {
		return pass("no such watchdog runs, or it was kept alive a moment ago")
	}
	return act("the watchdog cannot be stopped: keeping it alive", state.ArmWatchdog{Order: holdWatchdog(now, v)})
}

// pauseConfig writes the dynamic configuration that is in effect, if the store has lost it and
// nobody leads. Without it nobody could end maintenance mode. A member that has read the end of the
// mode goes first: it may lead after W.
func pauseConfig(now time.Time, v *state.View) Verdict {
	switch {
	case v.Store.Cluster.Config != nil || !v.IsVacant() || v.StoreHasOtherCluster():
		return pass("/config exists, or is for a leader to write")
	case v.Before(now, v.Vacancy.Since.Add(2*v.LongestTTL(now))):
		return pass("/config is missing, and a leader may come and write it")
	}
	return leaderConfig(now, v)
}

// pauseOver ends maintenance mode at its requested end time. The leader does this. After a long
// time without a leader, any member does that knows that the last leader does not write.
func pauseOver(now time.Time, v *state.View) Verdict {
	switch end := v.Settings.PausedUntil; {
	case end.IsZero():
		return pass("maintenance mode has no end time")
	case v.Before(now, end):
		return pass("maintenance mode lasts until " + isotime.Seconds(end))
	case !v.HoldsKey() && !(v.IsVacant() && !v.IsPrimary() && !v.Before(now, v.Vacancy.Since.Add(v.LongestTTL(now)))):
		return pass("the leader will end maintenance mode if it returns soon")
	case v.IsVacant() && !lastLeaderStopped(v, now, v.Vacancy.Since):
		return pass("the last leader may still write, and nothing stops its server: maintenance mode lasts until that member returns, or an operator resumes")
	case v.Store.Cluster.Config == nil || v.Store.Urgent:
		return pass("the dynamic configuration has to be read first")
	case bytes.Equal(resumed(v).Raw, v.Store.Cluster.Config.Raw):
		return pass("maintenance mode is set by the embedding program, not by the dynamic configuration")
	}
	return act("maintenance mode has reached its end time", resumed(v))
}

// pausedDoubt reads the store first when an acquire or a release had an unknown outcome.
func pausedDoubt(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseDoubt && v.Lease.State != state.LeaseLost {
		return pass("it is known whether the leader key is ours")
	}
	return act("is the leader key ours?", state.LoadCluster{})
}

// pausedStoreAway lets a primary continue without the store.
func pausedStoreAway(now time.Time, v *state.View) Verdict {
	if v.Store.Problem == "" {
		return pass("the store answers")
	}
	return wait("%s; the server is left as it is", storeAway(v))
}

// pausedRelease releases the leader key when somebody has stopped the server, or made it a standby.
// A short restart costs nothing.
func pausedRelease(now time.Time, v *state.View) Verdict {
	end := v.Local.LastAlive.Add(v.Settings.LoopWait)
	if v.Local.Crashed.After(v.Local.LastAlive) { // stopped by hand, or so
		end = v.Local.Crashed.Add(v.Settings.LoopWait)
	}
	switch {
	case !v.HoldsKey():
		return pass("we do not hold the leader key")
	case v.IsStandbyLeader() && v.IsRunning():
		return pass("the server of the standby leader runs")
	case v.MayWrite():
		return pass("the server may write")
	case !v.IsRunning() && v.Before(now, end):
		return wait("the server was stopped manually: keeping the leader key for a moment").until(end)
	case !v.IsRunning() && v.Local.Unswept:
		return sweepCrashed()
	}
	return act("the server is no longer a primary: releasing the leader key", Release(v, State(v)))
}

func sweepCrashed() Verdict {
	return act("the server crashed: killing its leftover processes before another member may lead",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate, Leftovers: true}, Why: state.WhyCrash})
}

// pausedDown leaves a stopped server stopped, and an empty data directory empty.
func pausedDown(now time.Time, v *state.View) Verdict {
	switch {
	case v.IsRunning():
		return pass("the server runs")
	case v.Local.Unswept:
		return sweepCrashed()
	case v.NeedsData():
		return wait("the data directory is empty, and is filled after maintenance mode")
	}
	return wait("the server is down, and stays down: restart this member to start it")
}

// pausedSecond leaves a second primary alone: somebody has promoted it by hand. Clients are not
// sent there.
func pausedSecond(now time.Time, v *state.View) Verdict {
	l := v.OtherLeader()
	if !v.MayWrite() || l == nil || l.Name == v.Self.Name {
		return pass("this server is not a second primary")
	}
	return wait("this server accepts writes, and %s leads: stop one of the two before maintenance mode ends, or this one is stopped then", l.Name)
}

// pausedLastLeader lets the last leader take the key again before another primary does.
func pausedLastLeader(now time.Time, v *state.View) Verdict {
	end, last := v.Vacancy.Since.Add(v.LongestTTL(now)), v.Vacancy.LastName
	if !v.IsVacant() || !v.IsPrimary() || last == "" || last == v.Self.Name || !v.Before(now, end) {
		return pass("nobody else has to go first")
	}
	return wait("%s led last, and may take the leader key again", last).until(end)
}

// pausedAcquire takes the leader key for a server that is a primary: it led before, or somebody has
// promoted it.
func pausedAcquire(now time.Time, v *state.View) Verdict {
	switch {
	case !v.IsVacant() || !v.IsPrimary() || v.IsClosedToClients():
		return pass("somebody leads, or the server is not a primary")
	case v.Store.Urgent:
		return act("is the leader key still free?", state.LoadCluster{})
	case sessionTooOld(now, v):
		return act("renewing the session before acquiring the leader key", keepSession(now, v))
	}
	return act("our server is the primary: asking for the leader key", acquire(v))
}

// pausedVacant elects nobody in maintenance mode.
func pausedVacant(now time.Time, v *state.View) Verdict {
	if !v.IsVacant() {
		return pass("there is a leader key")
	}
	return wait("there is no leader, and no election in maintenance mode: name a candidate, or end maintenance mode")
}

// every, except and these say which rules of a section hold in maintenance mode.
func every(state.RuleID) bool { return true }

func except(ids ...state.RuleID) func(state.RuleID) bool {
	return func(id state.RuleID) bool { return !slices.Contains(ids, id) }
}

func these(ids ...state.RuleID) func(state.RuleID) bool {
	return func(id state.RuleID) bool { return slices.Contains(ids, id) }
}

// LeadsPaused reports whether our server is the primary of a cluster in maintenance mode, as far as
// anybody has told: the store may be away for long.
func LeadsPaused(v *state.View) bool {
	l, last := v.Store.Cluster.Leader, v.Vacancy.LastName
	return v.IsPaused() && v.IsPrimary() && (l == nil || l.Name == v.Self.Name) && (last == "" || last == v.Self.Name)
}

// lastLeaderStopped reports whether it is proven that who led last does not write: it has said so
// since, or has handed over in order.
func lastLeaderStopped(v *state.View, now, since time.Time) bool {
	if v.Vacancy.Unseen {
		return handedToUs(now, v)
	}
	p := v.Peers[v.Vacancy.LastName]
	return v.Vacancy.Ended || v.Vacancy.LastName == v.Self.Name || handedToUs(now, v) || writesNoMore(&p.Answer) && !p.AskedAt.Before(since)
}

// resumed is the dynamic configuration without maintenance mode.
func resumed(v *state.View) state.WriteConfig {
	c := v.Store.Cluster.Config
	// it was read as an object
	raw, _, _ := document.Patch(c.Raw, []byte(`{"pause":null,"tanist":{"pause_until":null}}`))
	return state.WriteConfig{Prev: c.Version, Raw: raw}
}
