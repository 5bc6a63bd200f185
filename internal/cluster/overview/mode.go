package overview

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/input/document"
)

// Mode is what the dynamic configuration says about the cluster as a whole.
type Mode struct {
	Paused         bool
	Synchronous    bool // synchronous_mode is on, or quorum
	Quorum         bool
	StandbyCluster bool
	PausedUntil    time.Time // when the pause ends by itself; zero: it does not
}

// ModeOf returns the mode as the agents read it from c, which may be nil.
func ModeOf(c *dcs.Config) Mode {
	s := clusterSettings(c)
	m := Mode{
		Paused:         s.Paused,
		Synchronous:    s.Sync.On(),
		Quorum:         s.Sync.Mode == synchronous.Quorum,
		StandbyCluster: s.StandbyCluster,
	}
	if s.Paused {
		m.PausedUntil = s.PausedUntil
	}
	return m
}

// PausedMembers lists the members that the dynamic configuration pauses, sorted by name.
func PausedMembers(c *dcs.Config) []string { return clusterSettings(c).PausedMembers }

// clusterSettings parses c with the agent's reader. It skips the section postgresql, which is the
// most expensive to check and has no effect on the mode. If c is not a JSON object, all modes are
// off.
func clusterSettings(c *dcs.Config) ha.Settings {
	if c == nil {
		return ha.Settings{}
	}
	cluster, err := document.ClusterTree(c.Raw)
	if err != nil {
		return ha.Settings{}
	}
	delete(cluster.Values, "postgresql")
	s, _ := ha.ReadSettings(cluster, document.NewTree("")) // the agents report invalid values
	return s
}
