package rules

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// remoteRules say what the holder of a standby cluster's leader key does besides following the
// remote primary, which the follow rules handle.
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
	return v.Settings.StandbyCluster && mayHoldKey, "we do not lead a standby cluster"
}

// remoteDoubt reads the store first when an acquire or a release had an unknown outcome.
func remoteDoubt(now time.Time, v *state.View) Verdict {
	if v.Lease.State != state.LeaseDoubt {
		return pass("the leader key is ours for certain")
	}
	return act("is the leader key ours?", state.LoadCluster{})
}

// remoteSystemID writes /initialize where it is missing, before anybody bootstraps another cluster.
func remoteSystemID(now time.Time, v *state.View) Verdict { return leaderSystemID(now, v) }

// remoteConfig writes the dynamic configuration where it is missing.
func remoteConfig(now time.Time, v *state.View) Verdict { return leaderConfig(now, v) }

// remoteReserve keeps the reserved timeline well above the remote primary's. That cluster cannot
// see the reservation, and may take the next numbers just before this one is promoted (C9).
func remoteReserve(now time.Time, v *state.View) Verdict {
	seen := localNewestTimeline(v)
	switch {
	case seen == 0 || postgres.Timeline(v.Store.Cluster.Reserved.Timeline) >= seen+minTimelineGap:
		return pass("the reserved timeline is well above ours")
	case v.Store.Urgent || v.StoreChanged() || !v.Lease.RenewFailed.IsZero():
		return pass("the store is read, or the key renewed, first")
	}
	r := renewAction(now, v)
	r.Request.Timeline = uint32(seen + timelineGap(v))
	return act("reserving a timeline above those that the remote cluster takes next", r)
}

// remoteStartFailed leaves the leader key to others when the server cannot be started: its WAL may
// have diverged from the remote primary's.
func remoteStartFailed(now time.Time, v *state.View) Verdict {
	if d := leaderIncomplete(now, v); d.matched {
		return d
	}
	if v.IsRunning() || v.Local.StartFailures < 3 {
		return pass("the server runs, or was not tried three times")
	}
	return act("the server failed to start three times: releasing the leader key", Release(v, dcs.StateStartFailed))
}

// remoteRequest gives the leader key to the member that an operator wants to lead. No server has to
// stop for that.
func remoteRequest(now time.Time, v *state.View) Verdict {
	f := v.Store.Cluster.Failover
	for _, check := range []checkFunc{leaderRequestFailed, leaderRequestOdd, leaderRequestPoll} {
		if d := check(now, v); d.matched {
			return d
		}
	}
	if !v.RequestDue(now, f) || v.Store.Urgent || !v.IsStandby() {
		return pass("no switchover is due")
	}
	good, why := goodCandidate(now, v, f)
	if good == "" {
		return refuseUnlessAwaited(now, v, f, why)
	}
	return act("switchover: releasing the leader key for "+good, Release(v, dcs.StateRunning))
}

// remoteDemote makes a primary a standby of the remote one, when the configuration makes its
// cluster a standby cluster. Its remaining WAL is archived before it follows.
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

// switchesStandbyLeader reports whether a standby cluster is in a switchover whose last leader
// still streams from the remote primary. WAL then keeps arriving, so the candidate may always be a
// little behind. Nothing is lost by that: it gets the rest from the remote primary. The candidate
// of a failover may lack WAL in any case, so its last leader only has to be there.
func switchesStandbyLeader(v *state.View) bool {
	f := v.Store.Cluster.Failover
	if !v.Settings.StandbyCluster || f == nil || f.Leader != "" && f.Leader != v.Vacancy.LastName {
		return false
	}
	last := v.Store.Cluster.Member(v.Vacancy.LastName)
	return last != nil && (f.Leader == "" || last.Data.ReplicationState == "streaming")
}

// archiveOnlyRestoreCommand is the restore_command of a standby cluster that names no server to
// stream from.
func archiveOnlyRestoreCommand(v *state.View) string {
	if v.RemotePrimary() != nil {
		return ""
	}
	return v.Settings.Standby.RestoreCommand
}

// whyNoFirstCopy says why no member can make the first copy of a standby cluster. It is empty if
// one can.
func whyNoFirstCopy(v *state.View) string {
	if !v.Settings.StandbyCluster || v.RemotePrimary() != nil ||
		slices.ContainsFunc(v.Settings.Standby.Methods, needsNoLeader) {
		return ""
	}
	return "the first copy of a standby cluster without a host comes from a backup, " +
		"and standby_cluster.create_replica_methods names no method here that has no_leader: true"
}

// withStandbyClusterConf returns conf with the recovery settings that a standby cluster adds.
func withStandbyClusterConf(v *state.View, conf map[string]string) map[string]string {
	s := &v.Settings.Standby
	conf = maps.Clone(conf)
	if conf == nil {
		conf = map[string]string{}
	}
	commands := map[string]string{"restore_command": s.RestoreCommand, "archive_cleanup_command": s.ArchiveCleanup}
	for name, value := range commands {
		if value != "" {
			conf[name] = value
		}
	}
	if s.ApplyDelay != "" && v.HoldsKey() {
		conf["recovery_min_apply_delay"] = s.ApplyDelay
	}
	return conf
}

// standbyClusterParameters are the server's parameters in a standby cluster. Any recovery setting
// among them replaces recovery_conf as a whole, so the standby cluster's settings must be added
// there too.
func standbyClusterParameters(v *state.View) map[string]string {
	s := &v.Settings.Postgres
	for _, name := range []string{
		"restore_command", "archive_cleanup_command", "recovery_min_apply_delay", "recovery_end_command",
	} {
		if _, set := s.Parameters[name]; set {
			return withStandbyClusterConf(v, s.Parameters)
		}
	}
	return s.Parameters
}

// rewindTask rewinds from the leader, or from the remote server of a standby cluster that has one.
// The WAL that a former primary has to undo is in its own cluster's archive, not in that of
// standby_cluster.
func rewindTask(v *state.View) postgres.Task {
	t := postgres.Task{Kind: postgres.TaskRewind, Upstream: v.LeaderUpstream(), Lineage: v.Rejoin.Lineage}
	if !v.Settings.StandbyCluster {
		return t
	}
	t.Upstream = cmp.Or(v.RemotePrimary(), t.Upstream)
	t.FromStandby = !t.Upstream.Primary
	if s := v.Settings.Postgres.As(postgres.RoleReplica); v.Settings.Standby.RestoreCommand != "" {
		t.OwnArchive = cmp.Or(s.Parameters["restore_command"], s.RecoveryConf["restore_command"])
	}
	return t
}
