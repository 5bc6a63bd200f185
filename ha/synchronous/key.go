package synchronous

import (
	"slices"

	"github.com/tanist-ha/tanist/dcs"
)

// Key is what /sync says. The zero value is an absent key: replication is asynchronous, and this
// package does not restrict the candidates.
type Key struct {
	Leader string // the last leader, which has all WAL; it may always lead again
	Quorum int    // how many others must not be ahead of a candidate
	Voters Names  // the voters, which may lead besides the leader; empty: none
}

// KeyOf reads /sync as the store has it; nil: it is absent.
func KeyOf(s *dcs.Sync) Key {
	if s == nil {
		return Key{}
	}
	return Key{s.Leader, s.Quorum, ParseNames(s.Standby)}
}

// Sync is the key for the store; nil: there should be none.
func (k Key) Sync() *dcs.Sync {
	if k.Leader == "" {
		return nil
	}
	return &dcs.Sync{Leader: k.Leader, Standby: k.Voters.String(), Quorum: k.Quorum}
}

// Copies is how many of the voters have each acknowledged commit.
func (k Key) Copies() int { return len(k.Voters) - k.Quorum }

// Lists reports whether a member is the leader or a voter. Its name has to be spelled the same: one
// that differs in case is another member, with other WAL.
func (k Key) Lists(member string) bool {
	return member == k.Leader || slices.Contains(k.Voters, member)
}

// Equal reports whether both keys have the same meaning.
func (k Key) Equal(o Key) bool {
	return k.Leader == o.Leader && k.Quorum == o.Quorum && k.Voters.Equal(o.Voters)
}

// keyPromising is a key that promises so many copies among the voters. Without a copy, only the
// leader may lead.
func keyPromising(leader string, copies int, voters Names) Key {
	if copies <= 0 {
		return Key{Leader: leader}
	}
	return Key{leader, len(voters) - copies, voters}
}

// withLeader is the same key under another leader. The former one becomes a voter, as it has every
// acknowledged commit.
func (k Key) withLeader(leader string) Key {
	switch {
	case k.Leader == leader:
		return k
	case !k.Lists(leader):
		// An operator forced this leader and accepts a loss, or the key promised nothing.
		return Key{Leader: leader}
	}
	voters := k.Voters.Without(leader)
	if NameProblem(k.Leader) == "" {
		voters = voters.With(k.Leader)
	}
	return keyPromising(leader, len(voters)-k.Quorum, voters)
}
