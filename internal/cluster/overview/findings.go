package overview

import (
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/catalog"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/config/document"
)

// Findings lists what an operator should know about a cluster, the most urgent first: what its
// members have published, and what the store itself shows. It asks no member.
func Findings(c dcs.Cluster) []finding.Finding { return FindingsAt(time.Now(), c) }

// FindingsAt is [Findings] at the given time.
func FindingsAt(now time.Time, c dcs.Cluster) []finding.Finding {
	var all []finding.Finding
	for i := range c.Members {
		all = append(all, memberFindings(&c.Members[i])...)
	}
	all = slices.DeleteFunc(all, func(f finding.Finding) bool { // a report may be older than either
		return f.Kind == finding.MemberGone &&
			(keyfindings.IsMember(&c, f.Member) || keyfindings.IsRemoved(&c, f.Member))
	})
	if leaderTakesNoWrites(&c) || leaderRunsAsPrimary(&c) { // the leader knows best
		all = slices.DeleteFunc(all, func(f finding.Finding) bool {
			return f.Kind == finding.NoWrites && f.Member != c.LeaderName()
		})
	}
	ofConfig, s := configFindings(c.Config)
	if slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Data.TanistSettings != "" }) {
		inForce := InForce(c)
		s.Sync, s.Backups = inForce.Sync, inForce.Backups
	}
	all = slices.Concat(all, ofConfig, keyfindings.OfCluster(now, &c, s.Postgres.UseSlots),
		keyfindings.OfSites(&c, &s.Sync), keyfindings.OfBackups(now, &c, &s), tagFindings(&c))
	all = merge(all, len(c.Members))
	finding.Sort(all)
	return all
}

// leaderTakesNoWrites reports whether the leader has published the finding no-writes.
func leaderTakesNoWrites(c *dcs.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		return m.Name == c.LeaderName() && slices.ContainsFunc(m.Data.TanistFindings,
			func(f finding.Finding) bool { return f.Kind == finding.NoWrites })
	})
}

func leaderRunsAsPrimary(c *dcs.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		return m.Name == c.LeaderName() && m.Data.Role == dcs.RolePrimary && m.Data.State == dcs.StateRunning
	})
}

// tagFindings says that tags keep every standby from leading. The agents do not report it, as it
// may be intended, and would then raise an alert for ever.
func tagFindings(c *dcs.Cluster) []finding.Finding {
	var reasons []string
	for i := range c.Members {
		m := &c.Members[i]
		if m.Name == c.LeaderName() {
			continue
		}
		if !tags.Failover(m.Data.Tags).Never {
			return nil
		}
		reasons = append(reasons, m.Name+" is tagged as nofailover")
	}
	if len(reasons) == 0 {
		return nil
	}
	slices.Sort(reasons)
	message := "no member could take over: " + strings.Join(reasons, "; ")
	return []finding.Finding{finding.New(finding.NoCandidate, "", message)}
}

// memberFindings are those that a member has published, and those in the older fields of its key.
func memberFindings(m *dcs.Member) []finding.Finding {
	published := m.Data.TanistFindings
	all := slices.Clone(published)
	for _, f := range keyfindings.OfMember(m.Name, &m.Data) {
		if !slices.ContainsFunc(published, func(p finding.Finding) bool { return p.Kind == f.Kind }) {
			all = append(all, f)
		}
	}
	if len(published) == 0 {
		all = append(all, keyfindings.OfSummaries(m.Name, &m.Data)...)
	}
	return all
}

// configFindings reads the dynamic configuration as an agent would. The cluster may have no member
// that publishes the result.
func configFindings(c *dcs.Config) ([]finding.Finding, ha.Settings) {
	if c == nil {
		return nil, ha.Settings{}
	}
	tree, err := document.ClusterTree(c.Raw)
	if err != nil {
		return []finding.Finding{keyfindings.ConfigRefused("", err.Error())}, ha.Settings{}
	}
	s, report := ha.ReadSettings(tree, document.NewTree(""))
	notices, err := report.Finish(false)
	if err != nil {
		return []finding.Finding{keyfindings.ConfigRefused("", err.Error())}, ha.Settings{}
	}
	s.Notices, s.NoticeKinds = notices, report.Kinds
	return keyfindings.OfSettings("", &s), s
}

// merge joins the findings that several members report alike. The result has the earliest Since.
func merge(all []finding.Finding, members int) (merged []finding.Finding) {
	type cause struct {
		kind            finding.Kind
		member, message string
	}
	index, names := map[cause]int{}, map[int][]string{}
	for _, f := range all {
		c := cause{f.Kind, f.Member, f.Message}
		if catalog.Of(f.Kind).Shared {
			c.member = ""
		}
		i, known := index[c]
		if !known {
			i, index[c], merged = len(merged), len(merged), append(merged, f)
		}
		if first := merged[i].Since; first.IsZero() || !f.Since.IsZero() && f.Since.Before(first) {
			merged[i].Since = f.Since
		}
		if !slices.Contains(names[i], f.Member) {
			names[i] = append(names[i], f.Member)
		}
	}
	for i, who := range names {
		if len(who) == 1 {
			continue
		}
		if merged[i].Member = ""; len(who) < members && !slices.Contains(who, "") {
			merged[i].Message = strings.Join(who, ", ") + ": " + merged[i].Message
		}
	}
	return merged
}
