package rules

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// This file is about comparing our WAL history with the leader's: when to compare, what the result
// means, and how long to wait for it.

// needsLineageCheck reports whether our WAL has to be compared with the leader's before the next
// step.
func needsLineageCheck(now time.Time, v *state.View) bool {
	if v.IsRunning() {
		// follow.upstream gives the archive back (safety 15.2), and waits for the comparison too.
		regainsArchive := !v.Settings.Tags.NoStream && !v.FollowsArchiveOnly() && needsNewArchiveLimit(now, v)
		if v.NeedsNewUpstream() || isIncompleteCopyStarting(v) || unopenedLacksUpstream(v) || v.IsLineageOutdated() ||
			regainsArchive ||
			v.IsStandby() && awaitsLeaderPosition(v) && v.LineageVerdict().Divergence == postgres.DivergenceUnknown {
			return v.LineageVerdict().Divergence == postgres.DivergenceUnknown
		}
		if v.Local.Obs.Unopened != nil { // nothing shows whether it streams
			return !v.Before(now, v.Rejoin.At.Add(v.Settings.LoopWait))
		}
		silent := v.Local.NotStreaming
		return v.IsStandby() && !silent.IsZero() && !isArchiveStandbyChecked(v) && !v.Before(now, nextLineageCheck(v))
	}
	if v.Local.Cloned { // it needs no comparison, so one attempt to learn the leader's position will do
		return awaitsLeaderPosition(v) && v.Rejoin.Lineage == nil && v.Rejoin.Tries == 0
	}
	if refusesTimelineHistory(v) && (v.Rejoin.Lineage == nil || v.Rejoin.Lineage.InRecovery) {
		return true
	}
	needsNoRecovery := v.Local.Obs.Standby || v.Rejoin.Recovered || v.Internal.Data.Replaced != ""
	if _, _, ok := postgres.StandingOf(v.Local.Obs); !ok && needsNoRecovery {
		return false // its WAL has no comparable end until it is started without an upstream
	}
	return v.Rejoin.Lineage == nil || v.LineageVerdict().Divergence == postgres.DivergenceUnknown
}

// describeComparison is the sentence for a comparison with the leader's WAL. It keeps the cause in
// view while a failed one is repeated.
func describeComparison(v *state.View) string {
	const text = "comparing our WAL history with the leader's"
	if r := &v.Rejoin; r.Tries > 0 && r.Problem != "" {
		return text + " again; the last attempt failed: " + r.Problem
	}
	return text
}

// RepeatsComparison reports whether a decision only waits for a comparison with the leader's WAL,
// or repeats one that has failed or whose standby still does not stream. That is no change.
func RepeatsComparison(v *state.View, rule state.RuleID, do []state.Action) bool {
	if rule == "task.running" {
		return v.Task != nil && v.Task.Task.Kind == postgres.TaskLineage
	}
	silent := v.Local.NotStreaming
	stillSilent := v.Rejoin.Lineage != nil &&
		(!silent.IsZero() && v.Rejoin.At.After(silent) || v.Local.Obs.Unopened != nil)
	return rule == "follow.lineage" && len(do) > 0 && (v.Rejoin.Tries > 0 || stillSilent)
}

// isArchiveStandbyChecked reports whether a standby that never streams knows the history of the
// leader's present timeline. The lack of a stream is no reason to ask again.
func isArchiveStandbyChecked(v *state.View) bool {
	l, m := v.Rejoin.Lineage, v.LeaderMember()
	return v.Settings.Tags.NoStream && !v.IsStandbyLeader() && l != nil && m != nil &&
		postgres.Timeline(m.Data.Timeline) <= l.Timeline && v.LineageVerdict().Divergence != postgres.DivergenceUnknown
}

// nextLineageCheck is when the WAL of a running standby without a stream is next compared with the
// leader's. It is zero while the standby streams.
func nextLineageCheck(v *state.View) time.Time {
	silent := v.Local.NotStreaming
	if silent.IsZero() {
		return time.Time{}
	}
	return latest(v.Rejoin.At.Add(v.Settings.LoopWait), silent.Add(notStreamingGrace))
}

// lineageTimeout is how long a stopped server waits for the leader's history before it is started
// without it. A copy that was never consistent waits for as long as there is a leader, because
// without an upstream it may never accept connections. So does one whose timeline history
// PostgreSQL refuses.
const lineageTimeout = 10 * time.Second

// lineageCheckTimedOut reports whether our stopped server has waited long enough for the
// comparison.
func lineageCheckTimedOut(now time.Time, v *state.View) bool {
	first := v.Rejoin.First
	if v.IsRunning() || v.Local.Obs.NeverConsistent || refusesTimelineHistory(v) || first.IsZero() {
		return false
	}
	return wasJustDemoted(v) || !v.Before(now, first.Add(lineageTimeout))
}

// wasJustDemoted reports whether our server is down because its cluster became a standby cluster.
// The source may then have no primary to compare with: it is promoted only after our server runs.
func wasJustDemoted(v *state.View) bool {
	stop, start := v.LastResult(postgres.TaskStop), v.LastResult(postgres.TaskStart)
	return v.IsStandbyLeader() && stop != nil && stop.Why == state.WhyStandby &&
		(start == nil || start.At.Before(stop.At))
}

// lineageBackoff grows with the number of failed attempts, until a leader that was still being
// promoted publishes that it is the primary. In strict mode its commits wait for this standby.
func lineageBackoff(v *state.View) time.Duration {
	tries := max(v.Rejoin.Tries, 1)
	l, leader := v.Rejoin.Lineage, v.LeaderMember()
	if l != nil && l.InRecovery && leader != nil && leader.Data.Role == dcs.RolePrimary {
		tries = 1
	}
	return min(time.Duration(tries)*3*state.RetryInterval, v.Settings.LoopWait)
}

// notStreamingGrace is how long a running standby may be without a stream before its WAL is
// compared with the leader's.
const notStreamingGrace = 3 * time.Second

// hasDiverged reports whether our data directory has to be rewound or replaced.
func hasDiverged(v *state.View) (postgres.Verdict, bool) {
	d := v.LineageVerdict()
	return d, d.Divergence == postgres.DivergenceRewind || d.Divergence == postgres.DivergenceClone
}

// refusesTimelineHistory reports whether PostgreSQL itself refuses to start on this WAL, although
// no divergence was detected. PostgreSQL follows the newest timeline that has a history file in
// pg_wal or in the archive, even an abandoned one. Such a server never starts again.
func refusesTimelineHistory(v *state.View) bool {
	return v.LeaderReady() && v.LineageVerdict().Divergence != postgres.DivergenceUnrelated &&
		v.Local.Internal.Refusals >= 3
}

// isIncompleteCopyStarting reports whether a copy that was never consistent runs and accepts no
// connections, while no start of ours is in progress.
func isIncompleteCopyStarting(v *state.View) bool {
	o := &v.Local.Obs
	return v.IsRunning() && o.SQL == nil && o.Accepting == postgres.AcceptingStarting && o.NeverConsistent
}

// unopenedLacksUpstream reports whether a standby that admits nobody needs a new upstream.
func unopenedLacksUpstream(v *state.View) bool {
	l := &v.Local
	if l.Obs.Unopened == nil {
		return false
	}
	u := v.Upstream()
	return u != nil && (!l.UpstreamSet || l.Upstream == nil || *u != *l.Upstream)
}

// awaitsLeaderPosition reports whether the mark on our data has no end yet.
func awaitsLeaderPosition(v *state.View) bool {
	return v.Internal.Data.Replaced != "" && v.Internal.Data.Until.LSN == 0 && !state.IsForked(v)
}
