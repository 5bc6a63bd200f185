//go:build linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

var (
	points     = flag.Int("points", 3, "at how many random points TestPoints kills agents and hosts")
	pointsSeed = flag.Uint64("points.seed", 1, "which points these are")
)

// pointsPerCluster is the number of points played on one cluster. Every second cluster has an
// archive.
const pointsPerCluster = 24

// operation is something that an agent does with its server's data, and that may be interrupted
// anywhere.
type operation struct {
	name     string
	duration time.Duration // roughly, on an idle machine
	// begin makes a node start the operation, and returns the nodes that may be killed during it.
	begin func(p *killPoint) []*testcluster.Node
}

var operations = []operation{
	{"clone", 3 * time.Second, (*killPoint).startClone},
	{"rewind", 4 * time.Second, (*killPoint).startRewind},
	{"promote", 7 * time.Second, (*killPoint).startPromotion},
	{"bootstrap", 3 * time.Second, (*killPoint).startBootstrap},
	{"follow", 2 * time.Second, (*killPoint).startSwitchover},
	{"stop", time.Second, (*killPoint).startShutdown},
}

// TestPoints kills an agent, or its whole host, at random points of its operations on the data. A
// new agent must always recover from what it finds: the cluster becomes healthy without an
// operator, with all rows that both servers had. For more points: make points POINTS=200.
func TestPoints(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	for first := 0; first < *points; first += pointsPerCluster {
		archive := first/pointsPerCluster%2 == 1
		t.Run(fmt.Sprintf("from %d, archive %v", first, archive), func(t *testing.T) {
			c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: pointSettings(archive)})
			for i := first; i < min(first+pointsPerCluster, *points); i++ {
				rng := rand.New(rand.NewPCG(*pointsSeed, uint64(i)))
				p := &killPoint{cluster: c, rng: rng, operation: operations[i%len(operations)]}
				p.play(i)
			}
		})
	}
}

// pointSettings recycles WAL early, so that some of what a member needs is gone when it returns.
func pointSettings(archive bool) map[string]any {
	parameters := map[string]any{
		"max_connections":        50,
		"wal_log_hints":          "on",
		"max_wal_size":           "48MB",
		"min_wal_size":           "32MB",
		"wal_keep_size":          "16MB",
		"max_slot_wal_keep_size": "16MB",
	}
	if archive {
		parameters["archive_mode"] = "on"
		parameters["archive_command"] = "mkdir -p ../../archive && cp %p ../../archive/%f"
		parameters["restore_command"] = "cp ../../archive/%f %p"
	}
	settings := maps.Clone(shortTimeouts())
	settings["postgresql"] = map[string]any{"use_pg_rewind": true, "remove_data_directory_on_rewind_failure": true,
		"remove_data_directory_on_diverged_timelines": true, "parameters": parameters}
	return settings
}

// killPoint is one kill during one operation.
type killPoint struct {
	*cluster
	operation
	rng           *rand.Rand
	leader, other *testcluster.Node // the roles when the operation began
	after         func()            // runs after the kill; may be nil
}

func (p *killPoint) play(i int) {
	p.t.Helper()
	p.leader = p.awaitLeaderQuery("create table if not exists kept as select generate_series(1, 1000) as i")
	p.leader = p.awaitHealthy() // the other one has it
	p.other = p.standby(p.leader)
	victims := p.begin(p)
	at := time.Duration(p.rng.Int64N(int64(p.duration)))
	victim, host := victims[p.rng.IntN(len(victims))], p.rng.IntN(2) == 0
	p.wait(at)
	kill := victim.KillAgent
	if host {
		kill = victim.KillHost
	}
	if victim.Running() {
		p.mustDo(kill)
	}
	if p.after != nil {
		p.after()
	}
	began := time.Now()
	p.must(fault.StartAgents(p.Nodes...))
	count := "select 1 / (count(*) = 1000)::int from kept"
	if p.name == "bootstrap" {
		count = "select 1" // there were no rows
	}
	p.awaitLeaderQuery(count)
	p.t.Logf("point %d: %s, %s killed after %v (whole host: %v), healthy again after %v",
		i, p.name, victim.Name, at.Round(time.Millisecond), host, time.Since(began).Round(10*time.Millisecond))
}

// awaitLeaderQuery waits until the cluster is healthy and sql succeeds on its leader. A request
// from before the kill, such as a switchover, may still take effect.
func (p *killPoint) awaitLeaderQuery(sql string) (leader *testcluster.Node) {
	p.t.Helper()
	eventually(p.t, "the leader of a healthy cluster answers: "+sql, func() (bool, string) {
		leader = p.awaitHealthy()
		ctx, cancel := p.ctx()
		defer cancel()
		_, err := p.SQL(ctx, leader, sql)
		return err == nil, fmt.Sprint(err)
	})
	return leader
}

// wait lets d pass, so that the operation is interrupted at a random point.
func (p *killPoint) wait(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.t.Context().Done():
	}
}

func (p *killPoint) startBootstrap() []*testcluster.Node {
	for _, n := range p.Nodes {
		p.mustDo(n.Wipe)
	}
	p.mustDo(func(ctx context.Context) error { return p.Store.Kill(ctx) })
	p.must(p.Store.Wipe())
	p.must(os.RemoveAll(filepath.Join(p.Dir, "archive"))) // it belongs to the previous cluster
	p.mustDo(p.Store.Start)
	p.must(p.Nodes[0].Start())
	return p.Nodes[:1]
}

func (p *killPoint) startClone() []*testcluster.Node {
	p.mustDo(p.other.Wipe)
	p.must(p.other.Start())
	return []*testcluster.Node{p.other, p.other, p.leader}
}

// startRewind writes rows that only the old leader has, and restarts it. In half of the cases the
// WAL at the point of divergence is gone.
func (p *killPoint) startRewind() []*testcluster.Node {
	if _, err := p.other.FreezeBackends("walreceiver"); err != nil {
		p.t.Fatal(err)
	}
	p.query(p.leader, "create table if not exists diverged (i int)")
	p.query(p.leader, "insert into diverged select generate_series(1, 10000)")
	p.mustDo(p.leader.KillHost)
	p.other.ThawBackends("walreceiver")
	now := p.awaitNewLeader(p.leader)
	if p.rng.IntN(2) == 0 {
		for range 4 {
			p.query(now, "create table if not exists filler (i int)")
			p.query(now, "insert into filler values (1)")
			p.query(now, "select pg_switch_wal()")
			p.query(now, "checkpoint")
		}
	}
	p.must(p.leader.Start())
	return []*testcluster.Node{p.leader, p.leader, now}
}

func (p *killPoint) startPromotion() []*testcluster.Node {
	p.mustDo(p.leader.KillHost)
	return []*testcluster.Node{p.other}
}

func (p *killPoint) startSwitchover() []*testcluster.Node {
	ctx, cancel := context.WithCancel(context.WithoutCancel(p.t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = p.Switchover(ctx, p.leader, p.other) // the result depends on when the kill comes
	}()
	p.after = func() { cancel(); <-done }
	return p.Nodes
}

func (p *killPoint) startShutdown() []*testcluster.Node {
	p.must(p.leader.Terminate())
	return []*testcluster.Node{p.leader}
}
