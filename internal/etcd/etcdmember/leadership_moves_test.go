package etcdmember

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
)

// primaryIn is the status of n1, the primary. sites has a word for each of n1, n2 and so on: its
// site, "-" if it has none, or "witness".
func primaryIn(sites string, now time.Time) *ha.Status {
	st := &ha.Status{Authority: ha.Authority{Sent: now, TTL: time.Minute}}
	st.Settings.TTL = 10 * time.Second
	for i, site := range strings.Fields(sites) {
		if site != "witness" {
			data := dcs.MemberData{Site: strings.Trim(site, "-")}
			st.Cluster.Members = append(st.Cluster.Members, dcs.Member{Name: fmt.Sprint("n", i+1), Data: data})
		}
	}
	st.Member = st.Cluster.Members[0].Data
	return st
}

func TestPlanMoves(t *testing.T) {
	for name, tc := range map[string]struct {
		sites           string
		leader, learner uint64
		want            string // each move with its survivors and its candidates
	}{
		"on the host":               {"a a b b c", 1, 0, "[{site [3 4 5] [3 4 5]} {host [2 3 4 5] [2 3 4 5]}]"},
		"in the site":               {"a a b b c", 2, 0, "[{site [3 4 5] [3 4 5]}]"},
		"outside":                   {"a a b b c", 3, 0, "[]"},
		"during an election":        {"a a b b c", 0, 0, "[]"},
		"spelled differently":       {"dc1 DC-01 b b c", 2, 0, "[{site [3 4 5] [3 4 5]}]"},
		"the site has the majority": {"a a b", 2, 0, "[]"},
		"and the host the leader":   {"a a b", 1, 0, "[{host [2 3] [2 3]}]"},
		"the site has half":         {"a a b c", 2, 0, "[]"},
		"a learner has no vote":     {"a a b b c", 2, 5, "[]"},
		"a witness has one":         {"a a b b witness", 2, 0, "[{site [3 4 5] [3 4]}]"},
		"a witness leads":           {"a a b b witness", 5, 0, "[]"},
		"no sites":                  {"- - -", 2, 0, "[]"},
		"no sites, on the host":     {"- - witness", 1, 0, "[{host [2 3] [2 3]}]"},
		"the primary has no site":   {"- a b b c", 2, 0, "[]"},
		"the leader has no site":    {"a - b b c", 2, 0, "[]"},
		"a voter has no site":       {"a a b b -", 2, 0, "[]"},
	} {
		var all []members.Member
		for i := range strings.Fields(tc.sites) {
			id := uint64(i + 1)
			all = append(all, members.Member{
				ID: id, Name: fmt.Sprint("n", id), Leader: id == tc.leader, Learner: id == tc.learner,
			})
		}
		leader, moves := planMoves(all, "n1", primaryIn(tc.sites, time.Now()))
		if got := fmt.Sprint(moves); got != tc.want || leader.ID != tc.leader {
			t.Errorf("%s: the leader is %d, and the moves are %s, want %s", name, leader.ID, got, tc.want)
		}
	}
}

// fiveVoters is a real etcd in three sites. Only the agent of n1 acts, by the test's clock. The
// others do nothing about sites, like those of releases before 0.8.0.
type fiveVoters struct {
	all  []*running
	now  time.Time
	pace transferPace
}

func (f *fiveVoters) Now() time.Time     { return f.now }
func (f *fiveVoters) Status() *ha.Status { return primaryIn("a a b b c", f.now) }

// pass lets the primary's agent check once for each of these seconds.
func (f *fiveVoters) pass(seconds int) {
	for range seconds {
		f.now = f.now.Add(time.Second)
		f.all[0].checkLeadership(f.all[0].ctx, f, &f.pace)
	}
}

func (f *fiveVoters) find(is func(members.Member) bool) members.Member {
	all := f.all[0].currentServer().Members(f.all[0].ctx)
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i]
	}
	return members.Member{}
}

func (f *fiveVoters) leader() members.Member {
	return f.find(func(m members.Member) bool { return m.Leader })
}

func (f *fiveVoters) placeLeader(name string) {
	n1, to := f.all[0], f.find(func(m members.Member) bool { return m.Name == name })
	n1.await("the leader on "+name, func() bool {
		from := f.leader()
		if from.ID != 0 && from.ID != to.ID {
			_ = n1.currentServer().TransferLeadershipFrom(n1.ctx, from.ID, to) // the next attempt repeats it
		}
		return from.ID == to.ID
	})
}

func (f *fiveVoters) awaitLeaderOn(names ...string) {
	f.all[0].await(fmt.Sprint("a transfer to one of ", names), func() bool {
		before := f.pace.next
		f.pass(1)
		return f.pace.next != before && slices.Contains(names, f.leader().Name)
	})
}

// checkNoTransfer asks the pace and not etcd, which may elect by itself on a busy machine.
func (f *fiveVoters) checkNoTransfer(t *testing.T, seconds int, why string) {
	t.Helper()
	before, leader := f.pace.next, f.leader()
	if f.pass(seconds); f.pace.next != before {
		t.Errorf("the leadership was moved from %s to %s, although %s", leader.Name, f.leader().Name, why)
	}
}

func TestLeaderIsKeptOutOfThePrimarysSite(t *testing.T) {
	f := &fiveVoters{now: time.Now()}
	for i := range 5 {
		f.all = append(f.all, prepare(t, fmt.Sprint("n", i+1), "new"))
	}
	listEachOther(f.all...)
	for _, r := range f.all {
		r.launch()
	}
	awaitWhole(f.all...)

	f.placeLeader("n2")
	f.awaitLeaderOn("n3", "n4", "n5")
	f.placeLeader("n2")
	f.checkNoTransfer(t, 19, "the last transfer was less than two ttls ago")
	f.awaitLeaderOn("n3", "n4", "n5")
	f.checkNoTransfer(t, 100, "it was outside the site")

	f.placeLeader("n1")
	f.awaitLeaderOn("n3", "n4", "n5")

	f.placeLeader("n2")
	f.all[4].stop()
	f.now = f.now.Add(maxTransferPause)
	f.checkNoTransfer(t, 3, "only two of five voters are healthy outside the site")
	f.placeLeader("n1")
	f.awaitLeaderOn("n2", "n3", "n4") // the loss of the host alone still leaves a majority
}
