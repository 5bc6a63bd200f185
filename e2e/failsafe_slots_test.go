//go:build linux

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// storeOutageWithSlots cuts all members off from the store, in a cluster where the third member
// streams from the second. The permanent slots keep advancing on every member, although the leader
// can send their positions only to the members directly.
func storeOutageWithSlots(s *faultRun) {
	third := s.thirdNode()
	s.setTags(third, map[string]any{"replicatefrom": s.other.Name})
	s.awaitStreamsTo(s.other, third)
	s.patchConfig(s.leader, map[string]any{"slots": map[string]any{
		"permanent_physical": map[string]any{"type": "physical"},
		"permanent_logical":  map[string]any{"type": "logical", "database": "postgres", "plugin": "test_decoding"}}})
	s.advanceAndAwaitSlots()
	s.awaitStreamsTo(s.other, third) // both have restarted to copy the logical slot
	// The next leader must have the WAL that the others need.
	for _, standby := range []*testcluster.Node{s.other, third} {
		eventually(s.t, standby.Name+" has slots for the other members", func() (bool, string) {
			got := s.slotNames(standby)
			missing := slices.ContainsFunc(s.Nodes, func(n *testcluster.Node) bool {
				return n != standby && !slices.Contains(got, n.Name)
			})
			return !missing, strings.Join(got, " ")
		})
	}

	pid, _ := s.leader.Postmaster()
	reconnect := s.cutOffStore(s.Nodes...)
	for _, n := range s.Nodes {
		eventually(s.t, "failsafe mode is active on "+n.Name, func() (bool, string) { return s.isFailsafeActive(n) })
	}
	s.must(s.leader.FreezeAgent())
	s.wait(ttl / 5)
	s.must(s.leader.ThawAgent())
	s.awaitLeaderKeyExpiry()
	s.advanceAndAwaitSlots()
	s.writeAndAwait(s.leader, "without_a_store", s.other, third)
	reconnect()
	s.awaitLeaderKey(s.leader)
	s.checkUndisturbed(pid)

	s.patchConfig(s.leader, map[string]any{"slots": nil})
	s.setTags(third, nil)
}

// thirdNode is the member that is neither the leader nor the other one.
func (s *faultRun) thirdNode() *testcluster.Node {
	at := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return n != s.leader && n != s.other })
	return s.Nodes[at]
}

// advanceAndAwaitSlots advances the leader's slots to the end of its WAL, as consumers do, and
// waits until the standbys' copies follow.
func (s *faultRun) advanceAndAwaitSlots() {
	s.t.Helper()
	eventually(s.t, "the leader has its slots", func() (bool, string) {
		got := s.slotNames(s.leader)
		hasBoth := slices.Contains(got, "permanent_physical") && slices.Contains(got, "permanent_logical")
		return hasBoth, strings.Join(got, " ")
	})
	end := s.query(s.leader, "select pg_current_wal_flush_lsn()::text")
	for _, slot := range []string{"permanent_physical", "permanent_logical"} {
		for _, n := range s.Nodes {
			eventually(s.t, n.Name+" has moved "+slot, func() (bool, string) {
				ctx, cancel := s.ctx()
				defer cancel()
				// Advance on every try: from PostgreSQL 17 on, a copy begins only when the slot has
				// passed the standby's xmin. That fails while the agent is using the slot.
				const advance = "select pg_replication_slot_advance($1, pg_current_wal_flush_lsn())"
				if _, err := s.SQL(ctx, s.leader, advance, slot); err != nil {
					return false, err.Error()
				}
				// The query may fail, because a standby restarts to copy a logical slot.
				rows, err := s.SQL(ctx, n, `select coalesce(confirmed_flush_lsn, restart_lsn) >= $2::text::pg_lsn
					from pg_replication_slots where slot_name = $1`, slot, end)
				return len(rows) == 1 && rows[0][0] == "true", fmt.Sprint(rows, err)
			})
		}
	}
}

// memberAndLeaderDead: the leader gets no reply from one member, demotes itself, and dies. When the
// store is back, one of the others leads.
func memberAndLeaderDead(s *faultRun) {
	s.mustDo(s.other.KillAgent)
	reconnect := s.cutOffStore(s.Nodes...)
	s.awaitDemotion(s.other, func() {
		s.crashedAt = s.workload.Since()
		s.mustDo(s.leader.KillHost)
		reconnect()
		s.must(s.other.Start())
		s.awaitNewLeader(s.leader)
	})
}

// unlistedMemberAlone: all members of /failsafe have stopped. A new member with data from a backup
// must not lead, because a leader without a store would not have contacted it.
func unlistedMemberAlone(s *faultRun) {
	s.workload.Finish()
	s.awaitFailsafeList()
	for _, n := range s.Nodes {
		if n != s.leader {
			s.mustDo(n.Stop)
		}
	}
	s.mustDo(s.leader.Stop)
	backup := s.leader.DataDir
	unlisted, err := s.AddNode("unlisted")
	s.must(err)
	cfg, err := s.Config(s.Cluster, unlisted)
	s.must(err)
	testcluster.Set(cfg, "postgresql.create_replica_methods", []any{"backup"})
	testcluster.Set(cfg, "postgresql.backup", map[string]any{"no_params": true, "no_leader": true, "keep_data": true,
		"command": fmt.Sprintf("cp -a %s/. %s", backup, unlisted.DataDir)})
	s.must(unlisted.WriteConfig(cfg))
	s.must(unlisted.Start())
	s.mustDo(func(ctx context.Context) error {
		return unlisted.WaitLog(ctx, "this node is not in /failsafe, and ")
	})
	s.must(s.leader.Start())
	if now := s.awaitNewLeader(nil); now != s.leader {
		s.t.Errorf("%s leads, %s did", now.Name, s.leader.Name)
	}
}
