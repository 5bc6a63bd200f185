package synchronous

import (
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// Nobody is the placeholder in synchronous_standby_names where commits should wait until a standby
// is there: no standby has this name. It is Patroni's word for it.
const Nobody = "__patroni_strict_sync_replica_placeholder__"

// group is synchronous_standby_names as arithmetic sees it: num of these names acknowledge a
// commit.
type group struct {
	num   int
	names Names
}

// groupOf reads what a server has. A list that takes any standby promises nothing of those that we
// know.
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

// copies is the least number of the voters that have a commit which this group acknowledged.
func (g group) copies(voters Names) int { return g.num - len(g.names.Without(voters...)) }

// keeps reports whether what this group acknowledges is what a key promises.
func (g group) keeps(k Key) bool { return len(k.Voters) == 0 || g.copies(k.Voters) >= k.Copies() }

// until is the least that can acknowledge while a server changes from this group to another: its
// processes learn of that one after the other, and count the standbys of both lists by either
// number.
func (g group) until(next group) group {
	return group{min(g.num, next.num), g.names.With(next.names...)}
}

// between is a step from this group to another that is as good as the worse of them throughout: who
// leaves goes before the number falls, and who comes waits until it has risen. It may let commits
// wait for a moment.
func (g group) between(next group) group {
	return group{max(g.num, next.num), g.names.Both(next.names)}
}

func (g group) equal(o group) bool { return g.num == o.num && g.names.Equal(o.names) }
