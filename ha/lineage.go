package ha

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// How the log of this server is compared with the leader's: when that is due, what came of it, and how long it is waited for.

// lineageWanted reports whether our log has to be compared with the leader's before the next step.
func (v *View) lineageWanted(now time.Time) bool {
	if v.running() {
		if v.repointed() || v.foundStarting() {
			return v.verdict().Divergence == postgres.DivergenceUnknown
		}
		silent := v.Local.NotStreaming
		return v.standby() && !silent.IsZero() && !v.comparedForArchive() && !v.before(now, v.lineageAt())
	}
	if v.Local.Cloned {
		return false
	}
	if v.strayHistory() && (v.Rejoin.Lineage == nil || v.Rejoin.Lineage.InRecovery) {
		return true
	}
	if _, _, ok := postgres.StandingOf(v.Local.Obs); !ok && (v.Local.Obs.Standby || v.Rejoin.Recovered) {
		return false // only a start, as a standby of nobody, brings its log to an end that can be compared
	}
	return v.Rejoin.Lineage == nil || v.verdict().Divergence == postgres.DivergenceUnknown
}

// comparedForArchive reports whether a standby that never streams knows the history of the leader's
// present timeline. The lack of a stream is no reason to ask again.
func (v *View) comparedForArchive() bool {
	l, m := v.Rejoin.Lineage, v.leaderMember()
	return v.Settings.Tags.NoStream && !v.leadsStandbys() && l != nil && m != nil &&
		postgres.Timeline(m.Data.Timeline) <= l.Timeline && v.verdict().Divergence != postgres.DivergenceUnknown
}

// lineageAt is when the log of a running standby without a stream is to be compared with the leader's; zero: it streams.
func (v *View) lineageAt() time.Time {
	silent, again := v.Local.NotStreaming, v.Rejoin.At.Add(v.Settings.LoopWait)
	switch at := silent.Add(notStreamingPatience); {
	case silent.IsZero():
		return time.Time{}
	case at.After(again):
		return at
	}
	return again
}

// verdict judges our log against the leader's, as far as known.
func (v *View) verdict() postgres.Verdict {
	if v.Local.Cloned {
		return postgres.Verdict{Divergence: postgres.DivergenceNone, Reason: "the server was cloned a moment ago"}
	}
	if v.archiveOnly() {
		return postgres.Verdict{Divergence: postgres.DivergenceNone, Reason: "there is only an archive, and no server to compare with"}
	}
	if v.Rejoin.Lineage == nil {
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: "the leader was not asked yet"}
	}
	s, why, ok := postgres.StandingOf(v.Local.Obs)
	if !ok {
		return postgres.Verdict{Divergence: postgres.DivergenceUnknown, Reason: why}
	}
	return postgres.Diverged(s, *v.Rejoin.Lineage)
}

// lineagePatience is how long a server that is down waits for the leader to tell its history before it is started without. A copy that was
// never consistent waits for as long as there is a leader: of nobody, it may never let anybody in. So does one that PostgreSQL itself says
// does not fit.
const lineagePatience = 10 * time.Second

// comparedInVain reports whether our server, which is down, has waited long enough for the comparison.
func (v *View) comparedInVain(now time.Time) bool {
	first := v.Rejoin.First
	if v.running() || v.Local.Obs.NeverConsistent || v.strayHistory() || first.IsZero() {
		return false
	}
	return !v.before(now, first.Add(lineagePatience))
}

// logGone reports whether the leader has no more of the log that our server needs next. Its WAL receiver says all the same that it streams,
// for a moment each time that it tries.
func (v *View) logGone() bool {
	p, known := v.Local.position()
	return v.Rejoin.Gone != 0 && !(known && p.LSN > v.Rejoin.Gone)
}

// lineagePause grows with the attempts in vain.
func (v *View) lineagePause() time.Duration {
	return min(time.Duration(max(v.Rejoin.Tries, 1))*3*retry, v.Settings.LoopWait)
}

// aheadOf reports whether we have passed a timeline switch that a server in recovery has not reached
// yet, as when we read the archive and it is delayed. It may still take the same way.
func (v *View) aheadOf(up *postgres.Lineage) bool {
	s, _, known := postgres.StandingOf(v.Local.Obs)
	point, passed := s.History.SwitchPoint(up.Timeline)
	return known && passed && s.SystemID == up.SystemID && up.LSN < point
}
