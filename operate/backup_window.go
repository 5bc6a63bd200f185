package operate

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// RecoveryWindow is the range of time to which a cluster can be restored. Only
// [Cluster.VerifyRestore] proves that. The times are in the zone of the backup schedule.
type RecoveryWindow struct {
	// From is the end of the oldest backup that pgBackRest or Barman had after the agents' last
	// backup. It is zero if that is unknown.
	From time.Time
	// To is the time of the last archived WAL. It is zero if the primary cannot tell.
	To time.Time
	// Findings are those about the archive. They may shorten the window, or leave a gap in it.
	Findings []finding.Finding
}

// RecoveryWindow asks the DCS and the primary. It does not read the repository.
func (c *Cluster) RecoveryWindow(ctx context.Context) (w RecoveryWindow, err error) {
	keys, err := c.load(ctx)
	if err != nil {
		return w, err
	}
	if leader := keys.Member(keys.LeaderName()); leader != nil {
		if facts := doctor.Ask(ctx, c.get, []dcs.Member{*leader}, doctor.ArchiveProbe)[0].Archive; facts != nil {
			w.To = facts.LastTime
		}
	}
	if w.From = schedule.RestorableFrom(&keys); !w.To.IsZero() && w.To.Before(w.From) { // From is rounded up
		w.To = w.From
	}
	zone, _ := schedule.Zone(overview.InForce(keys).Backups) // the agents report a mistake
	w.From, w.To = w.From.In(zone), w.To.In(zone)
	for _, f := range overview.FindingsAt(c.now(), keys) {
		if catalog.Of(f.Kind).OfArchive {
			w.Findings = append(w.Findings, f)
		}
	}
	return w, nil
}
