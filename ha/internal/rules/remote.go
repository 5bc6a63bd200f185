package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// remoteRules apply to the leader of a standby cluster. They cover all of its duties except
// streaming from the remote primary, which the rules of the section follow handle.
var remoteRules = []Rule{
	{"remote.doubt", evenPaused, remoteDoubt},
	{"remote.system-id", evenPaused, remoteSystemID},
	{"remote.config", evenPaused, inParallel(state.LaneStore, remoteConfig)},
	{"remote.reserve", evenPaused, inParallel(state.LaneStore, remoteReserve)},
	{"remote.start-failed", evenPaused, remoteStartFailed},
	{"remote.request", evenPaused, remoteRequest},
	{"remote.demote", unlessPaused, remoteDemote},
}

func remoteApplies(_ time.Time, v *state.View) (bool, string) {
	mayHoldKey := v.HoldsKey() || v.Lease.State == state.LeaseDoubt
	return v.Settings.StandbyCluster && mayHoldKey, "this node is not the leader of a standby cluster"
}

// remoteDoubt reads the DCS first if the outcome of acquiring or releasing the leader key is
// unknown.
func remoteDoubt(now time.Time, v *state.View) Verdict { return leaderDoubt(now, v) }

// remoteSystemID writes /initialize if it is missing, so that no node bootstraps another cluster.
func remoteSystemID(now time.Time, v *state.View) Verdict { return leaderSystemID(now, v) }

// remoteConfig writes the dynamic configuration if it is missing.
func remoteConfig(now time.Time, v *state.View) Verdict { return leaderConfig(now, v) }

// remoteReserve keeps the reserved timeline well above the remote primary's. That cluster cannot
// see the reservation, and may use the next timeline IDs just before this one is promoted (C9).
func remoteReserve(now time.Time, v *state.View) Verdict {
	seen := localNewestTimeline(v)
	switch {
	case seen == 0 || postgres.Timeline(v.Store.Cluster.Reserved.Timeline) >= seen+minTimelineGap:
		return pass("the reserved timeline is well above ours")
	case v.Store.Urgent || v.StoreChanged() || !v.Lease.RenewFailed.IsZero():
		return pass("the DCS has to be read, or the leader key renewed, first")
	}
	r := renewAction(now, v)
	r.Request.Timeline = uint32(seen + timelineGap(v))
	return act("reserving a timeline above those that the remote cluster will use next", r)
}

// remoteStartFailed leaves the leader key to others when the server cannot be started: its WAL may
// have diverged from the remote primary's.
func remoteStartFailed(now time.Time, v *state.View) Verdict {
	if d := leaderIncomplete(now, v); d.matched {
		return d
	}
	if v.IsRunning() || v.Local.StartFailures < 3 {
		return pass("the server is running, or has failed to start fewer than three times")
	}
	return act("the server failed to start three times: releasing the leader key", Release(v, dcs.StateStartFailed))
}

// remoteRequest releases the leader key for the candidate of a switchover. No server has to stop
// for that.
func remoteRequest(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	for _, check := range []checkFunc{leaderRequestFailed, leaderRequestOdd, leaderRequestPoll} {
		if d := check(now, v); d.matched {
			return d
		}
	}
	if !v.RequestDue(now, f) || v.Store.Urgent || !v.RunsAsStandby() {
		return pass("no switchover is due")
	}
	good, why := goodCandidate(now, v, f)
	if good == "" {
		return refuseUnlessAwaited(now, v, f, why)
	}
	return act("switchover: releasing the leader key for "+good, Release(v, dcs.StateRunning))
}

// remoteDemote demotes a primary to a standby of the remote primary, when the configuration turns
// its cluster into a standby cluster. Its remaining WAL is archived first.
func remoteDemote(now time.Time, v *state.View) Verdict {
	if !v.IsPrimary() {
		return pass("the server is not a primary")
	}
	const why = "demoting to a standby cluster"
	if d := prepareStop(now, v, preparation{why: why}); d.matched {
		return d
	}
	stop := fastStop(now, v, state.WhyStandby).Task
	stop.ArchiveEnd = v.FollowsArchiveOnly()
	return preparedStop(v, why, withOutsideReceivers(v, stop), state.WhyStandby)
}

// withOutsideReceivers lets a stop wait for every replication client as for the candidate of a
// hand-over. One of them may be the cluster that is promoted next, and nothing tells which.
func withOutsideReceivers(v *state.View, t postgres.Task) postgres.Task {
	if v.Local.Obs.SQL == nil {
		return t
	}
	for _, s := range v.Local.Obs.SQL.Senders {
		isClient := func(name string) bool { return postgres.IsApplicationOf(s.Application, name) }
		if !slices.ContainsFunc(t.Receivers, isClient) {
			t.Receivers, t.Grace = append(t.Receivers, s.Application), handoverGrace
		}
	}
	return t
}

// A standby cluster replicates the primary of another cluster. The holder of its leader key streams
// from that primary, and the other members stream from the holder.
