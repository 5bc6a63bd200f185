//go:build linux

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// storeTTL is the leader's session in these tests. It is long enough for each store to elect a new
// leader of its own on a busy machine.
const storeTTL = 10 * time.Second

// storeTest is a cluster on one kind of store, which has three servers.
type storeTest struct {
	*faultCluster
	kind testcluster.Kind
}

// TestStores runs the same phases on each kind of store. A fault of the store must never cause a
// second primary or lose an acknowledged row. It may demote the primary only if the store has lost
// its majority.
//
//evidence:session-end etcd/session_ended_by_hand
//evidence:session-end embedetcd/session_ended_by_hand
//evidence:session-end consul/session_ended_by_hand
//evidence:session-end zookeeper/session_ended_by_hand
//evidence:partition etcd/store_majority_lost
//evidence:partition embedetcd/store_majority_lost
//evidence:partition consul/store_majority_lost
//evidence:partition zookeeper/store_majority_lost
//evidence:dcs-leader etcd/store_leader_killed
//evidence:dcs-leader embedetcd/store_leader_killed
//evidence:dcs-leader consul/store_leader_killed
//evidence:dcs-leader zookeeper/store_leader_killed
//evidence:dcs-replaced etcd/store_wiped
//evidence:dcs-replaced embedetcd/store_wiped
//evidence:dcs-replaced consul/store_wiped
//evidence:dcs-replaced zookeeper/store_wiped
func TestStores(t *testing.T) {
	for _, kind := range testcluster.Kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			st := startStoreTest(t, kind)
			for _, p := range st.phases() {
				ok := t.Run(p.name, func(t *testing.T) {
					if p.long {
						tier.NeedAll(t)
					}
					sub := *st.cluster
					sub.t = t
					p.run(&storeTest{&faultCluster{cluster: &sub}, kind})
				})
				if !ok {
					t.Fatal("the remaining phases depend on this one")
				}
			}
		})
	}
}

type storePhase struct {
	name string
	long bool // runs only in make chaos
	run  func(*storeTest)
}

func (st *storeTest) phases() []storePhase {
	all := []storePhase{
		{"bootstrap and replicate", false, func(st *storeTest) { bootstrapsAndReplicates(st.cluster) }},
		{"a key without a session", false, (*storeTest).keyWithoutSession},
		{"switchover", false, func(st *storeTest) { switchesOver(st.cluster) }},
		{"session ended by hand", false, (*storeTest).sessionEnded},
		{"store leader killed", false, (*storeTest).storeLeaderKilled},
		{"host lost", true, (*storeTest).hostLost},
		{"store majority lost", false, (*storeTest).majorityLost},
	}
	if st.kind != testcluster.EmbedEtcdStore {
		// An embedded etcd runs inside the agents, so losing its majority also ends failsafe mode.
		all = append(all,
			storePhase{"store majority lost in failsafe mode", true, (*storeTest).majorityLostFailsafe})
	}
	return append(all, storePhase{"store wiped", false, (*storeTest).storeWiped})
}

func startStoreTest(t *testing.T, kind testcluster.Kind) *storeTest {
	o := testcluster.Options{Kind: kind, Servers: 3, Nodes: 2, Dynamic: map[string]any{
		"ttl": 10, "loop_wait": 1, "retry_timeout": 3, "tanist": map[string]any{"minimum_ttl": 10}}}
	switch kind {
	case testcluster.EmbedEtcdStore:
		o.Nodes = 3
	case testcluster.ConsulStore:
		o.ServersOf = testcluster.OneEach
		o.Dynamic["ttl"] = 20 // a session has half of it
	}
	return &storeTest{&faultCluster{cluster: startCluster(t, o)}, kind}
}

// keyWithoutSession: a key that is put by hand never expires. list shows how to remove it.
func (st *storeTest) keyWithoutSession() {
	key := st.Key("members/ghost")
	st.mustDo(func(ctx context.Context) error { return st.Store.Put(ctx, key, "{}") })
	if table := st.ctl("list"); !strings.Contains(table, "no session") || !strings.Contains(table, "remove-member") {
		st.t.Errorf("tanistctl list does not say how to delete it:\n%s", table)
	}
	st.ctl("remove-member", "ghost", "--force")
	if table := st.ctl("list"); strings.Contains(table, "ghost") {
		st.t.Errorf("tanistctl list still shows it:\n%s", table)
	}
}

// sessionEnded: an operator ends the session of a healthy leader, which deletes its keys. The
// leader must stop, and its successor must wait for that.
func (st *storeTest) sessionEnded() {
	s := st.beginRun()
	held, err := st.Store.Get(st.t.Context(), st.Key("leader"))
	if err != nil || held == nil || held.Session == "" {
		st.t.Fatalf("the leader key: %+v, %v", held, err)
	}
	log := len(s.logOf(s.leader))
	st.mustDo(func(ctx context.Context) error { return st.Store.EndSession(ctx, held.Session) })
	eventually(st.t, s.leader.Name+" says why it stops", func() (bool, string) {
		fresh := s.logOf(s.leader)[log:]
		return strings.Contains(fresh, "rule=authority.lost"), fresh
	})
	s.recoverAndCheck()
}

// beginRun starts the clients for this phase.
func (st *storeTest) beginRun() *faultRun { return st.startRun(st.t.(*testing.T)) }

// storeLeaderKilled: another server of the store takes over. The primary does not notice, unless
// that server was the only one that it connects to.
func (st *storeTest) storeLeaderKilled() {
	store, old := st.Store, st.storeLeader()
	if primary := st.awaitHealthy(); slices.Equal(st.StoreHosts(primary), store.Addresses()[old:old+1]) {
		st.mustDo(func(ctx context.Context) error { return st.Switchover(ctx, primary, st.standby(primary)) })
	}
	s := st.beginRun()
	pid, _ := s.leader.Postmaster()
	st.mustDo(func(ctx context.Context) error { return store.Kill(ctx, old) })
	eventually(st.t, "another server leads the store", func() (bool, string) {
		ctx, cancel := st.ctx()
		defer cancel()
		now, err := store.Leader(ctx)
		return err == nil && now != old, fmt.Sprint(now, err)
	})
	s.wait(storeTTL + time.Second) // a renewal that did not succeed would show by now
	s.checkUndisturbed(pid)
	st.mustDo(store.Start)
	s.checkUndisturbed(pid)
	s.recoverAndCheck()
}

func (st *storeTest) storeLeader() (i int) {
	eventually(st.t, "a server leads the store", func() (bool, string) { // an agent may be moving it
		ctx, cancel := st.ctx()
		defer cancel()
		var err error
		i, err = st.Store.Leader(ctx)
		return err == nil, fmt.Sprint(err)
	})
	return i
}

// hostLost: the primary's host is gone, and with it its member of the store if it has one.
func (st *storeTest) hostLost() {
	s := st.beginRun()
	s.crashedAt = s.workload.Since()
	st.mustDo(s.leader.KillHost)
	st.awaitNewLeader(s.leader)
	s.recoverAndCheck()
}

// majority returns two of the three servers. Neither runs inside the primary's agent.
func (st *storeTest) majority(primary *testcluster.Node) []int {
	if st.kind != testcluster.EmbedEtcdStore {
		return []int{1, 2}
	}
	var others []int
	for i, n := range st.Nodes {
		if n != primary {
			others = append(others, i)
		}
	}
	return others
}

// majorityLost: without a majority nothing can be confirmed, so the primary stops before its
// authority ends, and no member takes its place.
func (st *storeTest) majorityLost() {
	s := st.beginRun()
	fault := s.workload.Since()
	st.mustDo(func(ctx context.Context) error { return st.Store.Kill(ctx, st.majority(s.leader)...) })
	eventually(st.t, "the primary stops", func() (bool, string) {
		_, up := s.leader.Postmaster()
		ctx, cancel := st.ctx()
		defer cancel()
		_, err := st.SQL(ctx, s.leader, "create temp table x ()")
		return err != nil, fmt.Sprint("it takes writes; postmaster: ", up)
	})
	s.wait(storeTTL)
	back := s.workload.Since()
	if now, err := st.Leader(st.t.Context()); err != nil || now != nil {
		st.t.Errorf("without a store %v answers /primary with 200, %v", now, err)
	}
	st.mustDo(st.Store.Start)
	s.recoverAndCheck()
	for _, a := range s.workload.Acks {
		if a.Sent > fault+storeTTL && a.Got < back {
			st.t.Errorf("a row that was sent %v after the store was lost was acknowledged", a.Sent-fault)
			break
		}
	}
}

// majorityLostFailsafe: the primary continues while all members accept it.
func (st *storeTest) majorityLostFailsafe() {
	st.enableFailsafe()
	s := st.beginRun()
	pid, _ := s.leader.Postmaster()
	st.mustDo(func(ctx context.Context) error { return st.Store.Kill(ctx, st.majority(s.leader)...) })
	for _, n := range s.Nodes {
		eventually(st.t, "failsafe mode is active on "+n.Name, func() (bool, string) { return s.isFailsafeActive(n) })
	}
	s.wait(storeTTL + 2*time.Second)
	s.checkUndisturbed(pid)
	st.mustDo(st.Store.Start)
	s.awaitLeaderKey(s.leader)
	s.checkUndisturbed(pid)
	s.recoverAndCheck()
}

// enableFailsafe turns failsafe mode on.
func (st *storeTest) enableFailsafe() {
	st.mustDo(func(ctx context.Context) error { return st.PatchConfig(ctx, map[string]any{"failsafe_mode": true}) })
	s := &faultRun{faultCluster: st.faultCluster}
	s.awaitFailsafeList()
}

// storeWiped: the store comes back empty, and the cluster restores its keys. The primary stays. In
// failsafe mode it stays even if the store takes longer to start than the authority lasts.
func (st *storeTest) storeWiped() {
	if st.kind != testcluster.EmbedEtcdStore {
		// Failsafe mode ends when the leader sees the wipe. All members must then register in what
		// is left of its lease, which the test's usual ttl can make as short as three seconds.
		st.mustDo(func(ctx context.Context) error { return st.PatchConfig(ctx, map[string]any{"ttl": 60}) })
	}
	st.enableFailsafe()
	st.mustDo(func(ctx context.Context) error {
		return st.PatchConfig(ctx, parameters(map[string]any{"work_mem": "5MB"}))
	})
	for _, n := range st.Nodes { // each knows what is to be restored
		eventually(st.t, n.Name+" has the setting", func() (bool, string) {
			return st.query(n, "show work_mem") == "5MB", "it has not"
		})
	}
	s := st.beginRun()
	pid, _ := s.leader.Postmaster()
	id := st.query(s.leader, "select system_identifier from pg_control_system()")
	const mark = "/before-the-wipe"
	st.mustDo(func(ctx context.Context) error { return st.Store.Put(ctx, mark, "here") })
	st.mustDo(func(ctx context.Context) error { return st.Store.Kill(ctx) })
	st.must(st.Store.Wipe())
	st.mustDo(st.Store.Start)
	if kv, err := st.Store.Get(st.t.Context(), mark); err != nil || kv != nil {
		st.t.Fatalf("the store was not wiped: %v, %v", kv, err)
	}
	st.awaitRestoredKey("initialize", func(v string) bool { return v == id })
	st.awaitRestoredKey("config", func(v string) bool { return strings.Contains(v, `"work_mem":"5MB"`) })
	if st.kind != testcluster.EmbedEtcdStore { // there the agents were killed with the store
		st.mustDo(func(ctx context.Context) error { return s.leader.WaitLog(ctx, "the DCS was wiped") })
		s.awaitLeaderKey(s.leader)
		s.checkUndisturbed(pid)
	}
	s.recoverAndCheck()
	if got := st.query(st.awaitHealthy(), "show work_mem"); got != "5MB" {
		st.t.Errorf("work_mem is %s", got)
	}
}

// awaitRestoredKey waits until a key has a value again.
func (st *storeTest) awaitRestoredKey(key string, good func(string) bool) {
	st.t.Helper()
	eventually(st.t, "the key "+key+" is back", func() (bool, string) {
		kv, err := st.Store.Get(st.t.Context(), st.Key(key))
		if err != nil || kv == nil {
			return false, fmt.Sprint(kv, err)
		}
		return good(strings.ReplaceAll(kv.Value, ": ", ":")), kv.Value
	})
}
