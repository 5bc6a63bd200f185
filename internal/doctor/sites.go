package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
)

// SiteLoss says what would happen if a site were lost now. Package operate describes the fields.
type SiteLoss struct {
	Site         string   `json:"site"`
	Members      []string `json:"members"`
	LosesCommits bool     `json:"loses_commits"`
	Risk         string   `json:"risk,omitempty"`
	DCS          Outcome  `json:"dcs"`
	DCSDetail    string   `json:"dcs_detail"`
	Leaders      []string `json:"leaders"`
	Failover     bool     `json:"failover"`
	CommitsWait  bool     `json:"commits_wait"`
}

// siteLosses has an entry for each site, sorted by name.
func siteLosses(c dcs.Cluster, s *ha.Settings, replies []Reply, answers map[string]ha.PeerAnswer) (all []SiteLoss) {
	members := map[string][]string{}
	for _, m := range c.Members {
		if m.Data.Site != "" {
			isSame := func(o dcs.Member) bool { return keyfindings.SameSite(o.Data.Site, m.Data.Site) }
			site := c.Members[slices.IndexFunc(c.Members, isSame)].Data.Site // one spelling stands for all
			members[site] = append(members[site], m.Name)
		}
	}
	voters := storeVoters(replies)
	for _, site := range slices.Sorted(maps.Keys(members)) {
		data := handover.LoseSite(c, s, answers, site)
		l := SiteLoss{
			Site: site, Members: members[site], LosesCommits: data.Risk != "", Risk: data.Risk, Leaders: []string{},
			Failover: c.Leader == nil || slices.Contains(members[site], c.LeaderName()),
		}
		if l.DCS, l.DCSDetail = quorumWithout(&c, voters, site); l.DCS != Failed {
			l.Leaders, l.CommitsWait = append(l.Leaders, data.Leaders...), data.CommitsWait
		}
		all = append(all, l)
	}
	return all
}

// storeVoters says for each voting member of an embedded etcd whether it is healthy. It is nil if
// no member has reported one.
func storeVoters(replies []Reply) map[string]bool {
	for _, r := range replies {
		if len(r.StoreVoters) > 0 {
			return r.StoreVoters
		}
	}
	return nil
}

// quorumWithout finds whether the healthy voters outside a site are a majority. A voter that is no
// member, such as a witness, has no site.
func quorumWithout(c *dcs.Cluster, voters map[string]bool, site string) (Outcome, string) {
	if voters == nil {
		return Unknown, "the sites of its servers are not known"
	}
	left, majority := 0, len(voters)/2+1
	var anywhere []string
	for _, name := range slices.Sorted(maps.Keys(voters)) {
		switch m := c.Member(name); {
		case !voters[name]:
		case m == nil || m.Data.Site == "":
			anywhere = append(anywhere, name)
		case !keyfindings.SameSite(m.Data.Site, site):
			left++
		}
	}
	switch {
	case left >= majority:
		return Passed, fmt.Sprintf("%d of %d members", left, len(voters))
	case left+len(anywhere) < majority:
		return Failed, fmt.Sprintf("%d of %d members", left+len(anywhere), len(voters))
	}
	return Unknown, "it depends on the site of " + strings.Join(anywhere, ", ")
}

func hasSite(m dcs.Member) bool { return m.Data.Site != "" }
