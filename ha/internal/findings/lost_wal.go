package findings

import (
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// lostWALPeriod is how long lost WAL is a warning. The gap in the archive stays for ever, and only
// a new base backup makes it harmless, which the agent cannot see.
const lostWALPeriod = 7 * 24 * time.Hour

// LostWAL lets the finding about a gap in the archive fade.
type LostWAL struct {
	problem string
	since   time.Time
}

// Fade makes that finding in all an info once it is old, unless other files still wait.
func (l *LostWAL) Fade(now time.Time, local *state.LocalView, all []finding.Finding) []finding.Finding {
	if local.ArchiveProblem != l.problem {
		l.problem, l.since = local.ArchiveProblem, now
	}
	if l.problem == "" || now.Sub(l.since) < lostWALPeriod || local.Obs.KeptAside != "" || local.Obs.Unarchived > 0 {
		return all
	}
	for i := range all {
		if all[i].Kind == finding.WALNotArchived {
			all[i].Severity = finding.Info
		}
	}
	return all
}
