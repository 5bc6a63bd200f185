//go:build linux

package dcs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Result is one steady state, as a line of JSON. Rates are per minute.
type Result struct {
	Store    testcluster.Kind   `json:"store"`
	Patroni  bool               `json:"patroni,omitempty"`
	Members  int                `json:"members"`
	Writer   bool               `json:"writer"`
	Seconds  float64            `json:"seconds"`
	Leader   float64            `json:"leader_requests"`
	Standby  float64            `json:"standby_requests"` // per standby
	Member   float64            `json:"member_requests"`  // per member, including the leader
	Sent     float64            `json:"sent_kb"`
	Received float64            `json:"received_kb"`
	Methods  map[string]float64 `json:"requests_by_method,omitempty"` // of all members
	Steady   bool               `json:"steady"`                       // the leader did not change

	// These are of an agent with its helper processes, as the mean of all members.
	Resident  float64 `json:"resident_mb"`
	Anonymous float64 `json:"anonymous_mb"`
	CPU       float64 `json:"cpu_s"`
}

// bench measures one kind of store, on one cluster that grows.
type bench struct {
	options
	kind    testcluster.Kind
	env     *harness.Env
	errOut  io.Writer
	report  func(Result) error
	proxies []*faultproxy.Proxy // in front of servers that count no bytes
	figures []figure
}

// embeddedSize is the size of an embedded etcd, regardless of the requested sizes.
const embeddedSize = 3

// storeServers is the size of an external store: one server for the leader, two for the standbys.
const storeServers = 3

// serversOfNode gives the first node, which is the leader, a store server of its own.
func serversOfNode(node int) []int {
	if node == 0 {
		return []int{0}
	}
	return []int{1 + node%2}
}

func (b *bench) run(ctx context.Context) (w wakeup, err error) {
	if b.kind == testcluster.EmbedEtcdStore {
		b.sizes = []int{embeddedSize}
	}
	if b.footprint > 0 {
		if err := b.measureBootstraps(ctx); err != nil {
			return w, err
		}
	}
	err = b.withCluster(ctx, slices.Max(b.sizes), func(c *testcluster.Cluster) (err error) {
		if err = b.measureSizes(ctx, c); err == nil && b.wakeupCount > 0 {
			w, err = b.measureWakeups(ctx, c)
		}
		return err
	})
	return w, err
}

// withCluster calls measure with a new cluster, whose agents are not running yet.
func (b *bench) withCluster(ctx context.Context, nodes int, measure func(*testcluster.Cluster) error) error {
	defer func() {
		for _, p := range b.proxies {
			_ = p.Close()
		}
		b.proxies = nil
	}()
	parameters := map[string]any{
		"max_connections":       20,
		"max_wal_senders":       24,
		"max_replication_slots": 24,
		"max_worker_processes":  2,
		"wal_log_hints":         "on",
	}
	c, err := b.env.NewCluster(ctx, testcluster.Options{
		Scope: "bench", Nodes: nodes, Config: b.config,
		Kind: b.kind, Servers: storeServers, ServersOf: serversOfNode,
		Dynamic: map[string]any{"postgresql": map[string]any{"use_pg_rewind": true, "parameters": parameters}},
	})
	if err != nil {
		return err
	}
	return errors.Join(measure(c), c.Close())
}

func (b *bench) measureSizes(ctx context.Context, c *testcluster.Cluster) error {
	if b.kind != testcluster.EmbedEtcdStore { // the first agent of an embedded etcd waits for the second
		if err := b.start(ctx, c, c.Nodes[:1]); err != nil {
			return err
		}
	}
	for _, size := range b.sizes {
		if err := b.start(ctx, c, c.Nodes[:size]); err != nil {
			return err
		}
		for _, writer := range []bool{false, true} {
			if err := b.measureWindow(ctx, c, size, writer); err != nil {
				return fmt.Errorf("%d members: %w", size, err)
			}
		}
		if b.hasFootprint(size) {
			if err := b.measureResponses(ctx, c); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) hasFootprint(size int) bool { return b.footprint > 0 && size == b.sizes[0] }

// start starts the agents that are not running, and waits until the cluster is healthy.
func (b *bench) start(ctx context.Context, c *testcluster.Cluster, nodes []*testcluster.Node) error {
	for _, n := range nodes {
		if n.Running() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("10 minutes"))
	defer cancel()
	_, err := c.WaitHealthy(ctx)
	return err
}

// config returns a member's configuration: its server needs little memory, and its traffic to the
// store is counted.
func (b *bench) config(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
	cfg, err := testcluster.BaseConfig(c, n)
	if err != nil {
		return nil, err
	}
	testcluster.Set(cfg, "postgresql.parameters.shared_buffers", "1MB")
	if b.patroni != "" && b.kind == testcluster.EtcdStore {
		testcluster.Set(cfg, "etcd3.use_proxies", true) // or it would also use the other servers
	}
	if !b.needsCountingProxy() {
		return cfg, nil
	}
	for len(b.proxies) < c.Store.Servers() {
		p, err := faultproxy.Listen(c.Store.Addresses()[len(b.proxies)])
		if err != nil {
			return nil, err
		}
		b.proxies = append(b.proxies, p)
	}
	var addresses []string
	for _, i := range serversOfNode(slices.Index(c.Nodes, n)) {
		addresses = append(addresses, b.proxies[i].Addr())
	}
	name, section := c.Store.Section(n, addresses)
	cfg[name] = section
	return cfg, nil
}

// needsCountingProxy reports whether the store's servers do not count bytes themselves.
func (b *bench) needsCountingProxy() bool {
	return b.kind == testcluster.ConsulStore || b.kind == testcluster.ZooKeeperStore || b.kind.IsKubernetes()
}

// settleTime is how long a cluster is left alone before a window begins: three loops.
const settleTime = 30 * time.Second

// measureWindow measures the traffic during one window.
func (b *bench) measureWindow(ctx context.Context, c *testcluster.Cluster, size int, writer bool) error {
	leader, err := c.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	if writer {
		stop, err := startWriter(ctx, c, leader)
		if err != nil {
			return err
		}
		defer stop()
	} else if err := waitUntilIdle(ctx, c, leader); err != nil {
		return err
	}
	fmt.Fprintf(b.errOut, "%s, %d members, writer %v: %v\n", b.kind, size, writer, settleTime+b.window)
	if err := harness.Sleep(ctx, settleTime); err != nil {
		return err
	}
	before, err := b.read(ctx, c, size)
	if err != nil {
		return err
	}
	if err := harness.Sleep(ctx, b.window); err != nil {
		return err
	}
	after, err := b.read(ctx, c, size)
	if err != nil {
		return err
	}
	now, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	if b.hasFootprint(size) && !writer {
		b.addUsage(before, after, slices.Index(c.Nodes, leader))
	}
	r := b.result(before, after, slices.Index(c.Nodes, leader))
	r.Writer, r.Steady = writer, now == leader
	return b.report(r)
}

// reading holds the counters at one moment.
type reading struct {
	at      time.Time
	servers []testcluster.Traffic
	agents  []usage.Node
}

// read reads the counters of every store server and proxy, and of the first size agents.
func (b *bench) read(ctx context.Context, c *testcluster.Cluster, size int) (reading, error) {
	all := reading{at: time.Now()}
	for i := range c.Store.Servers() {
		t, err := c.Store.Traffic(ctx, i)
		if err != nil {
			return all, err
		}
		if b.needsCountingProxy() {
			from, to := b.proxies[i].Bytes()
			t.Received, t.Sent = float64(from), float64(to)
		}
		all.servers = append(all.servers, t)
	}
	for _, n := range c.Nodes[:size] {
		used, err := usage.Read(n)
		if err != nil {
			return all, err
		}
		all.agents = append(all.agents, used)
	}
	return all, nil
}

// result computes the rates between two readings. The leader has a store server of its own.
func (b *bench) result(before, after reading, leader int) Result {
	took, size := after.at.Sub(before.at), len(after.agents)
	r := Result{
		Store: b.kind, Patroni: b.patroni != "", Members: size, Seconds: took.Seconds(), Methods: map[string]float64{},
	}
	var total float64
	for i, now := range after.servers {
		was := before.servers[i]
		d := (now.Requests - was.Requests) / took.Minutes()
		total += d
		if i == leader {
			r.Leader = d
		}
		r.Sent += (now.Sent - was.Sent) / 1e3 / took.Minutes()
		r.Received += (now.Received - was.Received) / 1e3 / took.Minutes()
		for name, n := range now.ByMethod {
			if d := n - was.ByMethod[name]; d > 0 {
				r.Methods[name] += d / took.Minutes()
			}
		}
	}
	r.Standby, r.Member = (total-r.Leader)/float64(size-1), total/float64(size)
	for i, now := range after.agents {
		r.Resident += now.Resident() / float64(size)
		r.Anonymous += now.Anonymous() / float64(size)
		r.CPU += (now.CPU() - before.agents[i].CPU()).Seconds() / took.Minutes() / float64(size)
	}
	return r
}

// startWriter commits ten rows a second until stop is called.
func startWriter(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) (stop func(), err error) {
	conn, err := connect(ctx, c, leader, "postgres")
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, "create table if not exists bench (at timestamptz)"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer conn.Close(context.WithoutCancel(ctx))
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			if _, err := conn.Exec(ctx, "insert into bench values (clock_timestamp())"); err != nil {
				return // measureWindow detects a change of leader
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
	}()
	return func() { cancel(); <-done }, nil
}

// walIdleTime is how long the WAL must not grow for a server to count as idle. Autovacuum checks
// for work once a minute.
const walIdleTime = 75 * time.Second

// waitUntilIdle does the maintenance that an unused server would do by itself some minutes after
// its bootstrap, and waits until the WAL stops growing.
func waitUntilIdle(ctx context.Context, c *testcluster.Cluster, leader *testcluster.Node) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("10 minutes"))
	defer cancel()
	template, err := connect(ctx, c, leader, "template1")
	if err != nil {
		return err
	}
	_, err = template.Exec(ctx, "vacuum (analyze)")
	template.Close(ctx)
	if err != nil {
		return err
	}
	conn, err := connect(ctx, c, leader, "postgres")
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	for _, statement := range []string{"vacuum (analyze)", "checkpoint"} {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return err
		}
	}
	for last, since := "", time.Now(); time.Since(since) < walIdleTime; {
		var now string
		if err := conn.QueryRow(ctx, "select pg_current_wal_insert_lsn()::text").Scan(&now); err != nil {
			return err
		}
		if now != last {
			last, since = now, time.Now()
		}
		if err := harness.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

func connect(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node, database string) (*pgx.Conn, error) {
	cfg, err := c.ConnConfig(n, database)
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, cfg)
}
