package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// emptyRules fill an empty data directory: by bootstrapping a cluster, or by cloning.
var emptyRules = []Rule{
	{"empty.remains", unlessPaused, emptyRemains},
	{"empty.standby-leader", unlessPaused, emptyStandbyLeader},
	{"empty.give-up-key", unlessPaused, emptyGiveUpKey},
	{"empty.claim", unlessPaused, emptyClaim},
	{"empty.initialize-stale", unlessPaused, emptyInitializeStale},
	{"empty.clone", unlessPaused, emptyClone},
	{"empty.restore", unlessPaused, emptyRestore},
	{"empty.remote", unlessPaused, emptyRemote},
	{"empty.waiting", unlessPaused, emptyWaiting},
}

func emptyApplies(_ time.Time, v *state.View) (bool, string) {
	return v.NeedsData(), "the data directory is initialized"
}

// emptyRemains stops a server that runs on an unfinished data directory: its agent died during the
// bootstrap or the clone.
func emptyRemains(now time.Time, v *state.View) Verdict {
	if !v.IsRunning() {
		return pass("no server runs on the data directory")
	}
	return act("a server runs on an unfinished data directory: stopping it", immediateStop(state.WhyFound))
}

// emptyStandbyLeader keeps the leader key of a standby leader that has lost its data because it
// diverged, and clones the remote primary once. The other members have probably diverged too. If
// each became the leader in turn, each would discard its data, until no member had any.
func emptyStandbyLeader(now time.Time, v *state.View) Verdict {
	endedUnderKey := func(kind postgres.TaskKind) bool {
		l := v.LastResult(kind)
		return l != nil && l.At.After(v.Lease.Since)
	}
	switch clone := v.LastResult(postgres.TaskClone); {
	case !v.IsStandbyLeader() || v.RemotePrimary() == nil:
		return pass("this node is not the leader of a standby cluster with a remote primary")
	case !endedUnderKey(postgres.TaskRewind) && !endedUnderKey(postgres.TaskWipe):
		return pass("the data directory was not discarded because of a divergence")
	case endedUnderKey(postgres.TaskClone) && clone.Fault != nil:
		return pass("the clone has failed")
	}
	return act("cloning the remote primary again; the other members keep their data until then",
		state.RunTask{Task: cloneTask(v, v.RemotePrimary()), Why: state.WhyRejoin})
}

// emptyGiveUpKey releases a leader key that we hold while the data directory is empty.
func emptyGiveUpKey(now time.Time, v *state.View) Verdict {
	switch {
	case v.Lease.State == state.LeaseNone || v.Lease.State == state.LeaseLost:
		return pass("we do not hold the leader key")
	case v.Lease.State == state.LeaseDoubt:
		return act("checking whether this node holds the leader key", state.LoadCluster{})
	}
	return act("this node has no data: releasing the leader key", Release(v, dcs.StateStopped))
}

// emptyClaim takes /initialize, the right to bootstrap the cluster, if that key is free and there
// is no leader. An interrupted clone, wipe or rewind proves that a cluster already exists, and
// prevents the bootstrap. A standby cluster is the exception, because it begins with a clone of its
// source: the other members get W to appear, and then the leftover files are moved aside.
func emptyClaim(now time.Time, v *state.View) Verdict {
	remains, end := interruptedCopy(v), v.Vacancy.Since.Add(v.LongestTTL(now))
	switch {
	case !v.IsVacant():
		return pass("there is a leader to clone from")
	case v.Store.Cluster.Initialize != nil:
		return pass("the cluster is already bootstrapped, or a bootstrap is in progress")
	case v.StoreChanged() && v.Changed.Founded:
		return pass("the DCS has lost the cluster, or holds another one: " + v.Changed.Why)
	case memberWithData(v) != nil:
		return pass("the DCS has lost the cluster, but " + memberWithData(v).Name + " still has its data")
	case !v.Self.CanFound:
		return pass("this node does not bootstrap clusters: its configuration forbids that")
	case WhySelfBarred(now, v) != "":
		return pass("this node does not bootstrap clusters: it " + WhySelfBarred(now, v))
	case remains == postgres.TaskRewind && !v.Settings.StandbyCluster:
		return pass("the data directory is partly rewound, and may be the only copy of the data")
	case remains != "" && !v.Settings.StandbyCluster:
		return pass("a " + string(remains) + " was started here: a cluster exists, but is missing from the DCS; to " +
			"bootstrap a new one, remove the data directory")
	case whyNoFirstCopy(v) != "":
		return wait("%s", whyNoFirstCopy(v))
	case remains != "" && v.Before(now, end):
		return wait("a %s was interrupted here: waiting for a member that has the data "+
			"before bootstrapping the standby cluster", remains).until(end)
	case v.Local.Obs.BootstrapPause != "" && !v.Settings.StandbyCluster: // other members may try meanwhile
		return wait("%s", v.Local.Obs.BootstrapPause).asFailure()
	case v.Session.ID == "":
		return wait("publishing our member key first")
	case v.Store.Urgent:
		return act("checking whether the cluster has been bootstrapped meanwhile", state.LoadCluster{})
	}
	return act("nobody has bootstrapped the cluster yet", state.ClaimInitialize{})
}

// interruptedCopy is the clone, wipe or rewind that has left the data directory unfinished, or "".
func interruptedCopy(v *state.View) postgres.TaskKind {
	o := &v.Local.Obs
	copies := []postgres.TaskKind{postgres.TaskClone, postgres.TaskWipe, postgres.TaskRewind}
	if o.DataDir == postgres.DataDirUnfinished && slices.Contains(copies, o.Unfinished) {
		return o.Unfinished
	}
	return ""
}

// emptyInitializeStale says what an operator has to do when a bootstrapping node died and left
// /initialize empty.
func emptyInitializeStale(now time.Time, v *state.View) Verdict {
	i := v.Store.Cluster.Initialize
	switch {
	case !v.IsVacant() || i == nil || i.SystemID != "":
		return pass("nobody is bootstrapping the cluster")
	case i.Entry.Session != "":
		return wait("waiting for leader to bootstrap; if that node dies, /initialize expires with its session")
	}
	for _, m := range v.Store.Cluster.Members {
		if isBootstrapping(m.Data.State) && m.Name != v.Self.Name && m.Data.Role == dcs.RoleUninitialized {
			return wait("waiting for leader to bootstrap (%s may be doing it)", m.Name)
		}
	}
	return wait("/initialize is empty and no bootstrap is in progress: the bootstrapping node has probably died; "+
		"if so, tanistctl remove %s lets the bootstrap begin again", v.Self.Scope)
}

// emptyClone clones a member: one tagged clonefrom, or else the leader. A source that has failed is
// tried last.
func emptyClone(now time.Time, v *state.View) Verdict {
	lm := v.LeaderMember()
	if v.OtherLeader() == nil || lm == nil {
		return pass("there is no leader")
	}
	if !state.IsRunningLeader(lm) {
		return wait("waiting for the leader %s to run", lm.Name)
	}
	// A new cluster's leader writes /config after it runs, and before its first event. A program
	// that embeds the agent may write none.
	c, end := &v.Store.Cluster, v.Rejoin.Since.Add(v.Settings.LoopWait)
	if c.Config == nil && len(c.Events) == 0 && v.Before(now, end) {
		return wait("waiting for %s to write /config, which may say how to create replicas", lm.Name).until(end)
	}
	src := cloneSource(v)
	if src == nil {
		return wait("the leader %s publishes no address to clone from", lm.Name)
	}
	why := ""
	for _, m := range laggingCloneSources(v) {
		why += "; " + m + " is tagged clonefrom, and is too far behind"
	}
	if methodsMayPredateUpgrade(v) && len(v.Settings.Postgres.ReplicaMethods) > 0 {
		why += "; using only pg_basebackup, because other methods may restore data from before the major upgrade"
	} else if backupMaySpanRestore(v) {
		why += "; using only pg_basebackup until the restore is finished, because a backup may span its target"
	}
	l := v.LastResult(postgres.TaskClone)
	failedElsewhere := l != nil && l.Fault != nil && v.Peers[src.Name].CloneFailed.Before(l.At)
	if failedElsewhere {
		why += "; the last clone failed: " + l.Fault.Text // another source, so no backoff reports it
	}
	return act("trying to bootstrap from "+src.Name+why,
		state.RunTask{Task: cloneTask(v, src), Why: state.WhyRejoin}).asFailureIf(failedElsewhere)
}

// emptyRestore restores a backup when there is no leader, no member has the data, and a replica
// method needs no leader. A machine that is only restarting gets one ttl to come back, because its
// data is newer than a backup.
func emptyRestore(now time.Time, v *state.View) Verdict {
	switch i := v.Store.Cluster.Initialize; {
	case !slices.ContainsFunc(v.Settings.Postgres.ReplicaMethods, needsNoLeader):
		return pass("every method to create replicas needs a leader")
	case !v.IsVacant() || v.Settings.StandbyCluster || i == nil || i.SystemID == "" || v.StoreChanged():
		return pass("there is a leader, or the cluster was not bootstrapped yet")
	case v.Store.Cluster.AwaitsRebuild():
		return pass("only tanist init may restore the backup, which is that of another cluster")
	case memberWithData(v) != nil:
		return pass(memberWithData(v).Name + " has the data, and may become the leader soon")
	case methodsMayPredateUpgrade(v) && !v.Store.Cluster.LedSinceUpgrade():
		return pass("the cluster has not run since the major upgrade, so it has no backup yet")
	case interruptedCopy(v) == postgres.TaskRewind:
		return pass("the data directory is partly rewound, and may be the only copy of the data")
	}
	if end := v.Vacancy.Since.Add(v.LongestTTL(now)); v.Before(now, end) {
		return wait("there is no leader: waiting for a member that has the data before restoring a backup").until(end)
	}
	return act("there is no leader: trying to bootstrap from a backup",
		state.RunTask{Task: cloneTask(v, nil), Why: state.WhyRejoin})
}

// emptyRemote clones the remote cluster again if a standby cluster has had no leader for twice W.
// Its members may have lost their data in failed rewinds, lag too far, or fail to start, and none
// of them replicates from the remote cluster without the leader key.
func emptyRemote(now time.Time, v *state.View) Verdict {
	switch end := v.Vacancy.Since.Add(2 * v.LongestTTL(now)); {
	case !v.Settings.StandbyCluster || whyNoFirstCopy(v) != "":
		return pass("there is no remote cluster to clone")
	case !v.IsVacant() || v.SystemID() == "" && !v.Changed.Founded:
		return pass("there is a leader, or the cluster was not bootstrapped yet")
	case v.Before(now, end):
		return wait("the standby cluster has no leader: waiting for one before cloning the remote cluster").until(end)
	}
	return act("the standby cluster has no leader: cloning the remote cluster again",
		state.RunTask{Task: cloneTask(v, v.RemotePrimary()), Why: state.WhyRejoin})
}

// cloneSource is the member to clone from that has not failed, or failed longest ago. Among equals,
// those in our own site go first, and a member that is tagged clonefrom goes before the leader.
func cloneSource(v *state.View) *postgres.Upstream {
	var best *postgres.Upstream
	consider := func(m *dcs.Member) {
		u := v.UpstreamOf(m)
		if u == nil {
			return
		}
		u.Slot = ""
		if best == nil || v.Peers[u.Name].CloneFailed.Before(v.Peers[best.Name].CloneFailed) {
			best = u
		}
	}
	var sources []*dcs.Member
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; isCloneSource(v, m) && !lagsTooMuchToClone(v, m) {
			sources = append(sources, m)
		}
	}
	sources = append(sources, v.LeaderMember())
	for _, wantsLocal := range []bool{true, false} {
		for _, m := range sources {
			if isLocal := v.Settings.Site != "" && m.Data.Site == v.Settings.Site; isLocal == wantsLocal {
				consider(m)
			}
		}
	}
	return best
}

// isCloneSource reports whether a member is tagged clonefrom and can be cloned now.
func isCloneSource(v *state.View, m *dcs.Member) bool {
	return m.Name != v.LeaderMember().Name && !mustCloneFromLeader(v) &&
		state.TagIsTrue(m.Data.Tags["clonefrom"]) && m.Data.State == dcs.StateRunning
}

// maxCloneSourceLag is how far a clone's source may be behind the leader: about as much WAL as the
// leader keeps by default (max_wal_size). A clone that is further behind would not find the WAL
// that it needs next. Both positions may be a loop old.
const maxCloneSourceLag = 1 << 30

// lagsTooMuchToClone reports whether a copy of m would be of little use.
func lagsTooMuchToClone(v *state.View, m *dcs.Member) bool {
	return m.Data.Timeline != 0 && m.Data.Timeline < v.LeaderMember().Data.Timeline ||
		m.Data.XLogLocation+maxCloneSourceLag < v.Store.Cluster.Status.Optime
}

// laggingCloneSources names the members that are tagged clonefrom but are too far behind.
func laggingCloneSources(v *state.View) (names []string) {
	for i := range v.Store.Cluster.Members {
		if m := &v.Store.Cluster.Members[i]; isCloneSource(v, m) && lagsTooMuchToClone(v, m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// emptyWaiting waits for a leader to clone from.
func emptyWaiting(now time.Time, v *state.View) Verdict {
	if v.Store.Cluster.AwaitsRebuild() {
		return wait("waiting for tanist init --from-backup or --copy-of to restore the data " +
			"(hint: if that command is no longer running, repeat it)")
	}
	if r := v.CurrentRestore(); r != nil && v.IsVacant() && v.Store.Cluster.Status.Timeline <= r.Timeline {
		return awaitFirstLeader(r)
	}
	if v.Local.Obs.DataDir == postgres.DataDirUnfinished {
		return waitBecause("waiting for leader to bootstrap; the data directory is unfinished and is never started",
			v.Local.Obs.Problem)
	}
	if !v.Self.CanFound && v.IsVacant() && v.Store.Cluster.Initialize == nil && memberWithData(v) == nil {
		return wait("waiting for leader to bootstrap; this member may not create the cluster " +
			"(hint: if tanist init was interrupted, repeat it; " +
			"otherwise one member must run without bootstrap.create_cluster: false)")
	}
	if v.IsVacant() && v.SystemID() != "" && !v.Settings.StandbyCluster && memberWithData(v) == nil &&
		!v.Before(now, v.Vacancy.Since.Add(announceTimeout(v))) {
		return wait("waiting for leader to bootstrap; /initialize in the DCS says that the cluster exists, "+
			"but no member that is eligible for promotion has its data (hint: start a member that has the data; "+
			"if all data is lost, tanistctl restore --to latest recovers it from the backup; "+
			"if it was deleted on purpose, run tanistctl remove %s and restart the agents)", v.Self.Scope)
	}
	return wait("waiting for leader to bootstrap")
}
