//go:build linux

package figures

import (
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/bench/dcs"
	"github.com/tanist-ha/tanist/bench/failover"
	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// fault is a case of the benchmark failover, on one kind of cluster.
type fault struct {
	setup
	name string
}

// window is a steady state of the benchmark dcs.
type window struct {
	store           testcluster.Kind
	patroni, writer bool
}

// results are those of all parts that have finished.
type results struct {
	faults  map[fault]failover.Summaries
	windows map[window]dcs.Result
}

func (o options) readResults() (results, error) {
	all := results{map[fault]failover.Summaries{}, map[window]dcs.Result{}}
	for _, p := range o.plan().all() {
		read := all.readFaults
		if p.steady {
			read = all.readWindows
		}
		if err := read(p, o.resultFile(p)); err != nil {
			return all, err
		}
	}
	return all, nil
}

func (r results) readFaults(p part, file string) error {
	summaries, err := failover.ReadSummaries(file)
	for name, s := range summaries {
		merged := r.faults[fault{p.setup, name}]
		if p.patroni {
			merged.Patroni = s.Patroni
		} else {
			merged.Tanist, merged.PostgreSQL = s.Tanist, s.PostgreSQL
		}
		r.faults[fault{p.setup, name}] = merged
	}
	return err
}

func (r results) readWindows(_ part, file string) error {
	windows, err := jsonl.Read[dcs.Result](file)
	for _, w := range windows {
		r.windows[window{w.Store, w.Patroni, w.Writer}] = w
	}
	return err
}

// notMeasured stands for a figure of a part that has not finished.
const notMeasured = "not measured"

var (
	faultTitles = map[string]string{
		"switchover": "planned switchover", "stop": "leader's agent stopped cleanly",
		"postmaster": "leader's postmaster killed", "host-killed": "leader's host lost, `ttl: 30`",
	}
	storeTitles = map[testcluster.Kind]string{
		testcluster.EtcdStore: "etcd", testcluster.EmbedEtcdStore: "embedded etcd",
		testcluster.ConsulStore: "Consul", testcluster.ZooKeeperStore: "ZooKeeper",
	}
)

// table is a Markdown table that is being written.
type table struct{ strings.Builder }

func newTable(heading string, columns ...string) *table {
	t := &table{}
	fmt.Fprintf(t, "\n## %s\n\n", heading)
	t.row(columns...)
	fmt.Fprintf(t, "%s|\n", strings.Repeat("| --- ", len(columns)))
	return t
}

func (t *table) row(cells ...string) { fmt.Fprintf(t, "| %s |\n", strings.Join(cells, " | ")) }

// tables returns all tables, under the headings of the pages.
func (r results) tables() string {
	return r.ratioTable() + r.storeTable() + r.losses() + r.footprintTable() + r.loadTable()
}

func (r results) ratioTable() string {
	t := newTable("An empty database",
		"what happens", "replication", "PostgreSQL alone", "tanist", "÷ PostgreSQL alone", "Patroni")
	for _, s := range []setup{onEtcd, onEtcdSync} {
		mode := "asynchronous"
		if s.sync {
			mode = "synchronous"
		}
		for _, name := range []string{"switchover", "stop", "postmaster"} {
			f, ratio := r.faults[fault{s, name}], notMeasured
			if f.Tanist.Ratio > 0 {
				ratio = fmt.Sprintf("%.2f", f.Tanist.Ratio)
			}
			t.row(faultTitles[name], mode, median(f.PostgreSQL), outage(f.Tanist), ratio, outage(f.Patroni))
		}
	}
	return t.String()
}

func (r results) storeTable() string {
	t := newTable("A lost host, and the other stores", "what happens", "store", "tanist", "Patroni")
	for _, name := range []string{"host-killed", "switchover", "stop"} {
		for _, store := range stores {
			if store == testcluster.EtcdStore && name != "host-killed" {
				continue // it is in the table of the ratios
			}
			f := r.faults[fault{setup{store: store}, name}]
			patroni := outage(f.Patroni)
			if store == testcluster.EmbedEtcdStore {
				patroni = ""
			}
			t.row(faultTitles[name], storeTitles[store], outage(f.Tanist), patroni)
		}
	}
	return t.String()
}

// losses sums up what all faults have cost beside time.
func (r results) losses() string {
	t := newTable("Lost rows", "", "rounds", "rows lost with a host", "rows lost otherwise", "two servers acknowledged")
	for _, who := range []string{"tanist", "Patroni"} {
		var rounds, withHost, otherwise int
		var two time.Duration
		for f, both := range r.faults {
			s := both.Tanist
			if who == "Patroni" {
				s = both.Patroni
			}
			rounds, two = rounds+s.Rounds+s.Failed, two+s.TwoServers
			if f.name == "host-killed" {
				withHost += s.Lost
			} else {
				otherwise += s.Lost
			}
		}
		t.row(who, fmt.Sprint(rounds), fmt.Sprint(withHost), fmt.Sprint(otherwise), fmt.Sprintf("%g s", two.Seconds()))
	}
	return t.String()
}

// eachCluster calls row for tanist and Patroni on each store, with its idle and its busy window.
func (r results) eachCluster(row func(title string, idle, writing window)) {
	for _, store := range stores {
		row("tanist, "+storeTitles[store], window{store, false, false}, window{store, false, true})
		if store != testcluster.EmbedEtcdStore {
			row("Patroni, "+storeTitles[store], window{store, true, false}, window{store, true, true})
		}
	}
}

func (r results) footprintTable() string {
	t := newTable("Memory and CPU", "an agent", "resident", "of that, in no file", "CPU a minute, idle", "writing")
	r.eachCluster(func(title string, idle, writing window) {
		t.row(title, r.cell(writing, resident), r.cell(writing, anonymous), r.cell(idle, cpu), r.cell(writing, cpu))
	})
	return t.String()
}

func (r results) loadTable() string {
	t := newTable("Load on the store", "a minute", "requests, idle", "writing", "sent, idle", "writing")
	r.eachCluster(func(title string, idle, writing window) {
		t.row(title, r.cell(idle, requests), r.cell(writing, requests), r.cell(idle, sent), r.cell(writing, sent))
	})
	return t.String()
}

// cell formats a figure of one window.
func (r results) cell(w window, format func(dcs.Result) string) string {
	result, ok := r.windows[w]
	switch {
	case !ok:
		return notMeasured
	case !result.Steady:
		return format(result) + " (the leader changed)"
	}
	return format(result)
}

func resident(r dcs.Result) string  { return fmt.Sprintf("%.0f MB", r.Resident) }
func anonymous(r dcs.Result) string { return fmt.Sprintf("%.0f MB", r.Anonymous) }
func cpu(r dcs.Result) string       { return fmt.Sprintf("%.3f s", r.CPU) }
func sent(r dcs.Result) string      { return fmt.Sprintf("%.1f kB", r.Sent) }
func requests(r dcs.Result) string  { return fmt.Sprintf("%.0f", r.Member*float64(r.Members)) }

// outage formats the median and the range.
func outage(s failover.Summary) string {
	text := median(s)
	if s.Rounds > 1 {
		text += fmt.Sprintf(" (%s to %s)", seconds(s.Min), seconds(s.Max))
	}
	if s.Failed > 0 {
		text += fmt.Sprintf("; %d of %d rounds failed", s.Failed, s.Failed+s.Rounds)
	}
	return text
}

func median(s failover.Summary) string {
	if s.Rounds == 0 {
		return notMeasured
	}
	return seconds(s.Median) + " s"
}

func seconds(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%.2f", d.Seconds())
	}
	return fmt.Sprintf("%.1f", d.Seconds())
}
