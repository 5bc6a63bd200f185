package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Standard lists all sections. The order is the policy: what protects data comes first, then what
// keeps facts fresh (those rules begin something and let the next ones run), then the one situation
// that the node is in.
func Standard() []Section {
	return []Section{
		{Name: "authority", Applies: mayWriteNow, Rules: authorityRules, Beside: true},
		{Name: "watchdog", Applies: watchdogAsked, Rules: watchdogRules, Beside: true},
		{Name: "pulse", Applies: always, Rules: pulseRules, Beside: true, Paused: except("pulse.sweep", "pulse.failsafe", "pulse.fence")},
		{Name: "pause", Applies: pausedNow, Rules: pauseRules, Beside: true, Paused: every},
		{Name: "handover", Applies: handingOver, Rules: handoverRules, Paused: every},
		{Name: "shutdown", Applies: shuttingDown, Rules: shutdownRules, Paused: these("shutdown.leave")},
		{Name: "start", Applies: always, Rules: startRules, Paused: except("start.other-cluster", "start.dismiss", "start.stopped-outside", "start.read-only")},
		{Name: "order", Applies: ordered, Rules: orderRules, Paused: except("order.due"), Local: true},
		{Name: "failsafe", Applies: isPromised, Rules: failsafeRules},
		{Name: "task", Applies: taskRuns, Rules: taskRules, Paused: these("task.running")},
		{Name: "found", Applies: foundingNow, Rules: foundRules, Paused: every},
		{Name: "member", Applies: memberPausedNow, Rules: memberRules},
		{Name: "empty", Applies: isEmpty, Rules: emptyRules, Local: true},
		{Name: "wiped", Applies: wiped, Rules: wipedRules, Paused: every},
		{Name: "paused", Applies: pausedNow, Rules: pausedRules, Paused: every},
		{Name: "sync", Applies: syncNow, Rules: syncRules, Beside: true, Paused: except("sync.promote", "sync.old-sender", "sync.prompt")},
		{Name: "remote", Applies: followsRemote, Rules: remoteRules, Paused: except("remote.demote")},
		{Name: "leader", Applies: holdsKey, Rules: slices.Concat(leaderRules, leadingRules), Paused: these("leader.system-id", "leader.not-ready",
			"leader.request-failed", "leader.request-odd", "leader.config", "leader.history", "leader.checkpoint", "leader.catch-up", "leader.idle")},
		{Name: "vacant", Applies: isVacant, Rules: slices.Concat(vacantRules, raceRules), Local: true},
		{Name: "follow", Applies: always, Rules: followRules, Local: true, Paused: these("follow.own-key", "follow.leader-unready", "follow.lineage", "follow.unrelated",
			"follow.not-ready", "follow.upstream", "follow.idle")},
	}
}

func always(time.Time, *state.View) (bool, string) { return true, "" }

func mayWriteNow(_ time.Time, v *state.View) (bool, string) {
	return v.MayWrite(), "the server cannot be writable"
}

func handingOver(_ time.Time, v *state.View) (bool, string) {
	return v.Handover != nil, "no hand-over is in progress"
}

func shuttingDown(_ time.Time, v *state.View) (bool, string) {
	return !v.Shutdown.IsZero(), "the agent is not shutting down"
}

func taskRuns(_ time.Time, v *state.View) (bool, string) {
	return v.Task != nil, "no task runs on the server"
}

func foundingNow(_ time.Time, v *state.View) (bool, string) {
	return v.Initialize.Mine != nil || v.Initialize.Founded, "we hold no right to bootstrap the cluster"
}

func isEmpty(_ time.Time, v *state.View) (bool, string) {
	return v.NeedsData(), "the data directory holds a cluster"
}

func holdsKey(_ time.Time, v *state.View) (bool, string) {
	return (v.HoldsKey() || v.Lease.State == state.LeaseDoubt) && !v.Settings.StandbyCluster, "we do not hold the leader key"
}

func isVacant(_ time.Time, v *state.View) (bool, string) {
	return v.IsVacant(), "there is a leader key"
}

// Decides reports whether a verdict is the decision, or the next rule is asked. It rewrites a
// verdict whose actions cannot begin now, or whose wait is over, and notes in v when to look again.
func Decides(now time.Time, v *state.View, d *Verdict, parallel bool) bool {
	if why, failed := hindrance(now, v, d.Do); why != "" {
		*d = d.hindered(why, parallel).asFailureIf(failed)
	}
	if d.lapses && !v.Before(now, d.Until) {
		*d = pass(d.Text + ": waited long enough")
	}
	v.Before(now, d.Next) // a time that has passed means: what is waited for comes as an event
	if d.matched {
		v.Before(now, d.Until)
	}
	return d.matched
}
