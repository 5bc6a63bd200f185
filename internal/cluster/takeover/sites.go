package takeover

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/nodeapi"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
)

// Preference orders members that are eligible and have the same WAL.
type Preference struct {
	Site        string
	Priority    int // failover_priority
	LacksLocale bool
}

// PreferenceOf reads the preference of a member from its key.
func PreferenceOf(m *dcs.Member) Preference {
	return Preference{m.Data.Site, tags.Failover(m.Data.Tags).Priority, m.Data.TanistLacksLocale}
}

// Compare is above zero if p goes before o: the members that have all locales go first, then those
// in the last leader's site, and then those with a higher priority.
func (p Preference) Compare(o Preference, currentSite string) int {
	switch {
	case p.LacksLocale && !o.LacksLocale:
		return -1
	case o.LacksLocale && !p.LacksLocale:
		return 1
	case currentSite == "" || p.Site == o.Site:
	case p.Site == currentSite:
		return 1
	case o.Site == currentSite:
		return -1
	}
	return cmp.Compare(p.Priority, o.Priority)
}

var releasesWithoutLocales = regexp.MustCompile(`^($|0\.[0-6]\.)`) // Patroni publishes no release

// ElectsByLocale reports whether locales count in an election. All candidates must use the same
// order: one that goes by priority alone would wait for a member that, directly or through a third
// one, waits for it.
func ElectsByLocale(members []dcs.Member) bool {
	return !slices.ContainsFunc(members, func(m dcs.Member) bool {
		return releasesWithoutLocales.MatchString(m.Data.Tanist) && !tags.Failover(m.Data.Tags).Never
	})
}

// NoSite is the objection to a member for which [LacksSite] holds.
const NoSite = "has no site, which synchronous_cross_site needs in strict mode"

// LacksSite reports whether m, as the primary, would have to block all commits for want of a site.
// A release that has no sites would break the promise instead.
func LacksSite(s *nodeapi.SyncSettings, m *dcs.Member) bool {
	return m.Data.Site == "" && s.On() && s.Strict && s.CrossSite.Restricts()
}
