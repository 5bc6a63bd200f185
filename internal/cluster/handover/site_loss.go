package handover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// SiteLoss is what would become of the members and their data if a site were lost now, provided
// that the DCS keeps its quorum.
type SiteLoss struct {
	// Risk says why acknowledged commits might be lost. It is empty if none would.
	Risk string
	// Leaders are the members of which one would lead afterwards: the present leader, or those that
	// could take over. It is empty if there is none.
	Leaders []string
	// CommitsWait says that none of Leaders would have the standby that strict mode demands.
	CommitsWait bool
}

// LoseSite answers "what if this site is lost?". answers are those of one poll, by member. A member
// without a site may be anywhere, so no commit counts as safe because of it. Another spelling of
// the site's name is taken for the same site.
func LoseSite(c dcs.Cluster, s *ha.Settings, answers map[string]ha.PeerAnswer, site string) (l SiteLoss) {
	left := maps.Clone(answers)
	maps.DeleteFunc(left, func(name string, _ ha.PeerAnswer) bool { return isIn(&c, name, site) })
	leader := c.LeaderName()
	if isIn(&c, leader, site) || siteOf(&c, leader) == "" {
		l.Risk = riskWithLeader(&c, s, site)
	}
	if leader != "" && !isIn(&c, leader, site) {
		l.Leaders = []string{leader}
	} else if !s.Paused {
		objections := Objections(c, s, left)
		for _, name := range slices.Sorted(maps.Keys(objections)) {
			if !objections[name].Stands() {
				l.Leaders = append(l.Leaders, name)
			}
		}
	}
	l.CommitsWait = len(l.Leaders) > 0 &&
		!slices.ContainsFunc(l.Leaders, func(name string) bool { return whyCommitsWait(&c, s, left, name) == "" })
	return l
}

func isIn(c *dcs.Cluster, name, site string) bool { return keyfindings.SameSite(siteOf(c, name), site) }

func siteOf(c *dcs.Cluster, name string) string {
	if m := c.Member(name); m != nil {
		return m.Data.Site
	}
	return ""
}

// riskWithLeader says why commits might be lost with a site that has, or may have, the leader.
func riskWithLeader(c *dcs.Cluster, s *ha.Settings, site string) string {
	key := synchronous.KeyOf(c.Sync)
	inside := slices.DeleteFunc(slices.Clone(key.Voters), func(name string) bool {
		return !isIn(c, name, site) && siteOf(c, name) != ""
	})
	switch {
	case !s.Sync.On():
		return "replication is asynchronous"
	case key.Copies() <= 0:
		return "there is no synchronous standby"
	case key.Copies() <= len(inside):
		return fmt.Sprintf("commits may be confirmed by %s alone", inside)
	}
	if leader := c.Member(c.LeaderName()); leader != nil && leader.Data.TanistEarly != "" {
		return keyfindings.EarlyCommitsPrefix + leader.Data.TanistEarly
	}
	return ""
}
