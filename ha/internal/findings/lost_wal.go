package findings

import (
	"time"

	"github.com/tanist-ha/tanist/finding"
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
// problem describes the last loss, and is empty if there was none.
func (l *LostWAL) Fade(now time.Time, problem string, filesWait bool, all []finding.Finding) []finding.Finding {
	if problem != l.problem {
		l.problem, l.since = problem, now
	}
	if l.problem == "" || now.Sub(l.since) < lostWALPeriod || filesWait {
		return all
	}
	for i := range all {
		if all[i].Kind == finding.WALNotArchived {
			all[i].Severity = finding.Info
		}
	}
	return all
}
