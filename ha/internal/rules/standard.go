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
		{Name: "authority", Applies: authorityApplies, Rules: authorityRules, Beside: true},
		{Name: "watchdog", Applies: watchdogApplies, Rules: watchdogRules, Beside: true},
		{Name: "abort", Applies: abortApplies, Rules: abortRules},
		{
			Name:    "pulse",
			Applies: always,
			Rules:   slices.Concat(pulseRules, expiryRules, oldSenderRules, switchWALRules),
			Beside:  true,
			Custom:  evenPaused,
		},
		{Name: "drain", Applies: drainApplies, Rules: drainRules, Beside: true, Custom: evenPaused},
		{Name: "pause", Applies: pauseApplies, Rules: pauseRules, Beside: true, Custom: evenPaused},
		{Name: "busy", Applies: busyApplies, Rules: busyRules, Beside: true},
		{Name: "handover", Applies: handoverApplies, Rules: handoverRules, Custom: evenPaused},
		{Name: "shutdown", Applies: shutdownApplies, Rules: shutdownRules},
		{Name: "upgrade", Applies: upgradeApplies, Rules: upgradeRules},
		{
			Name:    "start",
			Applies: always,
			Rules:   slices.Concat(startRules, slowReadRules, unusableDataRules, replacedDataRules, earlierRunRules),
			Custom:  evenPaused,
		},
		{Name: "order", Applies: orderApplies, Rules: orderRules, Custom: evenPaused, Local: true},
		{Name: "failsafe", Applies: failsafeApplies, Rules: failsafeRules},
		{Name: "task", Applies: taskApplies, Rules: taskRules},
		{Name: "restore", Applies: restoreApplies, Rules: restoreRules},
		{Name: "found", Applies: foundApplies, Rules: foundRules, Custom: evenPaused},
		{Name: "member", Applies: memberApplies, Rules: memberRules},
		{Name: "empty", Applies: emptyApplies, Rules: emptyRules, Local: true},
		{Name: "wiped", Applies: wipedApplies, Rules: wipedRules, Custom: evenPaused},
		{Name: "paused", Applies: pausedApplies, Rules: pausedRules, Custom: evenPaused},
		{Name: "sync", Applies: syncApplies, Rules: syncRules, Beside: true, Custom: evenPaused},
		{
			Name:    "remote",
			Applies: remoteApplies,
			Rules:   slices.Concat(remoteRules, sourceNameRules),
			Custom:  evenPaused,
		},
		{Name: "leader", Applies: leaderApplies, Rules: slices.Concat(leaderRules, runningLeaderRules)},
		{Name: "vacant", Applies: vacantApplies, Rules: electionRules(), Local: true},
		{Name: "follow", Applies: always, Rules: slices.Concat(followRules, repairRules, standbyRules), Local: true},
	}
}

// electionRules are the section vacant. Most of them are checks of the gate, and pass while they
// are waived.
func electionRules() []Rule {
	all := slices.Concat(vacantRules, barringRules)
	for _, r := range writerRules {
		// A designated successor goes first after the rows for failsafe mode, which may refuse the
		// request that names it, and before the other rows.
		if r.id == "vacant.lease-alive" {
			all = append(all, precedenceRules...)
		}
		all = append(all, Rule{r.id, unlessPaused, r.check})
	}
	all = slices.Concat(all, waitingRules, raceRules)
	for i, r := range all {
		all[i].Check = func(now time.Time, v *state.View) Verdict {
			if why := waiverOf(now, v, "", r.ID); why != "" {
				return pass(why)
			}
			return refuseInsteadOfWaiting(now, v, r.ID, r.Check(now, v))
		}
	}
	return all
}

func always(time.Time, *state.View) (bool, string) { return true, "" }
