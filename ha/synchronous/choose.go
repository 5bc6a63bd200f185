package synchronous

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Member is a member other than the leader, as its key and tags describe it.
type Member struct {
	Name          string
	Running       bool
	Never         bool   // it is never synchronous: tag nosync, or sync_priority 0
	NoFailover    bool   // it may not lead, so that others are better
	Priority      int    // tag sync_priority: a higher value comes first
	ReplicateFrom string // tag replicatefrom
	Place         string // the tag by which synchronous standbys are spread, such as a region; "": it has none
}

// Policy says how standbys are chosen.
type Policy struct {
	Mode   Mode
	Count  int          // synchronous_node_count
	MaxLag int64        // maximum_lag_on_syncnode in bytes; not above zero: any
	Place  string       // of the leader; "": standbys are not spread
	End    postgres.LSN // of the leader's WAL
	// Applied says that commits wait until a standby shows them (remote_apply): then it lags by
	// what it has not replayed.
	Applied bool
}

// at is how far a standby is with what commits wait for.
func (p *Policy) at(s postgres.Sender) postgres.LSN {
	if p.Applied {
		return min(s.Flush, s.Replay)
	}
	return s.Flush
}

// standby is a member that streams from the leader.
type standby struct {
	Member
	postgres.Sender
}

// Choose names the standbys that should be synchronous, and those that could be.
//
// Members that can lead come first. Then come standbys in other places than the leader's, and in
// other places than those chosen before: when a place is lost, what was acknowledged is elsewhere.
// The next criteria are priority, being synchronous already, and having more WAL.
//
// In quorum mode all are chosen, but those that cannot lead, and those at the leader's place, only
// as far as there are not Count others: a commit that only they had would be lost with the leader,
// or nobody could take over.
func Choose(members []Member, senders []postgres.Sender, p Policy) (chosen, active Names) {
	left := streaming(members, senders, p)
	for i := range left {
		active = active.With(left[i].Name)
	}
	var places []string
	for len(left) > 0 && (p.Mode == Quorum || len(chosen) < p.Count) {
		best := 0
		for i := range left {
			if p.order(&left[i], &left[best], places) < 0 {
				best = i
			}
		}
		s := &left[best]
		if len(chosen) < p.Count || !s.NoFailover && (p.Place == "" || p.distance(s.Place, nil) > 0) {
			chosen = chosen.With(s.Name)
			places = append(places, s.Place)
		}
		left = slices.Delete(left, best, best+1)
	}
	return chosen, active
}

// order is below zero if a is the better choice.
func (p *Policy) order(a, b *standby, places []string) int {
	return cmp.Or(
		-cmp.Compare(truth(!a.NoFailover), truth(!b.NoFailover)),
		-cmp.Compare(p.distance(a.Place, places), p.distance(b.Place, places)),
		-cmp.Compare(a.Priority, b.Priority),
		-cmp.Compare(a.SyncState, b.SyncState), // "sync" is above "quorum", "potential" and "async"
		-cmp.Compare(a.Flush, b.Flush),
		compare(a.Name, b.Name),
	)
}

// distance is 2 for a place where nobody is yet, 1 for another one than the leader's, and 0 for the
// leader's or an unknown one.
func (p *Policy) distance(place string, taken []string) int {
	switch {
	case p.Place == "" || place == "" || place == p.Place:
		return 0
	case slices.Contains(taken, place):
		return 1
	}
	return 2
}

func truth(b bool) int {
	if b {
		return 1
	}
	return 0
}

// streaming are the members that may be synchronous as things are.
func streaming(members []Member, senders []postgres.Sender, p Policy) []standby {
	rows := rowsOf(senders)
	var all []standby
	most := postgres.LSN(0)
	for _, m := range members {
		if s, streams := rows[fold(m.Name)]; streams && m.Running && !m.Never && !passes(m, members, rows) {
			all = append(all, standby{m, s})
			most = max(most, p.at(s))
		}
	}
	if len(all) == 1 {
		most, p.Applied = p.End, false // there is no other that it could give way to
	}
	if p.MaxLag <= 0 {
		return all
	}
	return slices.DeleteFunc(all, func(s standby) bool { return most > p.at(s.Sender) && uint64(most-p.at(s.Sender)) > uint64(p.MaxLag) })
}

// passes reports whether a member is about to stream from another standby: the one that it shall
// replicate from, or one behind that, streams from the leader.
func passes(m Member, members []Member, rows map[string]postgres.Sender) bool {
	for range members {
		from := fold(m.ReplicateFrom)
		at := slices.IndexFunc(members, func(o Member) bool { return fold(o.Name) == from })
		if at < 0 { // any other client may have that application name, also the empty one
			return false
		}
		if _, streams := rows[from]; streams {
			return from != fold(m.Name)
		}
		m = members[at]
	}
	return false
}

// rowsOf are the standbys that stream, by name. One that is connected twice is left out: the server
// would count it as two.
func rowsOf(senders []postgres.Sender) map[string]postgres.Sender {
	rows, connections := map[string]postgres.Sender{}, map[string]int{}
	for _, s := range senders {
		if s.Flush == 0 { // the server does not count it
			continue
		}
		name := fold(s.Application)
		rows[name] = s
		connections[name]++
	}
	maps.DeleteFunc(rows, func(name string, s postgres.Sender) bool {
		return connections[name] > 1 || s.State != "streaming"
	})
	return rows
}
