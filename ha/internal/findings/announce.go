package findings

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
)

// patience is how long a finding of a patient kind lasts before the log gets it.
const patience = time.Minute

// Announcer decides which findings the log gets. The zero value has announced none.
type Announcer struct{ announced []finding.Finding }

// Next compares the current findings with those that were announced. A finding whose severity has
// risen begins again.
func (a *Announcer) Next(now time.Time, current []finding.Finding) (begun, ended []finding.Finding) {
	if slices.Equal(current, a.announced) {
		return nil, nil
	}
	var next []finding.Finding
	for _, f := range current {
		old, known := findSame(a.announced, f)
		switch {
		case !known && catalog.Of(f.Kind).Patient && now.Sub(f.Since) < patience:
			continue
		case !known || f.Severity.Compare(old.Severity) > 0:
			begun = append(begun, f)
		}
		next = append(next, f)
	}
	for _, f := range a.announced {
		if _, holds := findSame(current, f); !holds {
			ended = append(ended, f)
		}
	}
	a.announced = next
	return begun, ended
}
