package doctor

import (
	"context"
	"testing"

	"github.com/tanist-ha/tanist/internal/doctor/inspection"
	"github.com/tanist-ha/tanist/postgres"
)

// sourceHosts are the servers of another cluster, by host.
type sourceHosts struct {
	inspection.Server
	byHost map[string]*postgres.Lineage
}

func (s sourceHosts) Lineage(
	_ context.Context, host string, _ int, _ []postgres.Upstream,
) (*postgres.Lineage, error) {
	if l := s.byHost[host]; l != nil {
		return l, nil
	}
	return nil, errRefused
}

// The member's WAL ends at 90 on timeline 2.
func TestSourceFacts(t *testing.T) {
	hosts := sourceHosts{byHost: map[string]*postgres.Lineage{
		"behind":    {SystemID: "7", InRecovery: true, Timeline: 2, LSN: 50},
		"complete":  {SystemID: "7", InRecovery: true, Timeline: 2, LSN: 90},
		"diverged":  {SystemID: "7", InRecovery: true, Timeline: 1, LSN: 200},
		"primary":   {SystemID: "7", Timeline: 2, LSN: 50},
		"cascaded":  {SystemID: "7", InRecovery: true, Timeline: 20, LSN: 50},
		"unrelated": {SystemID: "8", Timeline: 2, LSN: 90},
	}}
	for host, want := range map[string]struct{ isComplete, isPromoted, isUnknown bool }{
		"behind":               {},
		"diverged":             {},
		"complete":             {isComplete: true},
		"down,complete,behind": {isComplete: true},
		"primary":              {isPromoted: true},
		"cascaded":             {isPromoted: true},
		"down":                 {isUnknown: true},
		"unrelated":            {isUnknown: true},
	} {
		m, node, _ := newMember()
		m.Server = hosts
		node.status.Settings.StandbyCluster, node.status.Settings.Standby.Host = true, host
		node.status.Observed = postgres.Observation{
			Control: &postgres.Control{SystemID: "7"},
			SQL:     &postgres.SQLFacts{InRecovery: true, Timeline: 2, Replayed: 90},
		}
		f := m.Report(t.Context(), Request{Only: Source}).Source
		if f.IsComplete() != want.isComplete || f.IsPromoted != want.isPromoted || (f.Problem != "") != want.isUnknown {
			t.Errorf("%s: %+v", host, f)
		}
	}
}
