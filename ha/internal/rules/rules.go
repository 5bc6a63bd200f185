package rules

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Standard lists all sections. The order is the policy. The rules that protect data come first.
// Then come those that keep facts fresh, which begin an action and let the next rules run. The last
// ones handle the situation that the node is in.
func Standard() []Section {
	return []Section{
		{
			Name:    "authority",
			Applies: authorityApplies,
			Rules:   authorityRules,
			Beside:  true,
		},
		{
			Name:    "watchdog",
			Applies: watchdogApplies,
			Rules:   watchdogRules,
			Beside:  true,
		},
		{
			Name:    "pulse",
			Applies: always,
			Rules:   pulseRules,
			Beside:  true,
			Paused:  allExcept("pulse.failsafe", "pulse.fence"),
		},
		{
			Name:    "drain",
			Applies: drainApplies,
			Rules:   drainRules,
			Beside:  true,
			Paused:  allRules,
		},
		{
			Name:    "pause",
			Applies: pauseApplies,
			Rules:   pauseRules,
			Beside:  true,
			Paused:  allRules,
		},
		{
			Name:    "busy",
			Applies: busyApplies,
			Rules:   busyRules,
			Beside:  true,
		},
		{
			Name:    "handover",
			Applies: handoverApplies,
			Rules:   handoverRules,
			Paused:  allRules,
		},
		{
			Name:    "shutdown",
			Applies: shutdownApplies,
			Rules:   shutdownRules,
			Paused:  onlyRules("shutdown.leave"),
		},
		{
			Name:    "start",
			Applies: always,
			Rules:   slices.Concat(startRules, replacedDataRules, earlierRunRules),
			Paused: allExcept(
				"start.accepted", "start.other-cluster", "start.forked", "start.ask-members", "start.replaced",
				"start.dismiss", "start.found-stopping", "start.stopped-outside", "start.read-only",
			),
		},
		{
			Name:    "order",
			Applies: orderApplies,
			Rules:   orderRules,
			Paused:  allExcept("order.due"),
			Local:   true,
		},
		{
			Name:    "failsafe",
			Applies: failsafeApplies,
			Rules:   failsafeRules,
		},
		{
			Name:    "task",
			Applies: taskApplies,
			Rules:   taskRules,
			Paused:  onlyRules("task.running"),
		},
		{
			Name:    "found",
			Applies: foundApplies,
			Rules:   foundRules,
			Paused:  allRules,
		},
		{
			Name:    "member",
			Applies: memberApplies,
			Rules:   memberRules,
		},
		{
			Name:    "empty",
			Applies: emptyApplies,
			Rules:   emptyRules,
			Local:   true,
		},
		{
			Name:    "wiped",
			Applies: wipedApplies,
			Rules:   wipedRules,
			Paused:  allRules,
		},
		{
			Name:    "paused",
			Applies: pausedApplies,
			Rules:   pausedRules,
			Paused:  allRules,
		},
		{
			Name:    "sync",
			Applies: syncApplies,
			Rules:   syncRules,
			Beside:  true,
			Paused:  allExcept("sync.promote", "sync.old-sender", "sync.prompt"),
		},
		{
			Name:    "remote",
			Applies: remoteApplies,
			Rules:   slices.Concat(remoteRules, sourceNameRules),
			Paused:  allExcept("remote.demote"),
		},
		{
			Name:    "leader",
			Applies: leaderApplies,
			Rules:   slices.Concat(leaderRules, runningLeaderRules),
			Paused: onlyRules(
				"leader.system-id", "leader.not-ready", "leader.request-failed", "leader.request-odd",
				"leader.config", "leader.history", "leader.checkpoint", "leader.catch-up", "leader.idle",
			),
		},
		{
			Name:    "vacant",
			Applies: vacantApplies,
			Rules:   slices.Concat(vacantRules, raceRules),
			Local:   true,
		},
		{
			Name:    "follow",
			Applies: always,
			Rules:   followRules,
			Paused: onlyRules(
				"follow.own-key", "follow.leader-unready", "follow.lineage", "follow.unrelated",
				"follow.not-ready", "follow.upstream", "follow.idle",
			),
			Local: true,
		},
	}
}

// Rule is one row of the rulebook. Its comment in the source is its documentation for operators.
type Rule struct {
	ID    state.RuleID
	Check func(now time.Time, v *state.View) Verdict
}

// checkFunc is the function of a rule.
type checkFunc = func(now time.Time, v *state.View) Verdict

// inParallel wraps the check of a rule whose actions all use one lane and run in parallel with
// everything else. While they cannot begin, the next rules are evaluated.
func inParallel(lane state.Lane, check checkFunc) checkFunc {
	return func(now time.Time, v *state.View) Verdict {
		if !v.IsLaneFree(lane) {
			return pass(v.Lanes[lane].Name + " is in progress")
		}
		d := check(now, v)
		d.parallel = true
		return d
	}
}

// reportsFailure wraps the check of a rule that decides only when something has failed. Its
// decisions are logged as warnings.
func reportsFailure(check checkFunc) checkFunc {
	return func(now time.Time, v *state.View) Verdict {
		d := check(now, v)
		d.failure = true
		return d
	}
}

// Section is a list of rules for one situation. Applies reports whether the section is evaluated,
// and returns the reason to show if it is not.
type Section struct {
	Name    string
	Applies func(now time.Time, v *state.View) (bool, string)
	Rules   []Rule
	// Beside says that the actions of its rules run in parallel with everything else. While one
	// cannot start, the next rules are evaluated. In other sections the node waits for it.
	Beside bool
	// Paused selects the rules that apply in maintenance mode, nil for none. The rulebook enforces
	// it, so that no rule has to check.
	Paused func(state.RuleID) bool
	// Local says that Paused also applies while only this member is paused.
	Local bool
}

func always(time.Time, *state.View) (bool, string) { return true, "" }

// allRules selects all rules of a section, for Section.Paused.
func allRules(state.RuleID) bool { return true }

func allExcept(ids ...state.RuleID) func(state.RuleID) bool {
	return func(id state.RuleID) bool { return !slices.Contains(ids, id) }
}

func onlyRules(ids ...state.RuleID) func(state.RuleID) bool {
	return func(id state.RuleID) bool { return slices.Contains(ids, id) }
}
