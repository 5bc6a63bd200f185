package keyfindings

import (
	"regexp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/nodeapi"
)

// OfSites reports sites with nearly equal names. It also reports the members without a site, if the
// choice of synchronous standbys needs one.
func OfSites(c *dcs.Cluster, s *nodeapi.SyncSettings) []finding.Finding {
	all := similarPlaces(c, s)
	if !s.On() || !s.CrossSite.UsesSites() {
		return all
	}
	for i := range c.Members {
		m := &c.Members[i]
		if m.Data.Site != "" {
			continue
		}
		isLeader := m.Name == c.LeaderName()
		f := finding.New(finding.SiteMissing, m.Name, m.Name+withoutSite(m, isLeader, s))
		if isLeader && s.Strict && s.CrossSite.Restricts() {
			f.Severity = finding.Critical
		}
		all = append(all, f)
	}
	return all
}

// withoutSite says why a member has no site and what follows from that. The text follows its name.
func withoutSite(m *dcs.Member, isLeader bool, s *nodeapi.SyncSettings) string {
	setting := "synchronous_cross_site " + string(s.CrossSite)
	cause, asLeader := " has no site: ", setting+" is not in effect"
	switch {
	case IgnoresSites(m):
		cause = " runs a release that has no sites: "
	case s.Strict && s.CrossSite.Restricts():
		asLeader = "no standby meets " + setting + " and commits wait"
	}
	switch {
	case isLeader:
		return cause + asLeader + " while it is the leader"
	case s.CrossSite.Restricts():
		return cause + "it cannot be a synchronous standby, and " + asLeader + " if it becomes the leader"
	}
	return cause + asLeader + " if it becomes the leader"
}

var releasesWithoutSites = regexp.MustCompile(`^($|0\.[0-4]\.)`) // Patroni publishes no release of tanist

// IgnoresSites reports whether a member runs a program that does not know synchronous_cross_site.
func IgnoresSites(m *dcs.Member) bool {
	return m.Data.Site == "" && releasesWithoutSites.MatchString(m.Data.Tanist)
}
