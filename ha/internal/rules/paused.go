package rules

import (
	"cmp"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// pausedRules say what a node does in maintenance mode: it keeps the leader key if its server is
// the primary, and does not start, stop or promote the server on its own.
var pausedRules = []Rule{
	{"paused.doubt", evenPaused, pausedDoubt},
	{"paused.store-away", evenPaused, pausedStoreAway},
	{"paused.release", evenPaused, pausedRelease},
	{"paused.down", evenPaused, pausedDown},
	{"paused.second", evenPaused, pausedSecond},
	{"paused.last-leader", evenPaused, pausedLastLeader},
	{"paused.acquire", evenPaused, pausedAcquire},
	{"paused.vacant", evenPaused, pausedVacant},
}

func pausedApplies(_ time.Time, v *state.View) (bool, string) {
	return v.IsPaused(), "the cluster is not in maintenance mode"
}

// pausedDoubt reads the DCS first if the outcome of acquiring or releasing the leader key is
// unknown.
func pausedDoubt(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseDoubt && v.Lease.State != state.LeaseLost {
		return pass("it is known whether the leader key is ours")
	}
	return act("checking whether this node holds the leader key", state.LoadCluster{})
}

// pausedStoreAway lets a primary continue without the DCS.
func pausedStoreAway(now time.Time, v *state.View) Verdict {
	if v.Store.Problem == "" {
		return pass("the DCS is reachable")
	}
	return wait("%s; the server is left as it is", describeStoreOutage(v))
}

// pausedRelease releases the leader key when an operator has stopped the server, or made it a
// standby. A short restart does not lose the key.
func pausedRelease(now time.Time, v *state.View) Verdict {
	end := v.Local.LastAlive.Add(v.Settings.LoopWait)
	if v.Local.Crashed.After(v.Local.LastAlive) { // for example, stopped by hand
		end = v.Local.Crashed.Add(v.Settings.LoopWait)
	}
	switch {
	case !v.HoldsKey():
		return pass("we do not hold the leader key")
	case v.IsStandbyLeader() && v.IsRunning():
		return pass("the server of the standby leader runs")
	case v.MayWrite():
		return pass("the server may accept writes")
	case !v.IsRunning() && v.Before(now, end):
		return wait("the server was stopped manually: keeping the leader key for a moment").until(end)
	case !v.IsRunning() && v.Local.Unswept:
		return killLeftoversAfterCrash()
	}
	return act("the server is no longer a primary: releasing the leader key", Release(v, State(v)))
}

// pausedDown leaves a stopped server stopped, and an empty data directory empty.
func pausedDown(now time.Time, v *state.View) Verdict {
	switch {
	case v.IsRunning():
		return pass("the server runs")
	case v.Local.Unswept:
		return killLeftoversAfterCrash()
	case v.NeedsData():
		return wait("the data directory is empty, and stays empty until maintenance mode ends")
	}
	return wait("the server is down, and stays down: restart this member to start it")
}

// pausedSecond leaves a second primary running in maintenance mode, because an operator has
// promoted it by hand. Health checks send no clients to it.
func pausedSecond(now time.Time, v *state.View) Verdict {
	l := v.OtherLeader()
	if !v.MayWrite() || l == nil || l.Name == v.Self.Name {
		return pass("this server is not a second primary")
	}
	return wait("split brain: this server accepts writes, but %s is the leader; stop one of the two before "+
		"maintenance mode ends, or this server will be stopped then", l.Name)
}

// pausedLastLeader lets the last leader take the key again before another primary does.
func pausedLastLeader(now time.Time, v *state.View) Verdict {
	end, last := v.Vacancy.Since.Add(v.LongestTTL(now)), cmp.Or(v.Pause.Internal.Lost.Leader, v.Vacancy.LastName)
	switch {
	case !v.IsVacant() || !v.IsPrimary() || last == v.Self.Name || last == "" && isOnlyKnownPrimary(v),
		!v.Before(now, end):
		return pass("nobody else has to go first")
	case last == "":
		return wait("another primary may have been the last leader, and may take the leader key again").until(end)
	}
	return wait("%s was the last leader, and may take the leader key again", last).until(end)
}

// isOnlyKnownPrimary reports whether the store knows the cluster, and shows no other primary. After
// a wipe the members have yet to appear in it.
func isOnlyKnownPrimary(v *state.View) bool {
	c := &v.Store.Cluster
	isOtherPrimary := func(m dcs.Member) bool { return m.Name != v.Self.Name && m.Data.Role == dcs.RolePrimary }
	return c.Initialize != nil && !slices.ContainsFunc(c.Members, isOtherPrimary) &&
		(c.Status.Leader == "" || c.Status.Leader == v.Self.Name)
}

// pausedAcquire takes the leader key for a server that is a primary: it was the leader before, or
// an operator has promoted it.
func pausedAcquire(now time.Time, v *state.View) Verdict {
	switch {
	case !v.IsVacant() || !isOpenPrimary(now, v):
		return pass("there is a leader, or the server is not a primary")
	case v.StoreHasOtherCluster():
		return wait("this primary has the system identifier %s, but the cluster has %s: it cannot become the leader",
			v.LocalSystemID(), v.SystemID()).asFailure()
	}
	return requestKey("our server is the primary: asking for the leader key", acquireRequest(v))
}

// pausedVacant holds no election in maintenance mode.
func pausedVacant(now time.Time, v *state.View) Verdict {
	if !v.IsVacant() {
		return pass("there is a leader key")
	}
	return wait("there is no leader, and no election in maintenance mode: name a candidate, or end maintenance mode")
}

// isSidelinedByPause reports whether there is no leader, and maintenance mode keeps this node from
// becoming it. A scheduled switchover does not count as a request in that mode.
func isSidelinedByPause(now time.Time, v *state.View) bool {
	if v.Pause.Since.IsZero() || !v.IsVacant() || v.IsPrimary() || lastLeaderName(v) == v.Self.Name {
		return false
	}
	isHeir := v.Vacancy.Last != nil && v.Vacancy.Last.Data.TanistHeir == v.Self.Name
	isNamed := isRequestedCandidate(now, v) && v.Store.Cluster.Failover.ScheduledAt == nil
	return !isHeir && !isNamed && !v.LeadsFirstAfterRestore()
}

// LeadsInMaintenance reports whether our server is the primary of a cluster in maintenance mode, as
// far as we know. The store may be unreachable for a long time.
func LeadsInMaintenance(v *state.View) bool {
	l, last := v.Store.Cluster.Leader, v.Vacancy.LastName
	if v.StoreHasOtherCluster() && !v.StoreChanged() {
		return false
	}
	return v.IsPaused() && v.IsPrimary() && (l == nil || l.Name == v.Self.Name) && (last == "" || last == v.Self.Name)
}
