//go:build linux

package figures

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/tanist-ha/tanist/bench/dcs"
	"github.com/tanist-ha/tanist/bench/failover"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// setup is the store and the replication mode of a cluster.
type setup struct {
	store testcluster.Kind
	sync  bool
}

var (
	onEtcd     = setup{store: testcluster.EtcdStore}
	onEtcdSync = setup{store: testcluster.EtcdStore, sync: true}
	// stores are those that are compared, in the order of the tables.
	stores = []testcluster.Kind{
		testcluster.EtcdStore, testcluster.EmbedEtcdStore, testcluster.ConsulStore, testcluster.ZooKeeperStore,
	}
)

// part is one run of another benchmark.
type part struct {
	name    string // includes the number of rounds, so a short trial is not taken for the real run
	setup   setup
	patroni bool
	steady  bool // it is a run of dcs, else of failover
	args    []string
}

// run runs the part, which writes its raw results to file.
func (p part) run(ctx context.Context, file string, out io.Writer) error {
	args := append([]string{"-json", file}, p.args...)
	if p.steady {
		return dcs.Run(ctx, args, out, out)
	}
	return failover.Run(ctx, args, out, out)
}

// plan lists the parts by when they run.
type plan struct {
	alone []part // one after the other
	// These run side by side: steady all the time, and beside it lostHost and then patroni.
	steady, lostHost, patroni []part
}

func (p plan) all() []part { return slices.Concat(p.alone, p.steady, p.lostHost, p.patroni) }

func (p plan) names() (names []string) {
	for _, part := range p.all() {
		names = append(names, part.name)
	}
	return names
}

func (o options) plan() plan {
	const planned, all = "switchover,stop", "switchover,stop,postmaster"
	// Outages of seconds need no client that writes every 10 ms, and many clusters share the CPU.
	waiting := []string{"-alone", "-slower", "10"}
	var p plan
	for _, s := range []setup{onEtcd, onEtcdSync} {
		p.alone = append(p.alone, o.outages("ratios", s, false, all, o.rounds))
		p.patroni = append(p.patroni, o.outages("outages", s, true, all, o.slowRounds, waiting...))
	}
	for _, store := range stores {
		s := setup{store: store}
		if s != onEtcd {
			p.alone = append(p.alone, o.outages("outages", s, false, planned, o.slowRounds, "-alone"))
		}
		p.steady = append(p.steady, o.steady(s, false))
		p.lostHost = append(p.lostHost, o.outages("host", s, false, "host-killed", o.slowRounds, waiting...))
		if store == testcluster.EmbedEtcdStore {
			continue
		}
		if s != onEtcd {
			p.patroni = append(p.patroni, o.outages("outages", s, true, planned, o.slowRounds, waiting...))
		}
		p.steady = append(p.steady, o.steady(s, true))
		p.lostHost = append(p.lostHost, o.outages("host", s, true, "host-killed", o.slowRounds, waiting...))
	}
	return p
}

// outages is a part that injects the faults of cases.
func (o options) outages(kind string, s setup, patroni bool, cases string, rounds int, more ...string) part {
	p := o.newPart(kind, s, patroni, strconv.Itoa(rounds))
	p.args = slices.Concat(p.args, []string{"-v", "-case", cases, "-n", strconv.Itoa(rounds)}, more)
	return p
}

// steady is a part that watches a cluster in which nothing happens.
func (o options) steady(s setup, patroni bool) part {
	p := o.newPart("steady", s, patroni, o.window.String())
	p.steady, p.args = true, append(p.args, "-members", "3", "-wakeups", "0", "-window", o.window.String())
	return p
}

func (o options) newPart(kind string, s setup, patroni bool, size string) part {
	p := part{setup: s, patroni: patroni, args: []string{"-store", string(s.store), "-pg-bin", o.pgBin}}
	who, mode := "tanist", ""
	if patroni {
		who, p.args = "patroni", append(p.args, "-patroni", o.patroni)
	}
	if s.sync {
		mode, p.args = "-sync", append(p.args, "-sync")
	}
	p.name = fmt.Sprintf("%s-%s-%s%s-%s", kind, who, s.store, mode, size)
	return p
}
