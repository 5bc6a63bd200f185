package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/postgres"
)

// Findings lists everything that the view tells an operator about this member. Its Since is zero
// unless the view knows it.
func Findings(now time.Time, v *state.View) []finding.Finding {
	return slices.Concat(
		keyFindings(now, v), healthFindings(v), settingsFindings(v), nodeFindings(now, v),
		watchdogFindings(now, v), pauseFindings(now, v), slotFindings(v), syncFindings(v), standbyFindings(v),
		upgradeFindings(v), dataFindings(v),
	)
}

// keyFindings are those that our member key has fields for.
func keyFindings(now time.Time, v *state.View) []finding.Finding {
	m := Member(v)
	all := keyfindings.OfMember(v.Self.Name, &m)
	for i := range all {
		if why := requiredWatchdogProblem(now, v); all[i].Kind == finding.WatchdogFailed && why != "" {
			all[i].Message += ", as " + why
		}
	}
	return all
}

func healthFindings(v *state.View) (all []finding.Finding) {
	me := v.Self.Name
	for _, a := range reportedHealthProblems(v) {
		all = append(all, finding.New(finding.Kind(a.Kind), me, keyfindings.UnhealthyPrefix(me)+a.Cause))
	}
	if closed := catchUpProblem(v); closed != "" {
		all = append(all, finding.New(finding.ClosedAfterCrash, me, keyfindings.UnhealthyPrefix(me)+closed))
	}
	isInProgress := v.Task != nil && v.Task.Task.Kind == v.Local.Obs.Unfinished // so not interrupted
	if problem := v.Local.Obs.Problem; problem != "" && !isInProgress {
		all = append(all, finding.New(finding.DataUnusable, me, problem))
	}
	if sql := v.Local.Obs.SQL; sql != nil {
		if major := postgres.Version(sql.ServerVersion).Major(); major > postgres.MaxMajor {
			all = append(all, finding.Newf(finding.VersionUntested, me,
				"%s runs PostgreSQL %d, and its agent was tested with versions up to %d", me, major, postgres.MaxMajor))
		}
	}
	return all
}

// settingsFindings describe the parts of the configuration that are not in force, or cannot work.
func settingsFindings(v *state.View) []finding.Finding {
	me := v.Self.Name
	all := keyfindings.OfSettings(me, v.Settings.Notices)
	if v.ConfigRefused != "" {
		all = append(all, keyfindings.ConfigRefused(me, v.ConfigRefused))
	}
	if v.Mixed && v.Asked.TTL != v.Settings.TTL {
		all = append(all, finding.Newf(finding.TTLDiffers, me,
			"ttl is %s instead of %s, because a member does not say that it runs tanist", v.Settings.TTL, v.Asked.TTL))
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
		all = append(all, finding.New(finding.StoreReplaced, me, v.Changed.Why+"; that store has no leader yet"))
	}
	if j := v.ClockJump; !j.At.IsZero() && v.Before(now, j.At.Add(clockJumpPeriod)) {
		all = append(all, datedFinding(j.At, finding.New(finding.ClockJumped, me, j.String())))
	}
	return all
}

// PauseReminderAfter is how long a cluster or a member is in maintenance mode before operators get
// a reminder.
const PauseReminderAfter = time.Hour

// pauseFindings remind operators of a long maintenance mode without an end time.
func pauseFindings(now time.Time, v *state.View) []finding.Finding {
	since := v.Pause.Since
	if since.IsZero() || !v.Settings.PausedUntil.IsZero() || v.Before(now, since.Add(PauseReminderAfter)) {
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

// unarchivedWALProblem says which of our WAL the archive lacks, temporarily or permanently. It is
// empty if none is known to be missing.
func unarchivedWALProblem(v *state.View) string {
	var parts []string
	if p := v.Local.ArchiveProblem; p != "" {
		parts = append(parts, p)
	}
	switch o := &v.Local.Obs; {
	case o.KeptAside != "":
		parts = append(parts, o.KeptAside)
	case o.Unarchived > 0 && v.FollowsArchiveOnly() && !v.StandbysArchive():
		parts = append(parts, fmt.Sprintf("%d WAL files at the end of its timeline are only in its pg_wal "+
			"(hint: its log says why; archive them by hand)", o.Unarchived))
	}
	return strings.Join(parts, "; ")
}
