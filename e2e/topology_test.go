//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestTopology tests the members' tags in a cluster of four: the source of a clone, the upstream of
// a stream, and the choice of the next leader. The situations are those of Patroni's own acceptance
// tests.
func TestTopology(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts agents, PostgreSQL and etcd: takes a while")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := newCluster(t, testcluster.Options{PGBin: binDir, Nodes: 4, Config: withArchive})
		c.runPhases([]phase{
			{"a leader alone", refusesToHandOver},
			{"a standby of a standby", copiesFromAStandby},
			{"a member without a stream", readsTheArchive},
			{"a stream from a member that has none", streamsFromTheArchive},
			{"nofailover and failover_priority contradict each other", nofailoverWins},
			{"the higher priority leads", leadsByPriority},
			{"priority 0 never leads", waitsForTheLeader},
		})
	})
}

// withArchive is the configuration of a cluster with an archive that all hosts reach.
func withArchive(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	archive, err := c.MakeDir("archive")
	if err != nil {
		return nil, err
	}
	cfg, err := testcluster.BaseConfig(c, n)
	dynamic := shortTimeouts()
	dynamic["postgresql"] = map[string]any{
		"use_pg_rewind": true,
		"parameters": map[string]any{"wal_level": "logical", "wal_log_hints": "on", "archive_mode": "on",
			"archive_command": "test -f " + archive + "/%f || cp %p " + archive + "/%f"},
		"recovery_conf": map[string]any{"restore_command": "cp " + archive + "/%f %p"},
	}
	testcluster.Set(cfg, "bootstrap.dcs", dynamic)
	return cfg, err
}

// awaitReplicationState waits until the replication of a member is in this state, in the words of
// its member key and of GET /patroni.
func (c *cluster) awaitReplicationState(n *testcluster.Node, state string) {
	c.t.Helper()
	eventually(c.t, n.Name+" is "+state, func() (bool, string) {
		_, reply, err := n.REST(c.t.Context(), http.MethodGet, "/patroni", nil)
		return err == nil && strings.Contains(reply, `"replication_state":"`+state+`"`), reply
	})
}

// awaitStreamsTo waits until exactly these members stream from n.
func (c *cluster) awaitStreamsTo(n *testcluster.Node, to ...*testcluster.Node) {
	c.t.Helper()
	var names []string
	for _, m := range to {
		names = append(names, m.Name)
	}
	want := strings.Join(names, "\n")
	eventually(c.t, n.Name+" sends its WAL to {"+want+"}", func() (bool, string) {
		got := c.query(n, "select application_name from pg_stat_replication where state = 'streaming' order by 1")
		return got == want, got
	})
}

// slotNames are the names of the replication slots of a server.
func (c *cluster) slotNames(n *testcluster.Node) []string {
	c.t.Helper()
	return strings.Fields(c.query(n, "select slot_name from pg_replication_slots order by 1"))
}

// refusesToHandOver: the leader is the only member, so every request for another leader is refused.
func refusesToHandOver(c *cluster) {
	leader := c.Nodes[0]
	c.must(leader.Start())
	c.awaitHealthy()
	c.checkRefused(leader, "/reinitialize", map[string]any{"force": true}, http.StatusServiceUnavailable,
		"I am the leader, can not reinitialize")
	c.checkRefused(leader, "/switchover", map[string]any{"leader": leader.Name}, http.StatusPreconditionFailed,
		"switchover is not possible: cluster does not have members except leader")
	c.checkRefused(leader, "/failover", nil, http.StatusBadRequest, "")
	c.checkRefused(leader, "/failover", map[string]any{"foo": "bar"}, http.StatusBadRequest,
		"Failover could be performed only to a specific candidate")
	c.checkCtlFails("No candidates found to switchover to", "switchover", c.Scope, "--primary", leader.Name, "--force")
}

// copiesFromAStandby: the third member clones from the standby with the clonefrom tag, not from the
// leader, and streams from it.
func copiesFromAStandby(c *cluster) {
	leader, source, cascade, archived := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	c.writeTags(source, map[string]any{"clonefrom": true})
	c.must(source.Start())
	c.awaitHealthy()
	marker, err := source.WriteFile(filepath.Join(filepath.Base(source.DataDir), "marker"), "")
	c.must(err)
	defer os.Remove(marker)
	c.writeTags(cascade, map[string]any{"replicatefrom": source.Name})
	c.writeTags(archived, map[string]any{"nostream": true})
	c.must(cascade.Start())
	c.must(archived.Start())
	c.awaitStreamsTo(source, cascade)
	c.awaitStreamsTo(leader, source)
	if _, err := os.Stat(filepath.Join(cascade.DataDir, "marker")); err != nil {
		c.t.Errorf("%s was not copied from %s: %v", cascade.Name, source.Name, err)
	}
	if got := c.slotNames(source); !slices.Contains(got, cascade.Name) {
		c.t.Errorf("%s has the slots %v, and none for %s", source.Name, got, cascade.Name)
	}
	c.writeAndAwait(leader, "cascaded", source, cascade)
}

// readsTheArchive: what the leader has archived arrives at a member that does not stream.
func readsTheArchive(c *cluster) {
	leader, archived := c.awaitAnyLeader(), c.Nodes[3]
	c.awaitReplicationState(archived, "in archive recovery")
	c.query(leader, "create table archived as select 42 as answer")
	c.query(leader, "select pg_switch_wal()")
	c.awaitRow(archived, "archived")
	if got := c.query(archived, "select count(*) from pg_stat_wal_receiver"); got != "0" {
		c.t.Errorf("%s has a stream", archived.Name)
	}
}

// streamsFromTheArchive puts a member below the one without a stream. Neither has the leader's
// logical slot, whose copies need a stream from the leader.
func streamsFromTheArchive(c *cluster) {
	leader, cascade, archived := c.awaitAnyLeader(), c.Nodes[2], c.Nodes[3]
	slot := map[string]any{"type": "logical", "database": "postgres", "plugin": "test_decoding"}
	c.patchConfig(leader, map[string]any{"slots": map[string]any{"permanent_logical": slot}})
	eventually(c.t, "the leader has the slot", func() (bool, string) {
		got := c.slotNames(leader)
		return slices.Contains(got, "permanent_logical"), strings.Join(got, " ")
	})
	c.setTags(cascade, map[string]any{"replicatefrom": archived.Name})
	c.query(leader, "create table twice_removed as select 42 as answer")
	c.query(leader, "select pg_switch_wal()")
	c.awaitStreamsTo(archived, cascade)
	c.awaitRow(cascade, "twice_removed")
	for _, n := range []*testcluster.Node{archived, cascade} {
		if got := c.slotNames(n); slices.Contains(got, "permanent_logical") {
			c.t.Errorf("%s has the slots %v", n.Name, got)
		}
	}
	c.awaitStatusSlots(leader, archived)
}

// awaitStatusSlots waits until /status has the positions of the leader and its slots, and names
// each member whose slot the next leader must create. A member without a stream is in neither list.
func (c *cluster) awaitStatusSlots(leader, archived *testcluster.Node) {
	c.t.Helper()
	eventually(c.t, "/status names the slots, and none for a member that does not stream", func() (bool, string) {
		kv, err := c.Store.Get(c.t.Context(), c.Key("status"))
		if err != nil || kv == nil {
			return false, errText(err)
		}
		var status struct {
			Slots       map[string]uint64
			RetainSlots []string `json:"retain_slots"`
		}
		c.must(json.Unmarshal([]byte(kv.Value), &status))
		_, wrong := status.Slots[archived.Name]
		for _, n := range c.Nodes {
			wrong = wrong || slices.Contains(status.RetainSlots, n.Name) == (n == archived)
		}
		return !wrong && status.Slots["permanent_logical"] > 0 && status.Slots[leader.Name] > 0, kv.Value
	})
}

// nofailoverWins: if the two tags contradict each other, nofailover wins, and the agent logs the
// conflict.
func nofailoverWins(c *cluster) {
	leader, n := c.awaitAnyLeader(), c.Nodes[1]
	c.patchConfig(leader, map[string]any{"slots": nil})
	for _, other := range c.Nodes {
		c.setTags(other, nil)
	}
	if now := c.awaitHealthy(); now != leader {
		c.t.Errorf("%s leads, it was %s", now.Name, leader.Name)
	}
	c.setTags(n, map[string]any{"nofailover": true, "failover_priority": 1})
	c.awaitPublishedTags(n, `"failover_priority":1,"nofailover":true`)
	c.checkRefused(leader, "/failover", map[string]any{"candidate": n.Name}, http.StatusPreconditionFailed,
		"no good candidates have been found")
	c.setTags(n, map[string]any{"nofailover": false, "failover_priority": 0})
	c.awaitPublishedTags(n, `"failover_priority":0,"nofailover":false`)
	for _, want := range []string{
		"nofailover: True and failover_priority: 1",
		"nofailover: False and failover_priority: 0",
	} {
		if log := n.Log(); !strings.Contains(log, "Conflicting configuration between "+want) {
			c.t.Errorf("nobody says that there is %s:\n%s", want, log)
		}
	}
	c.mustDo(func(ctx context.Context) error {
		body := map[string]any{"candidate": n.Name}
		code, reply, err := leader.RESTWithoutTimeout(ctx, http.MethodPost, "/failover", body)
		if code != http.StatusOK {
			c.t.Errorf("a failover to a member with nofailover: false: %d %s", code, reply)
		}
		return err
	})
	if now := c.awaitHealthy(); now != n {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, n.Name)
	}
}

// leadsByPriority loses the leader's host. All other members have the same WAL.
func leadsByPriority(c *cluster) {
	old := c.awaitHealthy()
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool { return n == old })
	for i, n := range others {
		c.setTags(n, map[string]any{"failover_priority": i + 1})
	}
	for _, n := range others {
		c.awaitPublishedTags(n, `"failover_priority":`)
	}
	c.awaitHealthy()
	first := others[len(others)-1]
	before := map[*testcluster.Node]int{}
	for _, n := range c.Nodes {
		before[n] = len(n.Log())
	}
	c.mustDo(old.KillHost)
	if now := c.awaitNewLeader(old); now != first {
		c.t.Errorf("%s leads, %s has the highest priority", now.Name, first.Name)
	}
	// With Patroni, the other members always log why they do not lead. Here all race at once, and a
	// quick winner has the key before they have compared positions.
	for _, n := range others[:len(others)-1] {
		if log := n.Log()[before[n]:]; strings.Contains(log, "asking for the leader key") {
			c.t.Errorf("%s has asked for the leader key:\n%s", n.Name, log)
		}
	}
	c.setTags(first, nil)
}

// waitsForTheLeader: no member replaces a leader whose standbys all have priority 0.
func waitsForTheLeader(c *cluster) {
	leader := c.awaitHealthy()
	standbys := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool {
		return n == leader || !n.Running()
	})
	for _, n := range standbys {
		c.setTags(n, map[string]any{"failover_priority": 0})
	}
	for _, n := range standbys {
		c.awaitPublishedTags(n, `"failover_priority":0`)
	}
	c.mustDo(leader.Stop)
	for _, n := range standbys {
		c.mustDo(func(ctx context.Context) error {
			return n.WaitLog(ctx, "following a different leader because I am not allowed to promote")
		})
	}
	c.must(leader.Start())
	if now := c.awaitNewLeader(nil); now != leader {
		c.t.Errorf("%s leads, and may not", now.Name)
	}
}

// awaitPublishedTags waits until the member key has these tags.
func (c *cluster) awaitPublishedTags(n *testcluster.Node, tags string) {
	c.t.Helper()
	eventually(c.t, n.Name+" publishes "+tags, func() (bool, string) {
		kv, err := c.Store.Get(c.t.Context(), c.Key("members/"+n.Name))
		return err == nil && kv != nil && strings.Contains(kv.Value, tags), errText(err)
	})
}

// awaitAnyLeader replaces awaitHealthy for a cluster whose members do not all stream from the
// leader.
func (c *cluster) awaitAnyLeader() *testcluster.Node { return c.awaitNewLeader(nil) }
