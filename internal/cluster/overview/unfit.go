package overview

import (
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
)

// Unfit says what the reasons in the standbys' keys mean for a failover, in at most two lines for
// each standby. A failure that keeps a member out for only a ttl is not in its key.
func Unfit(c *dcs.Cluster) (lines []string) {
	for i := range c.Members {
		m := &c.Members[i]
		if m.Name == c.LeaderName() {
			continue
		}
		unfit := takeover.UnfitnessOf(m)
		switch grade, why := unfit.Worst(); {
		case grade > takeover.Defective:
			lines = append(lines, "Not eligible for promotion: "+m.Name+" "+why)
		case grade > takeover.Fit:
			lines = append(lines, "Last choice for promotion: "+m.Name+" "+why)
		}
		if why := unfit.WhyCannotFollow(); why != "" {
			lines = append(lines, "May not stream after a failover: "+m.Name+" "+why)
		}
	}
	return lines
}
