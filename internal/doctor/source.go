package doctor

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// SourceFacts compare a member of a standby cluster with the server that standby_cluster names.
// After a demotion that server is a standby too, and must get the end of the WAL before its cluster
// is promoted.
type SourceFacts struct {
	End        postgres.Position `json:"end"`               // of the member's WAL; zero if not known yet
	Reached    postgres.Position `json:"reached"`           // by the source; the furthest of its hosts
	IsPromoted bool              `json:"promoted"`          // the source, or its upstream, is a primary of its own
	Problem    string            `json:"problem,omitempty"` // why no host has told its position
}

// IsComplete reports whether the source is known to have all of the member's WAL.
func (f *SourceFacts) IsComplete() bool {
	return f.End.LSN != 0 && f.Reached.Timeline == f.End.Timeline && f.Reached.LSN >= f.End.LSN
}

// askSource asks all hosts of the source at once. Those of the member's own cluster prove nothing.
func (m *Member) askSource(ctx context.Context, st *ha.Status) *SourceFacts {
	f, source, sql := &SourceFacts{}, st.Settings.Standby, st.Observed.SQL
	if !st.Settings.StandbyCluster || source.Host == "" {
		return &SourceFacts{Problem: "standby_cluster names no host"}
	}
	if st.Observed.Control == nil {
		return f
	}
	if sql != nil && sql.InRecovery && !sql.LowerBound {
		f.End = sql.Position()
	}
	ctx, cancel := context.WithTimeout(ctx, firstTimeout)
	defer cancel()
	hosts := strings.Split(source.Host, ",")
	answers, errs := make([]*postgres.Lineage, len(hosts)), make([]error, len(hosts))
	siblings := siblingsOf(st)
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() { answers[i], errs[i] = m.Server.Lineage(ctx, host, cmp.Or(source.Port, 5432), siblings) })
	}
	all.Wait()
	for i, l := range answers {
		switch {
		case errs[i] != nil:
			f.Problem = hosts[i] + ": " + describe(errs[i])
		case l.SystemID != st.Observed.Control.SystemID:
			f.Problem = hosts[i] + " belongs to an unrelated cluster"
		default:
			f.add(l)
		}
	}
	if f.Reached.Timeline != 0 {
		f.Problem = ""
	}
	return f
}

// siblingsOf returns the addresses of the other members' servers.
func siblingsOf(st *ha.Status) (all []postgres.Upstream) {
	for i := range st.Cluster.Members {
		m := &st.Cluster.Members[i]
		if host, port := serverAddress(m); host != "" && m.Name != st.Name {
			all = append(all, postgres.Upstream{Host: host, Port: port})
		}
	}
	return all
}

// add takes the answer of one host into account.
func (f *SourceFacts) add(l *postgres.Lineage) {
	f.IsPromoted = f.IsPromoted || !l.InRecovery || f.End.Timeline != 0 && l.Timeline > f.End.Timeline
	if cmp.Or(cmp.Compare(l.Timeline, f.Reached.Timeline), cmp.Compare(l.LSN, f.Reached.LSN)) > 0 {
		f.Reached = postgres.Position{Timeline: l.Timeline, LSN: l.LSN}
	}
}
