package overview

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// InForce returns the settings by which the members of c decide. It is how everything outside a
// node learns them: [SettingsOf] the dynamic configuration, with the values that a program has set
// in Go on top. Those are the leader's, or without a leader those of the first member that has any.
func InForce(c dcs.Cluster) ha.Settings {
	if leader := c.Member(c.LeaderName()); leader != nil {
		return read(c.Config, leader.Data.TanistSettings)
	}
	deviations := ""
	for i := range c.Members {
		deviations = cmp.Or(deviations, c.Members[i].Data.TanistSettings)
	}
	return read(c.Config, deviations)
}

// SettingsOf reads the dynamic configuration c, which may be nil, with the agents' reader. Use
// [InForce] for a setting that members publish, such as a timeout or the synchronous mode. The
// section postgresql has its defaults: it is the most expensive to check, and each member's file
// adds to it.
func SettingsOf(c *dcs.Config) ha.Settings { return read(c, "") }

func read(c *dcs.Config, deviations string) ha.Settings {
	cluster := document.NewTree("")
	if c != nil {
		if tree, err := document.ClusterTree(c.Raw); err == nil {
			cluster = tree
			delete(cluster.Values, "postgresql")
		}
	}
	if own, err := document.DecodeObject([]byte(deviations)); err == nil { // most members have none
		document.Overlay(own, cluster.Values)
	}
	s, _ := ha.ReadSettings(cluster, document.NewTree("")) // the agents report invalid values
	if !s.Paused {
		s.PausedUntil = time.Time{}
	}
	return s
}
