package overview

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// SettingsOf reads the dynamic configuration c, which may be nil, with the agents' reader. It is
// how everything outside a node learns the cluster's settings. The section postgresql has its
// defaults: it is the most expensive to check, and each member's file adds to it.
func SettingsOf(c *dcs.Config) ha.Settings {
	cluster := document.NewTree("")
	if c != nil {
		if tree, err := document.ClusterTree(c.Raw); err == nil {
			cluster = tree
			delete(cluster.Values, "postgresql")
		}
	}
	s, _ := ha.ReadSettings(cluster, document.NewTree("")) // the agents report invalid values
	if !s.Paused {
		s.PausedUntil = time.Time{}
	}
	return s
}
