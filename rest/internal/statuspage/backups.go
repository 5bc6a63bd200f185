package statuspage

import (
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/isotime"
)

// backupModes say what can be restored, with times in the zone of the schedule.
func backupModes(s Snapshot, findings []finding.Finding) (modes []Mode) {
	zone, _ := schedule.Zone(overview.InForce(s.Cluster).Backups) // a mistake is a finding
	show := func(t time.Time) string { return isotime.ForPeople(t.In(zone)) }
	if from := schedule.RestorableFrom(&s.Cluster); !from.IsZero() {
		text := "restorable from " + show(from.Add(time.Minute-time.Second)) // rounded up
		window := Mode{text + ", if the archive has no gap", Unknown}
		if slices.ContainsFunc(findings, func(f finding.Finding) bool { return catalog.Of(f.Kind).OfArchive }) {
			window = Mode{text + ", but the archive may be incomplete", Warning}
		}
		modes = append(modes, window)
	}
	b := schedule.RecordOf(&s.Cluster)
	last, next := b.Full.Success, nextBackup(b)
	if b.Incremental.Success.Ended.After(last.Ended) {
		last = b.Incremental.Success
	}
	if last.ID != "" {
		modes = append(modes, Mode{last.Kind.Noun() + " at " + show(last.Ended), Unknown})
	}
	if b.Running.ID != "" {
		modes = append(modes, Mode{b.Running.Kind.Noun() + " running on " + b.Running.Member, Info})
	} else if !next.IsZero() {
		modes = append(modes, Mode{"next backup at " + show(next), Unknown})
	}
	if v := s.Cluster.CurrentVerified(); v != nil {
		text := fmt.Sprintf("restore verified at %s, in %v", show(v.At), v.Took.Round(time.Second))
		modes = append(modes, Mode{text, Unknown})
	}
	return modes
}

// nextBackup is the next due time or retry, or zero if there is none.
func nextBackup(b dcs.Backups) (next time.Time) {
	for _, at := range []time.Time{b.Full.Next, b.Full.TryAt, b.Incremental.Next, b.Incremental.TryAt} {
		if !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	return next
}
