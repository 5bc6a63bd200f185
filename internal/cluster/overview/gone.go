package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/output/reach"
)

// Gone is a member that has no key in the store any more, as the store and the other members know
// it.
type Gone struct {
	Name string `json:"name"`
	// Sentence says what has become of it, as far as anybody knows.
	Sentence string       `json:"sentence"`
	Since    *time.Time   `json:"gone_since,omitempty"`
	Streams  []string     `json:"streams_from,omitempty"` // members that its server receives WAL from
	Last     *ha.Absent   `json:"last,omitempty"`         // its key as it was read last
	Accounts []Account    `json:"accounts,omitempty"`     // how its agent answers the others
	Events   []*dcs.Event `json:"events,omitempty"`       // the changes of leader in which it had a part, oldest first
}

// Account is what one member says of another.
type Account struct {
	By   string `json:"by"`
	Text string `json:"text"`
}

// GoneFrom lists the members that c does not have any more, sorted by name. others are the members
// that have explained themselves. Those that only the list of leaders knows are left out unless
// they are named: they may be gone for years.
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
		names = append(names, keep([]string{e.Leader, e.Former}, named)...)
	}
	for _, h := range c.History {
		names = append(names, keep([]string{h.Leader}, named)...)
	}
	slices.Sort(names)
	var out []Gone
	for _, name := range slices.Compact(names) {
		here := slices.ContainsFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
		if !here && (len(named) == 0 || slices.Contains(named, name)) {
			out = append(out, goneFrom(c, others, name))
		}
	}
	return out
}

func keep(names, wanted []string) []string {
	return slices.DeleteFunc(names, func(n string) bool { return n == "" || !slices.Contains(wanted, n) })
}

func goneFrom(c dcs.Cluster, others []ha.Explanation, name string) Gone {
	g := Gone{Name: name}
	for _, o := range others {
		for _, a := range o.Absent {
			if a.Name == name {
				g.hear(o.Name, a)
			}
		}
	}
	for i, e := range c.Events {
		if e.Former == name || e.Leader == name {
			g.Events = append(g.Events, &c.Events[i])
		}
	}
	g.Sentence = g.sentence(c.Left)
	return g
}

// hear adds what one member knows.
func (g *Gone) hear(by string, a ha.Absent) {
	if g.Since == nil || a.Since.Before(*g.Since) {
		g.Since = &a.Since
	}
	if a.Streams {
		g.Streams = append(g.Streams, by)
	}
	if a.Answer != "" {
		g.Accounts = append(g.Accounts, Account{by, a.Answer})
	}
	g.Last = &a
}

// sentence says what has become of the member. Its own word counts most: it is taken back when the
// member returns.
func (g *Gone) sentence(left []dcs.Departure) string {
	for _, l := range left {
		if l.Name == g.Name {
			if g.Since = &l.At; l.At.IsZero() {
				g.Since = nil
			}
			if l.Why == "" {
				return "its departure record cannot be read"
			}
			if how, ok := strings.CutPrefix(strings.TrimPrefix(l.Why, "PAUSE: "), "the agent"); ok {
				return "its agent" + how
			}
			return "its agent has ended: " + l.Why
		}
	}
	if len(g.Accounts) == 0 {
		return "no reachable member knew it, and it left no departure record"
	}
	// Who is cut off himself reaches nobody: an answer counts more than a silence.
	best := slices.MaxFunc(g.Accounts, func(a, b Account) int { return cmp.Compare(weight(a.Text), weight(b.Text)) })
	// only where the kernel answers, connections of a server that has ended would be closed
	if best.Text != reach.NoAgent {
		g.Streams = nil // a sender whose receiver has fallen silent goes on for a minute
	}
	if len(g.Streams) > 0 {
		return best.Text + "; its server is still running, and receives WAL from " + strings.Join(g.Streams, ", ")
	}
	return best.Text
}

// weight orders accounts by how much they tell.
func weight(account string) int {
	for i, begin := range []string{"it does not answer", reach.NoMachine, reach.NoWord, reach.NoAgent, "its agent answers"} {
		if strings.HasPrefix(account, begin) {
			return i
		}
	}
	return 0
}
