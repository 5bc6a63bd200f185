package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// syncRules ensure that a commit has reached the synchronous standbys before it is acknowledged,
// and that the DCS key /sync lists those standbys (docs/internals/safety.md).
var syncRules = []Rule{
	{"sync.promote", unlessPaused, inParallel(state.LaneStore, syncPromote)},
	{"sync.old-sender", unlessPaused, inParallel(state.LanePostgres, syncOldSender)},
	{"sync.keep", evenPaused, inParallel(state.LaneStore, syncKeep)},
	{"sync.look", evenPaused, inParallel(state.LaneObserve, syncLook)},
	{"sync.open", evenPaused, syncOpen},
	{"sync.prompt", unlessPaused, inParallel(state.LanePeer, syncPrompt)},
}

// syncPromote sets up synchronous replication before a new leader accepts writes: /sync and
// synchronous_standby_names name the candidates for the next election.
func syncPromote(now time.Time, v *state.View) Verdict {
	if v.IsPrimary() || !v.IsStandby() || leaderLate(now, v).matched {
		return pass("the server is a primary, does not respond, or is not yet confirmed as the leader")
	}
	if v.Store.Urgent {
		return act("reading /sync", state.LoadCluster{})
	}
	return nextSyncPreparation(v)
}

// syncKeep updates /sync and synchronous_standby_names on a running primary, one step at a time,
// when standbys have come or gone or the settings have changed. While the server rejects the
// agent's connections, both stay as they are, unless synchronous mode is switched off.
func syncKeep(now time.Time, v *state.View) Verdict {
	if !v.IsPrimary() || !isObservationCurrent(v) || v.Local.Stale {
		return pass("the server is not a primary, or must be checked first")
	}
	if isSyncModeUnknown(v) {
		return pass("the server is about to become a standby")
	}
	if names := returningStandbys(now, v); len(names) > 0 {
		return pass("the server was just started, and " + names.String() + " may come back in a moment")
	}
	if name := reconnectingStandby(now, v); name != "" {
		return pass(name + " is about to reconnect")
	}
	d := syncStep(v, nextSyncStep(v))
	if d.matched && v.Store.Urgent {
		return act("reading /sync", state.LoadCluster{})
	}
	return d
}

// isSyncModeUnknown reports whether the agent was started during the demotion of a synchronous
// cluster. The settings of a standby cluster have no such mode, but clients write until the stop.
func isSyncModeUnknown(v *state.View) bool {
	return v.Settings.StandbyCluster && !v.Settings.Sync.On() && v.SyncKey().Leader != ""
}

// returningStandbys names the synchronous standbys that get time to reconnect to a server that was
// just started. They need a second to notice that it runs, and would otherwise be dropped at once.
func returningStandbys(now time.Time, v *state.View) synchronous.Names {
	l, sql := v.LastResult(postgres.TaskStart), v.Local.Obs.SQL
	if l == nil || !l.Task.AsPrimary || !v.Settings.Sync.On() || sql == nil ||
		!v.Before(now, l.At.Add(v.Settings.HandoverTimeout)) {
		return nil
	}
	return synchronous.KeyOf(v.Store.Cluster.Sync).Voters.Without(v.SyncTarget(sql).Active...)
}

// syncLook observes the server often while standbys have to catch up, and once a second at other
// times: commits wait for a lost standby until the agent notices the loss.
func syncLook(now time.Time, v *state.View) Verdict {
	if !v.Settings.Sync.On() && !v.ShowsPlaceholder() || v.Before(now, v.Local.Sent.Add(syncObserveInterval(v))) {
		return pass("checked a moment ago")
	}
	return act("checking whether the synchronous standbys are streaming", state.Observe{})
}

// syncObserveInterval is the interval between these observations. Clients may be waiting, so it is
// short at first, and grows with the wait.
func syncObserveInterval(v *state.View) time.Duration {
	since := v.Sync.Told
	for _, kind := range []postgres.TaskKind{postgres.TaskStart, postgres.TaskPromote} {
		if l := v.LastResult(kind); l != nil && l.At.After(since) {
			since = l.At
		}
	}
	interval := max(v.Local.Sent.Sub(since)/8, awaitPollInterval)
	applying := v.SyncPhase().IsApplying()
	if interval < time.Second && (applying || v.Local.Obs.Held ||
		v.IsPrimary() && (nextSyncStep(v).Do == synchronous.Wait || awaitsFirstVoter(v))) {
		return interval
	}
	return time.Second
}

// awaitsFirstVoter reports whether no voter of a quorum streams yet, as after a promotion. The
// first one lets the leader drop the others from /sync. Until then an election needs the vote of
// the former leader, which has none while it is rewound.
func awaitsFirstVoter(v *state.View) bool {
	key, sql := v.SyncKey(), v.Local.Obs.SQL
	return key.Quorum > 0 && sql != nil && len(key.Voters.Both(v.SyncTarget(sql).Active)) == 0
}

// syncOpen lets a crashed server accept client connections once the synchronous standbys have all
// its WAL. Otherwise a client could read a row that the next crash would lose. A server that
// rejected connections only to keep logical consumers out accepts them as soon as it is a primary.
func syncOpen(now time.Time, v *state.View) Verdict {
	switch {
	case !v.Local.Obs.Held || !v.IsPrimary() || isSyncModeUnknown(v):
		return pass("the server is not rejecting client connections, or is about to become a standby")
	case whyMustNotWrite(now, v) != "":
		return pass(whyMustNotWrite(now, v))
	case !v.AwaitsCatchUp():
		return act("the server is a primary again: accepting client connections",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}})
	case !v.Settings.Sync.On():
		return act("synchronous mode was switched off: accepting client connections",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: state.WhyCrash})
	case v.Local.Obs.FailoverSlots && leadsAlone(v, v.Keeper()) && v.SyncKey().Leader == v.Self.Name &&
		!v.StoreChanged():
		// An earlier agent has closed it to keep consumers out, unless /sync has lost its voters.
		// The keeper of an upgrade cannot catch up, and --finish needs an open primary.
		return act("/sync names no standby, and there is no other member: accepting client connections",
			state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}})
	case !syncStandbysCaughtUp(now, v):
		if polls := heldVoterPolls(now, v); len(polls) > 0 {
			return act("checking whether the synchronous standbys have all commits, although they are not streaming",
				polls...)
		}
		return pass("the synchronous standbys have not caught up")
	}
	return act("the synchronous standbys have caught up: accepting client connections",
		state.RunTask{Task: postgres.Task{Kind: postgres.TaskOpen}, Why: state.WhyCrash})
}

// syncOldSender terminates a WAL sender that commits are waiting for, when its standby has
// abandoned the connection. The sender would notice that only at the next TCP retransmission, and
// holds the slot until then.
func syncOldSender(now time.Time, v *state.View) Verdict {
	if !seesWaitingCommits(v) {
		return pass("no commit is known to be waiting")
	}
	senders := v.MemberSenders()
	for _, s := range senders {
		if s.PID != 0 && isSenderAbandoned(now, v, s, senders) {
			t := postgres.Task{
				Kind: postgres.TaskEndSender, Sender: s.PID, End: s.Flush, Receivers: []string{s.Application},
			}
			return act(s.Application+" has abandoned its stalled connection: terminating the WAL sender",
				state.RunTask{Task: t})
		}
	}
	return pass("no standby has abandoned a stalled connection")
}

// syncPrompt notifies the stalled standbys while commits are waiting and no other standby can take
// their place. A standby whose network works again then reconnects.
func syncPrompt(now time.Time, v *state.View) Verdict {
	if !seesWaitingCommits(v) {
		return pass("no commit is known to be waiting")
	}
	senders := v.MemberSenders()
	blocks := func(s postgres.Sender) bool {
		p := v.Standbys[s.Application]
		return state.IsSynchronousSender(s) && state.IsStalled(p, v.Local.Sent) &&
			v.HoldsUpCommits(s) && !v.IsOvertaken(p)
	}
	if !slices.ContainsFunc(senders, blocks) {
		return pass("no stalled standby holds up commits")
	}
	for _, s := range senders {
		m, peer := v.Store.Cluster.Member(s.Application), v.Peers[s.Application]
		stalled := m != nil && s.PID != 0 && state.IsStalled(v.Standbys[m.Name], v.Local.Sent)
		if stalled && peer.Asking == 0 && !v.Before(now, peer.Sent.Add(promptInterval)) {
			return act("commits are waiting, and the stream of "+m.Name+" has stalled", state.PromptPeer{Member: *m})
		}
	}
	return pass("the stalled standbys were notified a moment ago")
}

// Package synchronous plans the next step, and explains why no acknowledged commit is lost. The
// functions below collect its inputs and turn its steps into actions.

// nextSyncStep is the next step on a primary. Without SQL facts nothing is known about its
// standbys, so there is none. Only the end of synchronous mode does not depend on them.
func nextSyncStep(v *state.View) synchronous.Step {
	const off = "replication is asynchronous"
	switch sql := v.Local.Obs.SQL; {
	case sql != nil:
		return synchronous.Next(syncState(v, sql), v.SyncTarget(sql))
	case v.Settings.Sync.On():
		return synchronous.Step{Why: "the synchronous standbys stay as they are: " + whyNoSQL(v)}
	case synchronous.KeyOf(v.Store.Cluster.Sync).Leader != "":
		return synchronous.Step{Do: synchronous.DeleteKey, Why: off}
	case v.Sync.Managed:
		return synchronous.Step{Do: synchronous.SetNames, Names: v.SyncWish().Own, Why: off}
	}
	return synchronous.Step{Why: off}
}
