//go:build linux

package sick

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// ward is the cluster that falls ill.
type ward struct {
	c      *testcluster.Cluster
	disks  map[*testcluster.Node]*testcluster.Disk // with the data
	log    *testcluster.Disk                       // with pg_wal of the first node
	refuse string                                  // while this file exists, archive_command fails
}

// patience is a safety net on a loaded machine, not a measure of speed.
const patience = 6 * time.Minute

func open(ctx context.Context, env *harness.Env) (*ward, error) {
	w := &ward{disks: map[*testcluster.Node]*testcluster.Disk{}}
	dynamic := harness.ShortTimeouts(5)
	dynamic["postgresql"] = map[string]any{
		"use_pg_rewind": true,
		"remove_data_directory_on_diverged_timelines": true,
		"parameters": map[string]any{
			"max_connections": 25,
			"wal_log_hints":   "on",
			"max_wal_size":    "64MB",
			"min_wal_size":    "32MB",
			"wal_keep_size":   "16MB",
			"archive_mode":    "on",
		},
	}
	c, err := env.NewCluster(ctx, testcluster.Options{Nodes: 2, Scope: "sick", Config: w.config, Dynamic: dynamic})
	if err != nil {
		return nil, err
	}
	w.c = c
	if err := w.admit(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return w, nil
}

// config puts the data on disks of their own, and the log of the first node on another.
func (w *ward) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	disk, err := n.AddDisk("disk", 400)
	if err != nil {
		return nil, err
	}
	w.disks[n] = disk
	n.DataDir = filepath.Join(disk.Dir, "data")
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	w.refuse = filepath.Join(c.Dir, "refuse")
	testcluster.Set(cfg, "bootstrap.dcs.postgresql.parameters.archive_command", "test ! -e "+w.refuse)
	if w.log == nil {
		if w.log, err = n.AddDisk("log", 300); err != nil {
			return nil, err
		}
		testcluster.Set(cfg, "bootstrap.initdb", []any{map[string]any{"encoding": "UTF8"}, "data-checksums", map[string]any{"waldir": filepath.Join(w.log.Dir, "pg_wal")}})
	}
	return cfg, nil
}

// admit starts the cluster: the first node leads.
func (w *ward) admit(ctx context.Context) error {
	ctx, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	for _, n := range w.c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
		if _, err := w.c.WaitHealthy(ctx); err != nil {
			return err
		}
	}
	_, err := w.c.SQL(ctx, w.c.Nodes[0], "create table kept as select generate_series(1, 1000) as i")
	return err
}

// one plays one state on a healthy cluster, and heals it.
func (w *ward) one(ctx context.Context, s state) (r row) {
	r.state = s
	ctx, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	leader, err := w.c.WaitHealthy(ctx)
	if err != nil {
		r.problem = ": not healthy before: " + err.Error()
		return r
	}
	p := &patient{ward: w, node: leader, other: w.c.Nodes[0]}
	if p.other == leader {
		p.other = w.c.Nodes[1]
	}
	if s.on == standby {
		p.node, p.other = p.other, p.node
	}
	began := time.Now()
	err = s.begin(ctx, p)
	if err == nil {
		r.told, err = p.told(ctx, s.seen)
		r.seen = time.Since(began)
	}
	if err == nil {
		err = p.listed(ctx, r.told)
	}
	if err == nil && s.await != nil {
		err = until(ctx, s.done, func() (bool, string) { return s.await(ctx, p) })
		r.settled = time.Since(began)
	}
	if s.end != nil {
		err = errors.Join(err, s.end(context.WithoutCancel(ctx), p))
	}
	if err == nil {
		err = w.discharge(ctx)
	}
	if err != nil {
		r.problem = ": " + err.Error()
	}
	return r
}

// discharge waits until all is well, and counts what was there before.
func (w *ward) discharge(ctx context.Context) error {
	for _, n := range w.c.Nodes {
		if !n.Running() {
			if err := n.Start(); err != nil {
				return err
			}
		}
	}
	leader, err := w.c.WaitHealthy(ctx)
	if err != nil {
		return fmt.Errorf("not well afterwards: %w", err)
	}
	rows, err := w.c.SQL(ctx, leader, "select count(*) from kept")
	if err == nil && rows[0][0] != "1000" {
		err = fmt.Errorf("%s of 1000 rows are left", rows[0][0])
	}
	return err
}

// patient is the node that falls ill.
type patient struct {
	*ward
	node, other *testcluster.Node
	before      int // the postmaster, where that matters
	began       time.Time
	open        []*pgx.Conn
	processes   string // how many its user could start
}

// told waits until the member key says what is wrong.
func (p *patient) told(ctx context.Context, text string) (sentence string, err error) {
	err = until(ctx, "its member key tells of it", func() (bool, string) {
		kv, err := p.c.Store.Get(ctx, p.c.Key("members/"+p.node.Name))
		if err != nil || kv == nil {
			return false, fmt.Sprint("no member key: ", err)
		}
		var m struct {
			Ails   string `json:"tanist_ails"`
			Paused bool   `json:"tanist_paused"`
		}
		if err := json.Unmarshal([]byte(kv.Value), &m); err != nil {
			return false, err.Error()
		}
		if m.Paused {
			m.Ails = strings.TrimPrefix(m.Ails+"; somebody has paused the replay", "; ")
		}
		for sentence = range strings.SplitSeq(m.Ails, "; ") { // the state before may not be forgotten yet
			if strings.Contains(sentence, text) {
				return true, ""
			}
		}
		return false, kv.Value
	})
	return sentence, err
}

// listed checks that people and programs are told the same.
func (p *patient) listed(ctx context.Context, text string) error {
	out, code, err := p.c.Ctl(ctx, "list", p.c.Scope)
	if err == nil && (code != 0 || !strings.Contains(out, text)) {
		err = fmt.Errorf("tanistctl list does not tell %q: exit code %d, %s", text, code, out)
	}
	if err != nil {
		return err
	}
	_, metrics, err := p.node.REST(ctx, "GET", "/metrics", nil)
	if err == nil && !strings.Contains(metrics, "tanist_ailing{") {
		err = errors.New("GET /metrics has no tanist_ailing")
	}
	return err
}

// until polls check until it returns true. The string of check describes what it saw, for the error message.
func until(ctx context.Context, what string, check func() (bool, string)) error {
	var last string
	err := harness.Poll(ctx, 100*time.Millisecond, func() (ok bool) {
		ok, last = check()
		return ok
	})
	if err != nil {
		return fmt.Errorf("%w for: %s; last: %s", err, what, last)
	}
	return nil
}
