package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/keyfindings"
	"github.com/tanist-ha/tanist/internal/reach"
)

// Gone describes a member whose key has left the store, from what the store and the other members
// know.
type Gone struct {
	Name string `json:"name"`
	// Sentence says what happened to the member, as far as that is known.
	Sentence string       `json:"sentence"`
	Since    *time.Time   `json:"gone_since,omitempty"`
	Streams  []string     `json:"streams_from,omitempty"` // members that its server receives WAL from
	Last     *ha.Absent   `json:"last,omitempty"`         // its key as last read
	Accounts []Account    `json:"accounts,omitempty"`     // how its agent responds to the others
	Events   []*dcs.Event `json:"events,omitempty"`       // the leader changes it took part in, oldest first
}

// Account is one member's report about another.
type Account struct {
	By   string `json:"by"`
	Text string `json:"text"`

	rank int
}

// GoneFrom lists the members that have left c, sorted by name. others are the explanations of the
// remaining members. A member that appears only as a former leader is left out unless it is named,
// because it may have left years ago. So is one that was removed.
func GoneFrom(c dcs.Cluster, others []ha.Explanation, named ...string) []Gone {
	var names []string
	for _, l := range c.Left {
		names = append(names, l.Name)
	}
	for _, o := range others {
		for _, a := range o.Absent {
			names = append(names, a.Name)
		}
	}
	for _, e := range c.Events {
		names = append(names, filterWanted([]string{e.Leader, e.Former}, named)...)
	}
	for _, h := range c.History {
		names = append(names, filterWanted([]string{h.Leader}, named)...)
	}
	slices.Sort(names)
	var out []Gone
	for _, name := range slices.Compact(names) {
		isWanted := slices.Contains(named, name) || len(named) == 0 && !keyfindings.IsRemoved(&c, name)
		if c.Member(name) == nil && isWanted {
			out = append(out, describeGone(c, others, name))
		}
	}
	return out
}

func filterWanted(names, wanted []string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == "" || !slices.Contains(wanted, n) })
}

func describeGone(c dcs.Cluster, others []ha.Explanation, name string) Gone {
	g := Gone{Name: name}
	for _, o := range others {
		for _, a := range o.Absent {
			if a.Name == name {
				g.addReport(o.Name, a)
			}
		}
	}
	for i, e := range c.Events {
		if e.Former == name || e.Leader == name {
			g.Events = append(g.Events, &c.Events[i])
		}
	}
	g.Sentence = g.describe(c.Left)
	return g
}

// addReport adds what the member by knows.
func (g *Gone) addReport(by string, a ha.Absent) {
	if g.Since == nil || a.Since.Before(*g.Since) {
		g.Since = &a.Since
	}
	if a.Streams {
		g.Streams = append(g.Streams, by)
	}
	if a.Answer != "" {
		g.Accounts = append(g.Accounts, Account{by, a.Answer, accountRank(a)})
	}
	g.Last = &a
}

// describe says what happened to the member. Its own departure record takes precedence, because the
// record is removed when the member returns.
func (g *Gone) describe(left []dcs.Departure) string {
	for _, l := range left {
		if l.Name == g.Name {
			if g.Since = &l.At; l.At.IsZero() {
				g.Since = nil
			}
			return keyfindings.DescribeDeparture(l)
		}
	}
	if len(g.Accounts) == 0 {
		return "no reachable member knows anything about it, and the DCS has no record of why it left"
	}
	// A member that is cut off reaches no other, so a response counts more than a timeout.
	best := slices.MaxFunc(g.Accounts, func(a, b Account) int { return cmp.Compare(a.rank, b.rank) })
	// The connections of an ended server are closed only if its machine still responds.
	if best.Text != reach.NoAgent {
		g.Streams = nil // a WAL sender outlives a silent receiver by a minute
	}
	if len(g.Streams) > 0 {
		return best.Text + "; its server is still running, and receives WAL from " + strings.Join(g.Streams, ", ")
	}
	return best.Text
}

// accountRank ranks reports by how informative they are. Releases before 0.7.0 send only the text.
func accountRank(a ha.Absent) int {
	silences := []string{reach.NoMachine, reach.AgentHangs, reach.NoAgent}
	if a.Reachable || strings.HasPrefix(a.Answer, "its agent answers") {
		return len(silences)
	}
	return slices.IndexFunc(silences, func(s string) bool { return strings.HasPrefix(a.Answer, s) })
}
