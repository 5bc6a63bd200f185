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
	Place         string // its site, or its value of the tag that spreads standbys; may be empty
	LacksLocale   bool   // it could lead, but not open all databases
	Unfit         bool   // it can lead only after a repair, such as of its disk
	FailedBefore  bool   // its last promotion failed, and the cause may have been repaired
}

// Policy says how standbys are chosen.
type Policy struct {
	Mode   Mode
	Count  int          // synchronous_node_count
	MaxLag int64        // maximum_lag_on_syncnode in bytes; not above zero: any
	Place  string       // the leader's; empty if standbys are not spread
	End    postgres.LSN // of the leader's WAL
	// Applied says that commits wait until a standby shows them (remote_apply): then it lags by
	// what it has not replayed.
	Applied bool
	// CrossSite says which places are chosen. With the zero value, standbys are spread over the
	// places other than the leader's, as far as that is possible.
	CrossSite CrossSite
}

// position is how far a standby has come in what commits wait for: its flush or its replay.
func (p *Policy) position(s postgres.Sender) postgres.LSN {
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
// The places that Policy.CrossSite prefers come first, and then the members that can lead, the fit
// before those that have only failed before, and the unfit last. Without CrossSite those members
// come first, and then standbys in other places than the leader's and than those chosen before. The
// next criteria are having all locales, priority, being synchronous already, and having more WAL.
//
// In quorum mode all are chosen. But those that cannot lead, are not fit or lack a locale, and
// those in a place that is not preferred, are chosen only if there are fewer than Count others: a
// commit that only they had might be lost with the leader, or no member could take over.
func Choose(members []Member, senders []postgres.Sender, p Policy) (chosen, active Names) {
	left := eligibleStandbys(members, senders, p)
	for i := range left {
		active = active.With(left[i].Name)
	}
	var places []string
	for len(left) > 0 && (p.Mode == Quorum || len(chosen) < p.Count) {
		best := 0
		for i := range left {
			if p.compareStandbys(&left[i], &left[best], places) < 0 {
				best = i
			}
		}
		s := &left[best]
		isSound := !s.NoFailover && !s.Unfit && !s.FailedBefore && !s.LacksLocale
		if len(chosen) < p.Count || isSound && p.joinsQuorum(s.Place, places) {
			chosen = chosen.With(s.Name)
			places = append(places, s.Place)
		}
		left = slices.Delete(left, best, best+1)
	}
	return chosen, active
}

// compareStandbys is below zero if a is the better choice.
func (p *Policy) compareStandbys(a, b *standby, places []string) int {
	first := cmp.Compare(p.placeRank(a.Place, places), p.placeRank(b.Place, places))
	second := cmp.Or(
		cmp.Compare(boolToInt(a.NoFailover), boolToInt(b.NoFailover)),
		cmp.Compare(boolToInt(a.Unfit), boolToInt(b.Unfit)),
		cmp.Compare(boolToInt(a.FailedBefore), boolToInt(b.FailedBefore)),
	)
	if p.CrossSite == "" {
		first, second = second, first
	}
	return cmp.Or(
		first, second,
		cmp.Compare(boolToInt(a.LacksLocale), boolToInt(b.LacksLocale)),
		-cmp.Compare(a.Priority, b.Priority),
		-cmp.Compare(a.SyncState, b.SyncState), // "sync" is above "quorum", "potential" and "async"
		-cmp.Compare(a.Flush, b.Flush),
		compareNames(a.Name, b.Name),
	)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// eligibleStandbys are the members that may be synchronous now.
func eligibleStandbys(members []Member, senders []postgres.Sender, p Policy) []standby {
	rows := streamingSenders(senders)
	var all []standby
	most := postgres.LSN(0)
	for _, m := range members {
		s, streams := rows[lowerASCII(m.Name)]
		if streams && m.Running && !m.Never && p.CrossSite.Permits(p.Place, m.Place) && !willCascade(m, members, rows) {
			all = append(all, standby{m, s})
			most = max(most, p.position(s))
		}
	}
	if len(all) == 1 {
		most, p.Applied = p.End, false // there is no other that it could give way to
	}
	if p.MaxLag <= 0 {
		return all
	}
	return slices.DeleteFunc(all, func(s standby) bool {
		return most > p.position(s.Sender) && uint64(most-p.position(s.Sender)) > uint64(p.MaxLag)
	})
}

// willCascade reports whether a member is about to stream from another standby: the one in its tag
// replicatefrom, or one further up that chain, streams from the leader.
func willCascade(m Member, members []Member, rows map[string]postgres.Sender) bool {
	for range members {
		from := lowerASCII(m.ReplicateFrom)
		at := slices.IndexFunc(members, func(o Member) bool { return lowerASCII(o.Name) == from })
		if at < 0 { // any other client may have that application name, also the empty one
			return false
		}
		if _, streams := rows[from]; streams {
			return from != lowerASCII(m.Name)
		}
		m = members[at]
	}
	return false
}

// streamingSenders are the senders of streaming standbys, by lower-case name. A standby that is
// connected twice is left out: the server would count it as two.
func streamingSenders(senders []postgres.Sender) map[string]postgres.Sender {
	rows, connections := map[string]postgres.Sender{}, map[string]int{}
	for _, s := range senders {
		if s.Flush == 0 { // the server does not count it
			continue
		}
		name := lowerASCII(s.Application)
		rows[name] = s
		connections[name]++
	}
	maps.DeleteFunc(rows, func(name string, s postgres.Sender) bool {
		return connections[name] > 1 || s.State != "streaming"
	})
	return rows
}
