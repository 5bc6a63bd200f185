package dcs

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
)

// RosterEntry has the addresses of a member. Unlike the member key, it outlasts the member's agent,
// so that monitoring and proxies keep a lost member until an operator removes it.
type RosterEntry struct {
	Name    string `json:"name"`
	APIURL  string `json:"api_url"`
	ConnURL string `json:"conn_url"`
}

// maxAbsentInRoster bounds the roster of a cluster whose containers get a new name at each start.
const maxAbsentInRoster = 100

func decodeRoster(value []byte) (roster []RosterEntry, problems []string) {
	if json.Unmarshal(value, &roster) != nil {
		return nil, []string{"its value is not a list of members; it is ignored"}
	}
	return roster, nil
}

// AllMembers lists the members by name, including those that are absent and were not removed.
func (c *Cluster) AllMembers() []RosterEntry {
	all := c.nextRoster()
	slices.SortFunc(all, func(a, b RosterEntry) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// IsRosterCurrent reports whether c.Roster agrees with the member keys and the removals.
func (c *Cluster) IsRosterCurrent() bool { return slices.Equal(c.Roster, c.nextRoster()) }

// nextRoster keeps the order in which the members have appeared, so that it needs no write when
// one leaves or returns.
func (c *Cluster) nextRoster() []RosterEntry {
	next := make([]RosterEntry, 0, len(c.Roster))
	absent := 0
	for _, e := range slices.Backward(c.Roster) {
		if c.Member(e.Name) == nil {
			if c.isGoneForGood(e) || absent == maxAbsentInRoster {
				continue
			}
			absent++
		}
		next = append(next, e)
	}
	slices.Reverse(next)
	for i := range c.Members {
		m := &c.Members[i]
		current := RosterEntry{m.Name, m.Data.APIURL, m.Data.ConnURL}
		switch at := slices.IndexFunc(next, func(e RosterEntry) bool { return e.Name == m.Name }); {
		case current.APIURL == "" || current.ConnURL == "":
		case at < 0:
			next = append(next, current)
		default:
			next[at] = current
		}
	}
	return next
}

// isGoneForGood reports whether an absent member was removed, or another one has its address.
func (c *Cluster) isGoneForGood(e RosterEntry) bool {
	return slices.ContainsFunc(c.Left, func(d Departure) bool { return d.Name == e.Name && d.Removed }) ||
		slices.ContainsFunc(c.Members, func(m Member) bool { return m.Data.APIURL == e.APIURL })
}

// UpdateRoster brings the roster up to date with prev, the result of a Load. It returns ErrConflict
// if the roster has changed since.
func (c *Client) UpdateRoster(ctx context.Context, prev *Cluster) error {
	// On Kubernetes, renewals wait for a request that compares the leader key. That comparison is
	// not needed, because a leader corrects what a former one has written.
	return c.putRecord(ctx, keyRoster, prev.nextRoster(), []Cond{versionCond(c.prefix+keyRoster, prev.RosterVersion)})
}
