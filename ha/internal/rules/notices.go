package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// Notices lists everything that an operator should know.
func Notices(now time.Time, v *state.View) []string {
	n := append(SettingsNotices(v), watchdogNotices(now, v)...)
	n = append(n, PauseNotices(now, v)...)
	n = append(n, slotNotices(v)...)
	if !v.Settings.Sync.Demand { // otherwise SettingsNotices has them, and they are logged
		n = append(n, syncNotices(v)...)
	}
	n = append(n, v.Store.Cluster.Problems...)
	if v.Self.ConnURL == "" {
		n = append(n, "this node publishes no ConnURL: no other member can clone its server or stream from it")
	}
	if v.Self.APIURL == "" {
		n = append(n, "this node publishes no APIURL: the other members treat it as dead in an election")
	}
	if v.StoreChanged() {
		n = append(n, v.Changed.Why+"; that store has no leader yet")
	}
	n = append(n, v.Local.Obs.LeftOut...)
	if v.Local.Obs.Problem != "" {
		n = append(n, v.Local.Obs.Problem)
	}
	if why := v.Local.Obs.LockedOut; why != "" {
		// Same wording as in tanistctl, so that it is shown only once.
		n = append(n, "the server of "+v.Self.Name+" rejects its agent's connections: "+why)
	}
	n = append(n, HealthNotices(v)...)
	n = append(n, StandbyNotices(v)...)
	if p := unarchivedWALProblem(v); p != "" {
		// Same wording as in tanistctl, so that it is shown only once.
		n = append(n, "WAL of "+v.Self.Name+" was not archived: "+p)
	}
	if j := v.ClockJump; !j.At.IsZero() {
		n = append(n, j.String())
	}
	if v.Configured.Problem != "" {
		n = append(n, "the settings could not be applied to the server: "+v.Configured.Problem)
	}
	return n
}

// SettingsNotices describe the parts of the configuration that are not in force, or cannot work.
func SettingsNotices(v *state.View) []string {
	n := slices.Clone(v.Settings.Notices)
	if v.ConfigRefused != "" {
		n = append(n,
			"the dynamic configuration cannot be used, and the last valid one stays in effect: "+v.ConfigRefused)
	}
	if v.Mixed && v.Asked.TTL != v.Settings.TTL {
		n = append(n, fmt.Sprintf("ttl is %s instead of %s, because a member does not say that it runs tanist",
			v.Settings.TTL, v.Asked.TTL))
	}
	if v.Settings.Sync.Demand {
		n = append(n, syncNotices(v)...)
	}
	if v.Settings.Postgres.UseSlots {
		n = append(n, SlotNameClashes(v.Store.Cluster.Members)...)
	}
	return n
}

// HealthNotices describe the server's health problems, in the wording of tanistctl list.
func HealthNotices(v *state.View) []string {
	if text := healthSummary(v); text != "" {
		return []string{"the server of " + v.Self.Name + " is unhealthy: " + text}
	}
	return nil
}

// PauseReminderAfter is how long a cluster or a member is in maintenance mode before operators get
// a reminder.
const PauseReminderAfter = time.Hour

// PauseNotices remind operators of a long maintenance mode without an end time.
func PauseNotices(now time.Time, v *state.View) []string {
	since := v.Pause.Since
	if since.IsZero() || !v.Settings.PausedUntil.IsZero() || v.Before(now, since.Add(PauseReminderAfter)) {
		return nil
	}
	return []string{fmt.Sprintf("maintenance mode has been on since %s: "+
		"no member takes over if the primary fails (hint: tanistctl resume %s)",
		isotime.Seconds(since.UTC()), v.Self.Scope)}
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
