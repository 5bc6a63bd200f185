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
	Site     string
	Priority int   // failover_priority
	Handicap Grade // see Unfitness.Handicap
}

// PreferenceOf reads the preference of a member from its key.
func PreferenceOf(m *dcs.Member) Preference {
	handicap, _ := UnfitnessOf(m).Handicap()
	return Preference{m.Data.Site, tags.Failover(m.Data.Tags).Priority, handicap}
}

// Compare is above zero if p goes before o: the members with the least handicap go first, then
// those in the last leader's site, and then those with a higher priority.
func (p Preference) Compare(o Preference, currentSite string) int {
	switch {
	case p.Handicap != o.Handicap:
		return cmp.Compare(o.Handicap, p.Handicap)
	case currentSite == "" || p.Site == o.Site:
	case p.Site == currentSite:
		return 1
	case o.Site == currentSite:
		return -1
	}
	return cmp.Compare(p.Priority, o.Priority)
}

var (
	releasesWithoutLocales = regexp.MustCompile(`^($|0\.[0-6]\.)`) // Patroni publishes no release
	releasesWithoutReasons = regexp.MustCompile(`^0\.7\.`)
)

// ElectionHandicap is [Unfitness.Handicap] as far as all candidates among members would count it.
// They must use the same order: one that goes by priority alone would wait for a member that,
// directly or through a third one, waits for it.
func ElectionHandicap(u Unfitness, members []dcs.Member) (Grade, string) {
	has := func(releases *regexp.Regexp) bool {
		return slices.ContainsFunc(members, func(m dcs.Member) bool {
			return releases.MatchString(m.Data.Tanist) && !tags.Failover(m.Data.Tags).Never
		})
	}
	switch {
	case len(u) == 0 || has(releasesWithoutLocales):
		return Fit, ""
	case has(releasesWithoutReasons):
		return Unfitness{}.WithIf(LocaleMissing, u.Has(LocaleMissing)).Handicap()
	}
	return u.Handicap()
}

// NoSite is the objection to a member for which [LacksSite] holds.
const NoSite = "has no site, which synchronous_cross_site needs in strict mode"

// LacksSite reports whether m, as the primary, would have to block all commits for want of a site.
// A release that has no sites would break the promise instead.
func LacksSite(s *nodeapi.SyncSettings, m *dcs.Member) bool {
	return m.Data.Site == "" && s.On() && s.Strict && s.CrossSite.Restricts()
}
