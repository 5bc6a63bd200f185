package ha

import (
	"slices"
	"time"
)

// StandardRules is the rulebook that every node uses. The order is the policy: what protects data comes first, then what keeps facts fresh
// (those rules begin something and let the next ones run), then the one situation the node is in.
func StandardRules() *Rulebook {
	b := &Rulebook{Sections: []Section{
		{Name: "authority", Applies: mayWriteNow, Rules: authorityRules, Beside: true},
		{Name: "watchdog", Applies: watchdogAsked, Rules: watchdogRules, Beside: true},
		{Name: "pulse", Applies: always, Rules: pulseRules, Beside: true, Paused: except("pulse.sweep", "pulse.failsafe", "pulse.fence")},
		{Name: "pause", Applies: pausedNow, Rules: pauseRules, Beside: true, Paused: every},
		{Name: "handover", Applies: handingOver, Rules: handoverRules, Paused: every},
		{Name: "shutdown", Applies: shuttingDown, Rules: shutdownRules, Paused: these("shutdown.leave")},
		{Name: "start", Applies: always, Rules: startRules, Paused: except("start.other-cluster", "start.dismiss", "start.stopped-outside", "start.read-only")},
		{Name: "order", Applies: ordered, Rules: orderRules, Paused: except("order.due"), local: true},
		{Name: "failsafe", Applies: isPromised, Rules: failsafeRules},
		{Name: "task", Applies: taskRuns, Rules: taskRules, Paused: these("task.running")},
		{Name: "found", Applies: foundingNow, Rules: foundRules, Paused: every},
		{Name: "member", Applies: memberPausedNow, Rules: memberRules},
		{Name: "empty", Applies: isEmpty, Rules: emptyRules, local: true},
		{Name: "wiped", Applies: wiped, Rules: wipedRules, Paused: every},
		{Name: "paused", Applies: pausedNow, Rules: pausedRules, Paused: every},
		{Name: "sync", Applies: syncNow, Rules: syncRules, Beside: true, Paused: except("sync.promote", "sync.old-sender", "sync.prompt")},
		{Name: "remote", Applies: followsRemote, Rules: remoteRules, Paused: except("remote.demote")},
		{Name: "leader", Applies: holdsKey, Rules: slices.Concat(leaderRules, leadingRules), Paused: these("leader.system-id", "leader.not-ready",
			"leader.request-failed", "leader.request-odd", "leader.config", "leader.history", "leader.checkpoint", "leader.catch-up", "leader.idle")},
		{Name: "vacant", Applies: isVacant, Rules: slices.Concat(vacantRules, raceRules), local: true},
		{Name: "follow", Applies: always, Rules: followRules, local: true, Paused: these("follow.own-key", "follow.leader-unready", "follow.lineage", "follow.unrelated",
			"follow.not-ready", "follow.upstream", "follow.idle")},
	}}
	for i := range b.Sections {
		b.Sections[i].all = b.Sections[i].id()
	}
	return b
}

func always(time.Time, *View) (bool, string) { return true, "" }

func mayWriteNow(_ time.Time, v *View) (bool, string) {
	return v.mayWrite(), "the server cannot be writable"
}

func handingOver(_ time.Time, v *View) (bool, string) {
	return v.Handover != nil, "no hand-over is in progress"
}

func shuttingDown(_ time.Time, v *View) (bool, string) {
	return !v.Shutdown.IsZero(), "the agent is not shutting down"
}

func taskRuns(_ time.Time, v *View) (bool, string) {
	return v.Task != nil, "no task runs on the server"
}

func foundingNow(_ time.Time, v *View) (bool, string) {
	return v.Initialize.Mine != nil || v.Initialize.Founded, "we hold no right to bootstrap the cluster"
}

func isEmpty(_ time.Time, v *View) (bool, string) {
	return v.noData(), "the data directory holds a cluster"
}

func holdsKey(_ time.Time, v *View) (bool, string) {
	return (v.holds() || v.Lease.State == LeaseDoubt) && !v.Settings.StandbyCluster, "we do not hold the leader key"
}

func isVacant(_ time.Time, v *View) (bool, string) { return v.vacant(), "there is a leader key" }
