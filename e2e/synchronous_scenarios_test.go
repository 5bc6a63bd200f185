//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// The situations in which Patroni's own acceptance tests put synchronous replication, as chapters
// of TestSynchronous.

// standbys are the two that do not lead.
func (c *cluster) standbys(leader *testcluster.Node) (a, b *testcluster.Node) {
	c.t.Helper()
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool { return n == leader })
	if len(others) != 2 {
		c.t.Fatalf("%d standbys, want 2", len(others))
	}
	return others[0], others[1]
}

// waitsFor waits until a server has this value of synchronous_standby_names.
func (c *cluster) waitsFor(leader *testcluster.Node, names string) {
	c.t.Helper()
	eventually(c.t, leader.Name+" waits for {"+names+"}", func() (bool, string) {
		got := c.query(leader, "show synchronous_standby_names")
		return got == names, got
	})
}

// tag changes the tags of a member that runs.
func (c *cluster) tag(n *testcluster.Node, tags map[string]any) {
	c.t.Helper()
	c.configure(n, tags)
	c.must(n.Reload())
}

// configure writes a member's file, with these tags.
func (c *cluster) configure(n *testcluster.Node, tags map[string]any) {
	c.t.Helper()
	cfg, err := c.Config(c.Cluster, n)
	c.must(err)
	if tags != nil {
		cfg["tags"] = tags
	}
	c.must(n.WriteConfig(cfg))
}

// answers waits until a node answers a health check with a code.
func (c *cluster) answers(n *testcluster.Node, path string, code int) {
	c.t.Helper()
	eventually(c.t, n.Name+" answers "+path+" with "+http.StatusText(code), func() (bool, string) {
		got := n.Says(c.t.Context(), path)
		return got == code, http.StatusText(got)
	})
}

func followsPriorities(c *cluster) {
	leader := c.healthy()
	a, b := c.standbys(leader)
	c.tag(a, map[string]any{"sync_priority": 1})
	c.tag(b, map[string]any{"sync_priority": 2})
	c.waitsFor(leader, b.Name)
	c.tag(b, map[string]any{"nosync": true, "sync_priority": 2})
	c.waitsFor(leader, a.Name)
	if log := b.Log(); !strings.Contains(log, "Conflicting configuration between nosync") {
		c.t.Errorf("nobody says that nosync and sync_priority contradict each other:\n%s", log)
	}
	c.tag(a, map[string]any{"sync_priority": 0})
	c.waitsFor(leader, "")
	c.tag(a, map[string]any{"nosync": false, "sync_priority": 0})
	c.waitsFor(leader, a.Name)
	c.tag(a, nil)
	c.tag(b, nil)
}

func waitsForTwo(c *cluster) {
	leader := c.healthy()
	a, b := c.standbys(leader)
	c.patch(leader, map[string]any{"synchronous_node_count": 2})
	c.waitsFor(leader, "2 ("+a.Name+","+b.Name+")")
	c.answers(a, "/sync", http.StatusOK)
	c.answers(b, "/sync", http.StatusOK)
	c.patch(leader, map[string]any{"synchronous_node_count": nil})
	eventually(c.t, "one is synchronous, the other is not", func() (bool, string) {
		first, second := a, b
		if b.Says(c.t.Context(), "/sync") == http.StatusOK {
			first, second = b, a
		}
		return first.Says(c.t.Context(), "/sync") == http.StatusOK && second.Says(c.t.Context(), "/async") == http.StatusOK, ""
	})
}

// leavesSlowReplay: with remote_apply, commits wait for what a standby shows, and one that shows
// nothing new gives way.
func leavesSlowReplay(c *cluster) {
	leader, slow := c.healthy(), c.syncStandby()
	other, b := c.standbys(leader)
	if other == slow {
		other = b
	}
	remote := func(commit any) map[string]any {
		return map[string]any{"maximum_lag_on_syncnode": 1 << 20, "postgresql": map[string]any{"parameters": map[string]any{"synchronous_commit": commit}}}
	}
	c.patch(leader, remote("remote_apply"))
	c.query(slow, "select pg_wal_replay_pause()")
	c.query(leader, `do $$ begin
		perform set_config('synchronous_commit', 'local', true);
		create table public.heap as select repeat('x', 200) from generate_series(1, 20000);
	end $$`)
	c.waitsFor(leader, other.Name)
	c.query(slow, "select pg_wal_replay_resume()")
	c.healthy()
	c.waitsFor(leader, other.Name)
	change := remote(nil)
	change["maximum_lag_on_syncnode"] = nil
	c.patch(leader, change)
}

// tellsOfEarlyCommits: who lowers synchronous_commit is named, and is an alarm where the cluster
// says so.
func tellsOfEarlyCommits(c *cluster) {
	leader := c.healthy()
	c.query(leader, "create role app")
	c.query(leader, "alter role app set synchronous_commit to off")
	cfg, err := c.ConnConfig(leader, "postgres")
	c.must(err)
	session, err := pgx.ConnectConfig(c.t.Context(), cfg)
	c.must(err)
	defer session.Close(context.WithoutCancel(c.t.Context()))
	_, err = session.Exec(c.t.Context(), "set synchronous_commit = 'local'")
	c.must(err)
	eventually(c.t, "list names them", func() (bool, string) {
		table := c.ctl("list", "-e")
		return strings.Contains(table, "role app (synchronous_commit = off)") && strings.Contains(table, "a session of postgres (synchronous_commit = local)"), table
	})
	if _, metrics, err := leader.REST(c.t.Context(), http.MethodGet, "/metrics", nil); err != nil || !strings.Contains(metrics, `tanist_early_commits{name="`+leader.Name+`",scope="demo"} 2`) {
		c.t.Errorf("the metric does not count them: %v\n%s", err, metrics)
	}
	c.answers(leader, "/health", http.StatusOK)
	c.patch(leader, map[string]any{"tanist": map[string]any{"demand_synchronous_commit": true}})
	c.answers(leader, "/health", http.StatusServiceUnavailable)
	c.must(session.Close(c.t.Context()))
	c.query(leader, "alter role app set synchronous_commit to remote_write") // that waits for a standby
	c.answers(leader, "/health", http.StatusOK)
	c.patch(leader, map[string]any{"tanist": map[string]any{"demand_synchronous_commit": nil}})
}

// mendsAlteredNames: what an ALTER SYSTEM sets would win over the agent's own value, and is taken
// back, on the leader and on a standby that is to lead.
func mendsAlteredNames(c *cluster) {
	leader, standby := c.healthy(), c.syncStandby()
	alter := func(n *testcluster.Node, names string) {
		c.query(n, "alter system set synchronous_standby_names = '"+names+"'")
		c.query(n, "select pg_reload_conf()")
	}
	mended := func(n *testcluster.Node) {
		eventually(c.t, n.Name+" goes by the agent's names", func() (bool, string) {
			got := c.query(n, "select count(*) from pg_file_settings where name = 'synchronous_standby_names' and sourcefile like '%auto.conf'")
			return got == "0", got
		})
	}
	alter(leader, "")
	mended(leader)
	// none was synchronous meanwhile, so either may be next
	eventually(c.t, "commits wait for the standby of /sync", func() (bool, string) {
		names := c.query(leader, "show synchronous_standby_names")
		return names == c.syncStandby().Name, names
	})
	// not while /sync leaves everybody out, and the other standby may be in it next
	eventually(c.t, "the switchover is accepted", func() (bool, string) {
		standby = c.syncStandby()
		alter(standby, "*")
		ctx, cancel := c.ctx()
		defer cancel()
		err := c.Switchover(ctx, leader, standby)
		return err == nil, fmt.Sprint(err)
	})
	if now := c.healthy(); now != standby {
		c.t.Errorf("%s leads, the candidate was %s", now.Name, standby.Name)
	}
	mended(standby)
}

// servesAlone: without a standby, a leader acknowledges alone or, in strict mode, nothing; that can
// be switched off while commits wait.
func servesAlone(c *cluster) {
	leader := c.healthy()
	a, b := c.standbys(leader)
	c.step(a.Stop)
	c.step(b.Stop)
	c.waitsFor(leader, "")
	c.syncKey("the leader alone", func(v string) bool {
		return strings.Contains(v, `"leader":"`+leader.Name+`"`) && !strings.Contains(v, a.Name) && !strings.Contains(v, b.Name)
	})
	c.patch(leader, map[string]any{"synchronous_mode_strict": true})
	c.waitsFor(leader, synchronous.Nobody)
	written := make(chan error, 1)
	go func() {
		ctx, cancel := c.ctx()
		defer cancel()
		_, err := c.SQL(ctx, leader, "create table public.waits ()")
		written <- err
	}()
	eventually(c.t, "the commit waits", func() (bool, string) {
		got := c.query(leader, "select count(*) from pg_stat_activity where wait_event = 'SyncRep'")
		return got == "1", got
	})
	c.prints("commits wait, as too few synchronous standbys confirm them", "list")
	c.patch(leader, map[string]any{"synchronous_mode_strict": nil})
	c.must(<-written)

	c.patch(leader, map[string]any{"synchronous_mode": "quorum", "synchronous_mode_strict": true})
	c.waitsFor(leader, "ANY 1 ("+synchronous.Nobody+")")
	c.patch(leader, map[string]any{"synchronous_mode_strict": nil})
	c.waitsFor(leader, "")
	c.step(leader.Stop)
	c.must(leader.Start())
	if now := c.newLeader(nil); now != leader {
		c.t.Errorf("%s leads, and only %s runs", now.Name, leader.Name)
	}
	c.patch(leader, map[string]any{"synchronous_mode": true})
	c.must(a.Start())
	c.must(b.Start())
	c.healthy()
}

// leadsStrictly: in strict mode the synchronous standby takes over, and waits for the former leader
// where the third one is never synchronous.
func leadsStrictly(c *cluster) {
	old := c.healthy()
	a, b := c.standbys(old)
	c.tag(b, map[string]any{"nosync": true})
	c.patch(old, map[string]any{"synchronous_mode_strict": true})
	c.syncKey(a.Name+" has everything", func(v string) bool { return strings.Contains(v, `"sync_standby":"`+a.Name+`"`) })
	c.step(old.KillHost) // one that ends in order may hand over to anybody who has everything
	if now := c.newLeader(old); now != a {
		c.t.Errorf("%s leads, %s was synchronous", now.Name, a.Name)
	}
	c.must(old.Start())
	c.waitsFor(a, old.Name)
	if now := c.syncStandby(); now != old {
		c.t.Errorf("/sync names %s beside the leader, want %s", now.Name, old.Name)
	}
	c.tag(b, nil)
	c.patch(a, map[string]any{"synchronous_mode_strict": nil})
	c.healthy()
}

// leadsAfterMaintenance: a leader that was lost in maintenance mode is followed by its synchronous
// standby when that ends.
func leadsAfterMaintenance(c *cluster) {
	old, next := c.healthy(), c.syncStandby()
	c.ctl("pause", "--wait")
	c.step(old.KillHost)
	c.ctl("resume", "--force")
	if now := c.newLeader(old); now != next {
		c.t.Errorf("%s leads, %s was synchronous", now.Name, next.Name)
	}
	if _, history, err := next.REST(c.t.Context(), http.MethodGet, "/history", nil); err != nil || !strings.Contains(history, `"`+next.Name+`"`) {
		c.t.Errorf("GET /history does not name %s: %s, %v", next.Name, history, err)
	}
	c.must(old.Start())
	c.healthy()
}

func votesInQuorum(c *cluster) {
	leader := c.healthy()
	a, b := c.standbys(leader)
	both := "(" + a.Name + "," + b.Name + ")"
	c.patch(leader, map[string]any{"synchronous_mode": "quorum"})
	c.syncKey("one of two", func(v string) bool { return strings.Contains(v, `"quorum":1`) })
	c.waitsFor(leader, "ANY 1 "+both)
	c.answers(a, "/quorum", http.StatusOK)
	c.answers(b, "/quorum", http.StatusOK)
	if table := c.ctl("list"); strings.Count(table, "Quorum Standby") != 2 {
		c.t.Errorf("list shows other than two quorum standbys:\n%s", table)
	}
	c.patch(leader, map[string]any{"synchronous_node_count": 2})
	c.waitsFor(leader, "ANY 2 "+both)
	c.syncKey("both", func(v string) bool { return strings.Contains(v, `"quorum":0`) })
	c.patch(leader, map[string]any{"synchronous_node_count": nil})
	c.tag(b, map[string]any{"nosync": true})
	c.waitsFor(leader, "ANY 1 ("+a.Name+")")
	c.answers(b, "/quorum", http.StatusServiceUnavailable)
	c.tag(b, nil)
	c.waitsFor(leader, "ANY 1 "+both)
	losesNothing(c)
}
