// Package keyfindings derives findings from the keys in the store. A node makes its own from its
// view, and takes only the words from here.
package keyfindings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/postgres"
)

// A member that is gone may have been removed on purpose, so its finding fades.
const (
	goneWarningPeriod = 24 * time.Hour
	gonePeriod        = 7 * 24 * time.Hour
)

// OfCluster lists what every reader of the store can see, so that no member has to publish it.
func OfCluster(now time.Time, c *dcs.Cluster, usesSlots bool) (all []finding.Finding) {
	if l := c.Leader; l != nil && !IsMember(c, l.Name) {
		all = append(all, finding.Newf(finding.LeaderNotMember, "",
			"the leader key names %s, which is not a member: the others wait until the key expires", l.Name))
	}
	if others := patroniMembers(c); len(others) > 0 {
		all = append(all, finding.New(finding.PatroniMembers, "", "run by Patroni: "+strings.Join(others, ", ")+
			"; the guarantees of tanist hold only while the leader runs tanist"))
	}
	if usesSlots {
		all = append(all, SlotNameClashes(c.Members)...)
	}
	for _, problem := range c.Problems {
		all = append(all, finding.New(finding.StoreKeyInvalid, "", problem))
	}
	for _, d := range c.Left {
		if !IsMember(c, d.Name) && !d.Removed && now.Sub(d.At) < gonePeriod {
			all = append(all, departed(now, d))
		}
	}
	return all
}

// departed describes a member whose agent has recorded its own end.
func departed(now time.Time, d dcs.Departure) finding.Finding {
	f := finding.Newf(finding.MemberGone, d.Name, "%s is gone: %s", d.Name, DescribeDeparture(d))
	if f.Since = d.At; d.Requested || now.Sub(d.At) >= goneWarningPeriod {
		f.Severity = finding.Info
	}
	return f
}

// DescribeDeparture says how a member's agent has ended.
func DescribeDeparture(d dcs.Departure) string {
	if d.Why == "" {
		return "the record of why it left cannot be read"
	}
	// The record may come from an earlier release, and holds only this text.
	if how, ok := strings.CutPrefix(strings.TrimPrefix(d.Why, "PAUSE: "), "the agent"); ok {
		return "its agent" + how
	}
	return "its agent has exited: " + d.Why
}

// Lost describes a member whose key has been missing from c since the given time. It returns false
// if that is too long ago, or if OfCluster has the member.
func Lost(now time.Time, c *dcs.Cluster, name string, since time.Time) (finding.Finding, bool) {
	hasLeft := slices.ContainsFunc(c.Left, func(d dcs.Departure) bool { return d.Name == name })
	if hasLeft || IsMember(c, name) || now.Sub(since) >= gonePeriod {
		return finding.Finding{}, false
	}
	f := finding.New(finding.MemberGone, name, name+" is gone: its key has expired or was deleted")
	if f.Since = since; now.Sub(since) >= goneWarningPeriod {
		f.Severity = finding.Info
	}
	return f, true
}

// IsMember reports whether name has a member key.
func IsMember(c *dcs.Cluster, name string) bool {
	for i := range c.Members {
		if c.Members[i].Name == name {
			return true
		}
	}
	return false
}

// IsRemoved reports whether an operator has removed the member for good.
func IsRemoved(c *dcs.Cluster, name string) bool {
	return slices.ContainsFunc(c.Left, func(d dcs.Departure) bool { return d.Name == name && d.Removed })
}

// patroniMembers lists the members that Patroni runs, if the cluster has other members too.
func patroniMembers(c *dcs.Cluster) (others []string) {
	for i := range c.Members {
		if m := &c.Members[i]; m.Data.Tanist == "" && m.Data.Version != "" {
			others = append(others, m.Name)
		}
	}
	if len(others) == len(c.Members) {
		return nil // tanist's guarantees are not expected of a pure Patroni cluster
	}
	return others
}

// SlotNameClashes finds the members whose replication slots have the same name.
func SlotNameClashes(members []dcs.Member) (all []finding.Finding) {
	first := map[string]string{}
	for i := range members {
		name := members[i].Name
		slot := postgres.SlotName(name)
		if other, taken := first[slot]; taken {
			all = append(all, finding.New(finding.SlotNameClash, "", fmt.Sprintf(
				"%s and %s have the same replication slot, %s: only one of them can stream", other, name, slot)))
			continue
		}
		first[slot] = name
	}
	return all
}
