package operate

import (
	"errors"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// hungDiskPatience is how long a command waits for the work of a member whose disk hangs.
const hungDiskPatience = 30 * time.Second

// hungDisks has the time at which the key of each member began to show a disk that hangs.
type hungDisks map[string]time.Time

// check warns when a disk of the member begins to hang, and fails if that lasts. keys are empty if
// the DCS could not be read: the members' work does not need it.
func (h hungDisks) check(keys *dcs.Cluster, name string, now time.Time, report reporter) error {
	m, _ := memberNamed(*keys, name)
	own := m.Data.TanistFindings
	switch i := slices.IndexFunc(own, func(f finding.Finding) bool { return f.Kind == finding.DiskHangs }); {
	case len(keys.Members) == 0: // unknown
	case i < 0:
		delete(h, name)
	case h[name].IsZero():
		h[name] = now
		report.printf(Warning, name, "%s; waiting up to %v for it", own[i].Message, hungDiskPatience)
	case now.Sub(h[name]) >= hungDiskPatience:
		return withHint(errors.New(own[i].Message), own[i].Remedy)
	}
	return nil
}
