// Package report turns a [state.View] into what operators read: findings, the texts of the member
// key, and Patroni's log lines. It is pure like the rules, and decides nothing.
package report

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// Findings lists everything that the view tells an operator about this member. Its Since is zero
// unless the view knows it.
func Findings(now time.Time, v *state.View) []finding.Finding {
	return slices.Concat(
		causes(v).Findings(v.Self.Name), healthFindings(v), settingsFindings(v), nodeFindings(now, v),
		watchdogFindings(now, v), pauseFindings(now, v), SlotFindings(v), syncFindings(v), standbyFindings(v),
		upgradeFindings(v), failedUpgradeFindings(now, v), dataFindings(v), reinitFindings(now, v),
	)
}

// settingsFindings describe the parts of the configuration that are not in force, or cannot work.
func settingsFindings(v *state.View) []finding.Finding {
	me := v.Self.Name
	all := keyfindings.OfSettings(me, &v.Settings)
	if v.ConfigRefused != "" {
		all = append(all, keyfindings.ConfigRefused(me, v.ConfigRefused))
	}
	if v.Mixed && v.Asked.TTL != v.Settings.TTL {
		all = append(all, finding.Newf(finding.TTLDiffers, me,
			"ttl is %s instead of %s, because a member is not known to run tanist", v.Settings.TTL, v.Asked.TTL))
	}
	for _, text := range v.Local.Obs.LeftOut {
		all = append(all, finding.New(finding.ConfigNotApplied, me, text))
	}
	if problem := v.Configured.Problem; problem != "" {
		all = append(all,
			finding.New(finding.ConfigNotApplied, me, "the settings could not be applied to the server: "+problem))
	}
	return all
}

// clockJumpPeriod is how long a jump of the wall clock is reported.
const clockJumpPeriod = time.Hour

// nodeFindings are about the node's addresses, its store and its clock.
func nodeFindings(now time.Time, v *state.View) (all []finding.Finding) {
	me := v.Self.Name
	if v.Self.ConnURL == "" {
		all = append(all, finding.New(finding.NoAddress, me,
			"this node publishes no ConnURL: no other member can clone its server or stream from it"))
	}
	if v.Self.APIURL == "" {
		all = append(all, finding.New(finding.NoAddress, me,
			"this node publishes no APIURL: the other members treat it as dead in an election"))
	}
	if v.StoreChanged() {
		all = append(all, finding.New(finding.StoreReplaced, me, v.Changed.Why+"; that DCS has no leader yet"))
	}
	if j := v.ClockJump; !j.At.IsZero() && v.Before(now, j.At.Add(clockJumpPeriod)) {
		all = append(all, datedFinding(j.At, finding.New(finding.ClockJumped, me, j.String())))
	}
	return all
}

// PauseReminderAfter is how long a cluster or a member is in maintenance mode before operators get
// a reminder.
const PauseReminderAfter = time.Hour

// pauseFindings report a maintenance mode that is well past its end time, or is long and has none.
func pauseFindings(now time.Time, v *state.View) []finding.Finding {
	since, end := v.Pause.Since, v.Settings.PausedUntil
	if !since.IsZero() && !end.IsZero() && !v.Before(now, end.Add(2*v.LongestTTL(now))) {
		return []finding.Finding{datedFinding(end, finding.Newf(finding.PauseForgotten, "",
			"maintenance mode is still on after its end time: there is no automatic failover "+
				"(hint: tanistctl resume %s ends it, or says what prevents that)", v.Self.Scope))}
	}
	if since.IsZero() || !end.IsZero() || v.Before(now, since.Add(PauseReminderAfter)) {
		return nil
	}
	return []finding.Finding{datedFinding(since, finding.Newf(finding.PauseForgotten, "",
		"maintenance mode has been on for over an hour: "+
			"no member takes over if the primary fails (hint: tanistctl resume %s)", v.Self.Scope))}
}

func datedFinding(since time.Time, f finding.Finding) finding.Finding {
	f.Since = since
	return f
}

// Sentences formats findings for the fields that hold plain text.
func Sentences(all []finding.Finding) (texts []string) {
	for _, f := range all {
		texts = append(texts, f.String())
	}
	return texts
}
