//go:build linux

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// storeAwayWithSlots is storeAway for a cluster in which the third member streams from the second.
// The slots of the configuration move on everywhere, though the leader can tell their positions to
// the members alone.
func storeAwayWithSlots(s *siege) {
	third := s.third()
	s.tag(third, map[string]any{"replicatefrom": s.other.Name})
	s.sends(s.other, third)
	s.patch(s.leader, map[string]any{"slots": map[string]any{
		"permanent_physical": map[string]any{"type": "physical"},
		"permanent_logical":  map[string]any{"type": "logical", "database": "postgres", "plugin": "test_decoding"}}})
	s.slotsMove(third)
	for _, standby := range []*testcluster.Node{s.other, third} { // whoever leads next has the log that the others need
		eventually(s.t, standby.Name+" has slots for the other members", func() (bool, string) {
			got := s.slots(standby)
			missing := slices.ContainsFunc(s.Nodes, func(n *testcluster.Node) bool { return n != standby && !slices.Contains(got, n.Name) })
			return !missing, strings.Join(got, " ")
		})
	}

	pid, _ := s.leader.Postmaster()
	hear := s.silence(s.Nodes...)
	for _, n := range s.Nodes {
		eventually(s.t, "failsafe mode is active on "+n.Name, func() (bool, string) { return s.active(n) })
	}
	s.must(s.leader.FreezeAgent())
	s.wait(ttl / 5)
	s.must(s.leader.ThawAgent())
	s.expired()
	s.slotsMove(third)
	s.arrives(s.leader, "without_a_store", s.other, third)
	hear()
	s.leadsInStore(s.leader)
	s.undisturbed(pid)

	s.patch(s.leader, map[string]any{"slots": nil})
	s.tag(third, nil)
}

// third is the member that is neither the leader nor the other one.
func (s *siege) third() *testcluster.Node {
	at := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return n != s.leader && n != s.other })
	return s.Nodes[at]
}

// slotsMove moves the leader's slots to the end of its log, as consumers do, and waits until those
// of the standbys are there, too. A member below another one has no copy of the logical slot, as
// that can be had from a primary alone.
func (s *siege) slotsMove(third *testcluster.Node) {
	s.t.Helper()
	eventually(s.t, "the leader has its slots", func() (bool, string) {
		got := s.slots(s.leader)
		return slices.Contains(got, "permanent_physical") && slices.Contains(got, "permanent_logical"), strings.Join(got, " ")
	})
	end := s.query(s.leader, "select pg_current_wal_flush_lsn()::text")
	for _, slot := range []string{"permanent_physical", "permanent_logical"} {
		for _, n := range s.Nodes {
			if n == third && slot == "permanent_logical" {
				continue
			}
			eventually(s.t, n.Name+" has moved "+slot, func() (bool, string) {
				// Again and again: from PostgreSQL 17 on, a copy begins only when the slot has
				// passed the standby's xmin.
				s.query(s.leader, "select pg_replication_slot_advance($1, pg_current_wal_flush_lsn())", slot)
				ctx, cancel := s.ctx()
				defer cancel()
				rows, err := s.SQL(ctx, n, `select coalesce(confirmed_flush_lsn, restart_lsn) >= $2::text::pg_lsn
					from pg_replication_slots where slot_name = $1`, slot, end) // a standby restarts to copy a logical slot
				return len(rows) == 1 && rows[0][0] == "true", fmt.Sprint(rows, err)
			})
		}
	}
}

// memberAndLeaderDead: a leader whom a member does not answer demotes itself, and dies. When the
// store is back, one of the others leads.
func memberAndLeaderDead(s *siege) {
	s.step(s.other.KillAgent)
	hear := s.silence(s.Nodes...)
	s.demoted(s.other, func() {
		s.fatal = s.w.Since()
		s.step(s.leader.KillHost)
		hear()
		s.must(s.other.Start())
		s.newLeader(s.leader)
	})
}

// strangerAlone: all members of /failsafe have ended. One that is new, and has its data from a
// backup, does not lead: a leader without a store would not have asked it.
func strangerAlone(s *siege) {
	s.w.Finish()
	s.listed()
	for _, n := range s.Nodes {
		if n != s.leader {
			s.step(n.Stop)
		}
	}
	s.step(s.leader.Stop)
	backup := s.leader.DataDir
	stranger, err := s.AddNode("stranger")
	s.must(err)
	cfg, err := s.Config(s.Cluster, stranger)
	s.must(err)
	testcluster.Set(cfg, "postgresql.create_replica_methods", []any{"backup"})
	testcluster.Set(cfg, "postgresql.backup", map[string]any{"no_params": true, "no_leader": true, "keep_data": true,
		"command": fmt.Sprintf("cp -a %s/. %s", backup, stranger.DataDir)})
	s.must(stranger.WriteConfig(cfg))
	s.must(stranger.Start())
	s.step(func(ctx context.Context) error {
		return stranger.WaitLog(ctx, "this node is not in /failsafe, and ")
	})
	s.must(s.leader.Start())
	if now := s.newLeader(nil); now != s.leader {
		s.t.Errorf("%s leads, %s did", now.Name, s.leader.Name)
	}
}
