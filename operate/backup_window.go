package operate

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
)

// RecoveryWindow is the range of time to which a cluster can be restored. Only
// [Cluster.VerifyRestore] proves that. The times are in the zone of the backup schedule.
type RecoveryWindow struct {
	// From is the end of the oldest backup that pgBackRest or Barman had after the agents' last
	// backup, and from which no gap is known. It is zero if that is unknown.
	From time.Time
	// To is the time of the last archived WAL. It is zero if the primary cannot tell. If EndsAtGap
	// is set, it is when the last segment before a gap was archived.
	To        time.Time
	EndsAtGap bool
	// Findings are those about the archive. They may shorten the window, or leave a gap in it.
	Findings []finding.Finding
	// Gaps name the WAL that the archive is missing, the newest first. Unchecked says why there may
	// be more, and is empty only if all WAL in the window was found. Both are for people.
	Gaps      []string
	Unchecked string
}

// RecoveryWindow asks the DCS and the primary. It does not read the repository, so it cannot know
// of WAL that the backup tool has dropped: see [Cluster.CheckRecoveryWindow].
func (c *Cluster) RecoveryWindow(ctx context.Context) (RecoveryWindow, error) {
	return c.recoveryWindow(ctx, false)
}

// CheckRecoveryWindow is [Cluster.RecoveryWindow], but also has the leader list pgBackRest's
// archive for gaps. That takes a request to each repository for each 4 GB of WAL, up to 400 GB. If
// it is not possible, the result says why.
func (c *Cluster) CheckRecoveryWindow(ctx context.Context) (RecoveryWindow, error) {
	return c.recoveryWindow(ctx, true)
}

func (c *Cluster) recoveryWindow(ctx context.Context, readsRepository bool) (w RecoveryWindow, err error) {
	keys, err := c.load(ctx)
	if err != nil {
		return w, err
	}
	w.From, w.Unchecked = schedule.RestorableFrom(&keys), "no primary answers"
	if leader := keys.Member(keys.LeaderName()); leader != nil {
		if facts := doctor.Ask(ctx, c.get, []dcs.Member{*leader}, doctor.ArchiveProbe)[0].Archive; facts != nil {
			if w.To, w.Unchecked = facts.LastTime, "the repository was not read"; readsRepository {
				c.lookForGaps(ctx, *leader, facts.LastFile, &w)
			}
		}
	}
	if !w.To.IsZero() && w.To.Before(w.From) { // From is rounded up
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

// lookForGaps shortens w. lastArchived was read before, so a complete archive has that file.
func (c *Cluster) lookForGaps(ctx context.Context, leader dcs.Member, lastArchived string, w *RecoveryWindow) {
	var found backup.Window
	decode := func(body []byte) bool {
		var answer struct{ Window json.RawMessage }
		return json.Unmarshal(body, &answer) == nil && json.Unmarshal(answer.Window, &found) == nil
	}
	endpoint, query := requestKey{command: "stanza", name: "check"}, "?last="+url.QueryEscape(lastArchived)
	err := c.askAgent(ctx, leader, endpoint, http.MethodGet, query, nil, decode)
	switch r, isRefusal := errors.AsType[*Refusal](err); {
	case isRefusal && r.Kind == Unsafe: // decode has failed
		w.Unchecked = "the agent of " + leader.Name + " cannot do that, which needs tanist 0.8.0 or newer"
	case err != nil:
		w.Unchecked = err.Error()
	default:
		w.From, w.Gaps, w.Unchecked = found.From, found.Gaps, found.Unchecked
		if w.EndsAtGap = !found.EndsAt.IsZero(); w.EndsAtGap {
			w.To = found.EndsAt
		}
	}
}
