package overview

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
)

// Findings lists what an operator should know about a cluster, the most urgent first: what its
// members have published, and what the store itself shows. It asks no member.
func Findings(c dcs.Cluster) []finding.Finding {
	var all []finding.Finding
	for _, m := range c.Members {
		all = append(all, m.Data.TanistFindings...)
	}
	finding.Sort(all)
	return all
}
