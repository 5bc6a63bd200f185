package state

import "github.com/tanist-ha/tanist/postgres"

// LineageVerdict judges our log against the leader's, as far as known.
func (v *View) LineageVerdict() postgres.Verdict {
	if v.Local.Cloned {
		return postgres.Verdict{Divergence: postgres.DivergenceNone, Reason: "the server was cloned a moment ago"}
	}
	if v.FollowsArchiveOnly() {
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

// aheadOf reports whether we have passed a timeline switch that a server in recovery has not
// reached yet, as when we read the archive and it is delayed. It may still take the same way.
func aheadOf(v *View, up *postgres.Lineage) bool {
	s, _, known := postgres.StandingOf(v.Local.Obs)
	point, passed := s.History.SwitchPoint(up.Timeline)
	return known && passed && s.SystemID == up.SystemID && up.LSN < point
}
