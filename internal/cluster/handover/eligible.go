package handover

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
)

// Eligible lists the members other than the leader whose keys do not bar them, sorted by name.
func Eligible(c dcs.Cluster) []string {
	var names []string
	for _, m := range c.Members {
		if m.Name != c.LeaderName() && (ha.Candidate{Member: &m}).Barred() == "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// IsAsynchronous reports whether the cluster replicates synchronously, but not to the candidate.
func IsAsynchronous(c dcs.Cluster, candidate string) bool {
	s := c.Sync
	return s != nil && s.Leader != "" && overview.SettingsOf(c.Config).Sync.On() &&
		!synchronous.ParseNames(s.Standby+","+s.Leader).Has(candidate)
}
