package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// How the log of this server is compared with the leader's: when that is due, what came of it, and
// how long it is waited for.

// lineageWanted reports whether our log has to be compared with the leader's before the next step.
func lineageWanted(now time.Time, v *state.View) bool {
	if v.IsRunning() {
		if v.NeedsNewUpstream() || foundStarting(v) {
			return v.LineageVerdict().Divergence == postgres.DivergenceUnknown
		}
		silent := v.Local.NotStreaming
		return v.IsStandby() && !silent.IsZero() && !comparedForArchive(v) && !v.Before(now, lineageAt(v))
	}
	if v.Local.Cloned {
		return false
	}
	if strayHistory(v) && (v.Rejoin.Lineage == nil || v.Rejoin.Lineage.InRecovery) {
		return true
	}
	if _, _, ok := postgres.StandingOf(v.Local.Obs); !ok && (v.Local.Obs.Standby || v.Rejoin.Recovered) {
		return false // only a start, as a standby of nobody, brings its log to an end that can be compared
	}
	return v.Rejoin.Lineage == nil || v.LineageVerdict().Divergence == postgres.DivergenceUnknown
}

// comparedForArchive reports whether a standby that never streams knows the history of the leader's
// present timeline. The lack of a stream is no reason to ask again.
func comparedForArchive(v *state.View) bool {
	l, m := v.Rejoin.Lineage, v.LeaderMember()
	return v.Settings.Tags.NoStream && !v.IsStandbyLeader() && l != nil && m != nil &&
		postgres.Timeline(m.Data.Timeline) <= l.Timeline && v.LineageVerdict().Divergence != postgres.DivergenceUnknown
}

// lineageAt is when the log of a running standby without a stream is to be compared with the
// leader's; zero: it streams.
func lineageAt(v *state.View) time.Time {
	silent, again := v.Local.NotStreaming, v.Rejoin.At.Add(v.Settings.LoopWait)
	switch at := silent.Add(notStreamingPatience); {
	case silent.IsZero():
		return time.Time{}
	case at.After(again):
		return at
	}
	return again
}

// LineagePatience is how long a server that is down waits for the leader to tell its history before
// it is started without. A copy that was never consistent waits for as long as there is a leader:
// of nobody, it may never let anybody in. So does one that PostgreSQL itself says does not fit.
const LineagePatience = 10 * time.Second

// comparedInVain reports whether our server, which is down, has waited long enough for the
// comparison.
func comparedInVain(now time.Time, v *state.View) bool {
	first := v.Rejoin.First
	if v.IsRunning() || v.Local.Obs.NeverConsistent || strayHistory(v) || first.IsZero() {
		return false
	}
	return !v.Before(now, first.Add(LineagePatience))
}

// logGone reports whether the leader has no more of the log that our server needs next. Its WAL
// receiver says all the same that it streams, for a moment each time that it tries.
func logGone(v *state.View) bool {
	p, known := state.LocalPosition(&v.Local)
	return v.Rejoin.Gone != 0 && !(known && p.LSN > v.Rejoin.Gone)
}

// lineagePause grows with the attempts in vain.
func lineagePause(v *state.View) time.Duration {
	return min(time.Duration(max(v.Rejoin.Tries, 1))*3*state.RetryInterval, v.Settings.LoopWait)
}
