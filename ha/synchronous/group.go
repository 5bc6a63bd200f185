package synchronous

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Nobody is the placeholder in synchronous_standby_names where commits should wait until a standby
// is there: no standby has this name. It is Patroni's word for it.
const Nobody = "__patroni_strict_sync_replica_placeholder__"

// group is synchronous_standby_names in numbers: num of these names acknowledge a commit.
type group struct {
	num   int
	names Names
}

// groupOf converts a server's value. A list that accepts any standby guarantees nothing about the
// members.
func groupOf(s postgres.SyncNames) group {
	if slices.Contains(s.Names, "*") {
		return group{}
	}
	return group{s.Num, NamesOf(s.Names...).Without(Nobody)}
}

// setting is the value for the server. A group without names lets commits wait if its number says
// so.
func (g group) setting(m Mode) postgres.SyncNames {
	s := postgres.SyncNames{Method: postgres.SyncFirst, Num: g.num, Names: g.names}
	switch {
	case g.num == 0:
		return postgres.SyncNames{}
	case len(g.names) == 0:
		s.Names = []string{Nobody}
	}
	if m == Quorum {
		s.Method = postgres.SyncAny
	}
	return s
}

// guaranteedCopies is the least number of the voters that have a commit which this group
// acknowledged.
func (g group) guaranteedCopies(voters Names) int { return g.num - len(g.names.Without(voters...)) }

// guarantees reports whether commits that this group acknowledges keep the promise of k.
func (g group) guarantees(k Key) bool {
	return len(k.Voters) == 0 || g.guaranteedCopies(k.Voters) >= k.Copies()
}

// weakestDuringChange is the weakest group that can acknowledge while a server changes from g to
// next. Its processes reload one after the other, and count the standbys of both lists by either
// number.
func (g group) weakestDuringChange(next group) group {
	return group{min(g.num, next.num), g.names.With(next.names...)}
}

// safeIntermediate is a step from g to next that is never weaker than the weaker of them: standbys
// leave before the number falls, and join after it has risen. It may make commits wait for a
// moment.
func (g group) safeIntermediate(next group) group {
	return group{max(g.num, next.num), g.names.Both(next.names)}
}

func (g group) equal(o group) bool { return g.num == o.num && g.names.Equal(o.names) }
