package rules

import (
	"time"

	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// After a synchronous leader, a standby may lead only if the others' answers prove that no
// acknowledged commit is missing here: each answer is a vote (package synchronous).

// quietSince is from when on nobody can have acknowledged anything: a store may end a session
// early, and its leader's server goes on until that one has heard.
func quietSince(now time.Time, v *state.View) time.Time {
	last := lastPrimary(v)
	if last == nil {
		return v.Vacancy.Since
	}
	if p := v.Peers[last.Name]; writesNoMore(&p.Answer) && !p.AskedAt.Before(v.Vacancy.Since) {
		return p.AskedAt
	}
	return v.Vacancy.Since.Add(v.LongestTTL(now))
}

// votes are what the members have said since nobody can acknowledge anything, as far as they know
// where their WAL ends.
func votes(now time.Time, v *state.View, self postgres.Position) []synchronous.Answer {
	var votes []synchronous.Answer
	quiet := quietSince(now, v)
	for name, p := range v.Peers {
		if a := &p.Answer; state.HasExactPositionSince(&p, quiet) && a.Position.Timeline != 0 &&
			!p.AskedAt.Before(quiet) && v.Before(now, p.At.Add(answerAge)) {
			votes = append(votes, synchronous.Answer{Name: name, Ahead: comparePositions(a.Position, self) > 0, Never: a.Tags.NoFailover})
		}
	}
	return votes
}

// pendingVoter is a member whose vote this node may get soon: its server starts, or replays its own
// WAL.
func pendingVoter(v *state.View, key synchronous.Key) string {
	all := key.Voters.With(key.Leader)
	for _, name := range all.Without(v.Self.Name) {
		if p := v.Peers[name]; all.Has(v.Self.Name) && catchesUp(&p.Answer) && !p.Undecided.IsZero() {
			return name
		}
	}
	return ""
}
