package handover

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// Patroni publishes no release of tanist.
var releasesWithoutAssumption = regexp.MustCompile(`^($|0\.[0-5]\.)`)

// WhyCannotAssume says why the keys rule out a request that assumes members to be stopped. It is
// empty if they do not, or if the request assumes nothing. The candidate checks the rest.
func WhyCannotAssume(c dcs.Cluster, action, candidate string, stopped []string) string {
	switch m := c.Member(candidate); {
	case len(stopped) == 0:
	case action != Failover:
		return "only a failover can assume that members are stopped"
	case slices.Contains(stopped, ""):
		return "the name of a member that is assumed to be stopped is empty"
	case slices.Contains(stopped, candidate):
		return "the candidate " + candidate + " cannot be assumed to be stopped"
	case c.Leader != nil && c.Leader.Meta.Session == "":
		return "the leader key has no session: run the failover without --assume-stopped first"
	case c.Leader != nil:
		return "--assume-stopped is for a cluster without a leader, and " + c.Leader.Name + " holds the leader " +
			"key; if that member is down, the key expires within ttl"
	case m != nil && releasesWithoutAssumption.MatchString(m.Data.Tanist):
		return candidate + " would ignore --assume-stopped, which needs tanist 0.6.0 or later on the candidate"
	}
	return ""
}

// WhyFailsafeRefuses predicts why the candidate of a failover would refuse it: it is not in
// /failsafe, and a listed member is silent or a primary, or one that is assumed to be stopped runs.
func WhyFailsafeRefuses(ctx context.Context, peers ha.Peers, c dcs.Cluster, candidate string, stopped []string) string {
	if _, isListed := c.Failsafe[candidate]; isListed || c.Leader != nil {
		return ""
	}
	var members []dcs.Member
	for _, name := range slices.Sorted(maps.Keys(c.Failsafe)) {
		members = append(members, dcs.Member{Name: name, Data: dcs.MemberData{APIURL: c.Failsafe[name]}})
	}
	var silent []string
	for i, a := range peers.Poll(ctx, members) {
		switch name := members[i].Name; {
		case !a.Reachable:
			silent = append(silent, name)
		case slices.Contains(stopped, name):
			return name + " was assumed to be stopped, but its agent is running"
		case a.Writable || a.Leads:
			return candidate + " is not in /failsafe, and " + name + " reports that it is the primary"
		}
	}
	if !slices.ContainsFunc(silent, func(name string) bool { return !slices.Contains(stopped, name) }) {
		return ""
	}
	return fmt.Sprintf("%s is not in /failsafe, and %s may still be the primary (hint: if PostgreSQL and the agent "+
		"are down there, add --assume-stopped %s)", candidate, strings.Join(silent, " or "), strings.Join(silent, ","))
}
