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
)

var (
	points     = flag.Int("points", 3, "at how many random points TestPoints kills agents and hosts")
	pointsSeed = flag.Uint64("points.seed", 1, "which points these are")
)

// perCluster is how many points are played on one cluster. Each second one has an archive.
const perCluster = 24

// work is something that an agent does with the data of its server, and that may be cut short
// anywhere.
type work struct {
	name  string
	lasts time.Duration // roughly, on an idle machine
	// begin lets a node begin it, and returns who may be killed meanwhile.
	begin func(p *point) []*testcluster.Node
}

var works = []work{
	{"clone", 3 * time.Second, (*point).clones},
	{"rewind", 4 * time.Second, (*point).rewinds},
	{"promote", 7 * time.Second, (*point).promotes},
	{"bootstrap", 3 * time.Second, (*point).bootstraps},
	{"follow", 2 * time.Second, (*point).follows},
	{"stop", time.Second, (*point).stops},
}

// TestPoints kills an agent, or its whole host, at random points of whatever it does with its data.
// A fresh agent always gets on with what it finds: the cluster is whole again without a person,
// with all rows that both servers had. More of them: make points POINTS=200.
func TestPoints(t *testing.T) {
	t.Parallel()
	for first := 0; first < *points; first += perCluster {
		archive := first/perCluster%2 == 1
		t.Run(fmt.Sprintf("from %d, archive %v", first, archive), func(t *testing.T) {
			c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: pointSettings(archive)})
			for i := first; i < min(first+perCluster, *points); i++ {
				p := &point{cluster: c, rng: rand.New(rand.NewPCG(*pointsSeed, uint64(i))), work: works[i%len(works)]}
				p.play(i)
			}
		})
	}
}

// pointSettings lets the log go soon, so that some of what a member needs is gone when it comes
// back.
func pointSettings(archive bool) map[string]any {
	parameters := map[string]any{"max_connections": 50, "wal_log_hints": "on", "max_wal_size": "48MB", "min_wal_size": "32MB", "wal_keep_size": "16MB", "max_slot_wal_keep_size": "16MB"}
	if archive {
		parameters["archive_mode"] = "on"
		parameters["archive_command"] = "mkdir -p ../../archive && cp %p ../../archive/%f"
		parameters["restore_command"] = "cp ../../archive/%f %p"
	}
	settings := maps.Clone(quick())
	settings["postgresql"] = map[string]any{"use_pg_rewind": true, "remove_data_directory_on_rewind_failure": true,
		"remove_data_directory_on_diverged_timelines": true, "parameters": parameters}
	return settings
}

// point is one of them.
type point struct {
	*cluster
	work
	rng           *rand.Rand
	leader, other *testcluster.Node // when it began
	after         func()            // comes when all is over; nil: nothing
}

func (p *point) play(i int) {
	p.t.Helper()
	p.leader = p.whole("create table if not exists kept as select generate_series(1, 1000) as i")
	p.leader = p.healthy() // the other one has it
	p.other = p.standby(p.leader)
	victims := p.begin(p)
	at := time.Duration(p.rng.Int64N(int64(p.lasts)))
	victim, host := victims[p.rng.IntN(len(victims))], p.rng.IntN(2) == 0
	p.pass(at)
	kill := victim.KillAgent
	if host {
		kill = victim.KillHost
	}
	if victim.Running() {
		p.step(kill)
	}
	if p.after != nil {
		p.after()
	}
	began := time.Now()
	for _, n := range p.Nodes {
		if !n.Running() {
			p.must(n.Start())
		}
	}
	count := "select 1 / (count(*) = 1000)::int from kept"
	if p.name == "bootstrap" {
		count = "select 1" // there were no rows
	}
	p.whole(count)
	p.t.Logf("point %d: %s, %s killed after %v (whole host: %v), whole again after %v", i, p.name, victim.Name, at.Round(time.Millisecond), host,
		time.Since(began).Round(10*time.Millisecond))
}

// whole waits until the cluster is healthy and its leader answers. What was asked for before the
// kill, as a switchover, may still take place.
func (p *point) whole(sql string) (leader *testcluster.Node) {
	p.t.Helper()
	eventually(p.t, "the leader of a healthy cluster answers: "+sql, func() (bool, string) {
		leader = p.healthy()
		ctx, cancel := p.ctx()
		defer cancel()
		_, err := p.SQL(ctx, leader, sql)
		return err == nil, fmt.Sprint(err)
	})
	return leader
}

// pass lets time pass: where the work is cut short is a matter of chance.
func (p *point) pass(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.t.Context().Done():
	}
}

func (p *point) bootstraps() []*testcluster.Node {
	for _, n := range p.Nodes {
		p.step(n.Wipe)
	}
	p.step(func(ctx context.Context) error { return p.Store.Kill(ctx) })
	p.must(p.Store.Wipe())
	p.must(os.RemoveAll(filepath.Join(p.Dir, "archive"))) // it was that of another cluster
	p.step(p.Store.Start)
	p.must(p.Nodes[0].Start())
	return p.Nodes[:1]
}

func (p *point) clones() []*testcluster.Node {
	p.step(p.other.Wipe)
	p.must(p.other.Start())
	return []*testcluster.Node{p.other, p.other, p.leader}
}

// rewinds makes rows that only the old leader has, and lets it come back. In one of two cases the
// log is gone from which it diverged.
func (p *point) rewinds() []*testcluster.Node {
	if _, err := p.other.FreezeBackends("walreceiver"); err != nil {
		p.t.Fatal(err)
	}
	p.query(p.leader, "create table if not exists diverged (i int)")
	p.query(p.leader, "insert into diverged select generate_series(1, 10000)")
	p.step(p.leader.KillHost)
	p.other.ThawBackends("walreceiver")
	now := p.newLeader(p.leader)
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

func (p *point) promotes() []*testcluster.Node {
	p.step(p.leader.KillHost)
	return []*testcluster.Node{p.other}
}

func (p *point) follows() []*testcluster.Node {
	ctx, cancel := context.WithCancel(context.WithoutCancel(p.t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = p.Switchover(ctx, p.leader, p.other) // what comes of it is a matter of chance
	}()
	p.after = func() { cancel(); <-done }
	return p.Nodes
}

func (p *point) stops() []*testcluster.Node {
	p.must(p.leader.Terminate())
	return []*testcluster.Node{p.leader}
}
