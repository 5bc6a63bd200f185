//go:build linux

package writers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Intervals of the clients. Those with a persistent connection give the measurements their
// resolution: a standby rejects their rows cheaply, and accepts them as soon as it is promoted. The
// others write rarely. Each new connection costs a server process, which takes more CPU than
// hundreds of rows, and takes it from a server that is trying to start.
const (
	writeInterval       = 5 * time.Millisecond
	newConnInterval     = time.Second // of a client that connects for each row
	multiHostInterval   = 500 * time.Millisecond
	minReconnectDelay   = 20 * time.Millisecond // of a client that has lost its connection
	healthCheckInterval = 50 * time.Millisecond
	requestTimeout      = time.Second     // of a commit, and of a connection attempt
	patientTimeout      = 5 * time.Second // the same, for clients that outwait a slow disk
)

// Workload is a set of running clients. After Finish, its lists are complete and may be read
// without a lock.
type Workload struct {
	c         *testcluster.Cluster
	options   Options
	start     time.Time
	clientCtx context.Context // cancelled by stop
	stop      context.CancelFunc
	wg        sync.WaitGroup
	renewals  atomic.Int64 // counts the calls of RenewConnections

	mu     sync.Mutex
	Acks   []Ack
	Inside []Ack // of a client on the host that is cut off
	Proxy  []Ack // of the clients behind HAProxy
	Checks []Health
	Fails  map[string]int // number of errors by text, for debugging
}

// client describes one writer: where it connects, and where its acks are recorded.
type client struct {
	writer       int
	interval     time.Duration
	connPerRow   bool          // a new connection for each row
	waitsForever bool          // has no commit timeout, and ends with its first connection
	reconnects   bool          // after each error, like a pool, to find the server that accepts writes
	timeout      time.Duration // of a commit; 0 means requestTimeout
	connect      func(ctx context.Context) (*pgconn.PgConn, error)
	server       func(*pgconn.PgConn) int
	acks         *[]Ack
}

// multiHostWriter is the writer number of the client that lists all hosts.
const multiHostWriter = 30

// DDL creates the table that the clients write to.
const DDL = "create table if not exists bench (writer int, n bigint)"

// Options make a workload part of a longer run, in which several consecutive workloads write to one
// table and are checked together.
type Options struct {
	Slower int          // multiplies the intervals of clients and health checks; 0 means 1
	First  int64        // the number of each client's first row; 0 means 1
	Epoch  time.Time    // times count from here; zero means the start of the workload
	Each   func(Ack)    // called for each ack as it arrives, never concurrently
	Only   *Application // if set, it replaces the clients of Start
	// OnEachHost replaces them with one client per server, which no partition keeps away from it.
	OnEachHost bool
}

// Application is clients that know one connection string. They are the writers 0 to Clients-1.
type Application struct {
	Config            *pgconn.Config
	Clients           int
	Interval, Timeout time.Duration // between two rows of a client, and of a commit
}

// Start starts the clients: one persistent and one reconnecting client per server, one client that
// lists all hosts, and one health check per node.
func Start(ctx context.Context, c *testcluster.Cluster) (*Workload, error) {
	return StartWith(ctx, c, Options{})
}

// StartWith is Start for a part of a longer run.
func StartWith(ctx context.Context, c *testcluster.Cluster, o Options) (*Workload, error) {
	o.Slower, o.First = max(o.Slower, 1), max(o.First, 1)
	if o.Epoch.IsZero() {
		o.Epoch = time.Now()
	}
	ctx, cancel := context.WithCancel(ctx)
	w := &Workload{c: c, options: o, start: o.Epoch, clientCtx: ctx, stop: cancel, Fails: map[string]int{}}
	if o.Only != nil {
		w.addApplication(*o.Only)
		return w, nil
	}
	if o.OnEachHost {
		return w, w.addOnEachHost()
	}
	for i, n := range c.Nodes {
		cfg, err := c.ConnConfig(n, "postgres")
		if err != nil {
			cancel()
			return nil, err
		}
		at := func(*pgconn.PgConn) int { return i }
		connect := connector(&cfg.Config)
		w.startClient(ctx, client{writer: 10 + i, interval: writeInterval, connect: connect, server: at, acks: &w.Acks})
		w.startClient(ctx, client{
			writer:     20 + i,
			interval:   newConnInterval,
			connPerRow: true,
			connect:    connect,
			server:     at,
			acks:       &w.Acks,
		})
		w.startHealthCheck(ctx, i, n)
	}
	many, err := c.ConnConfigAll("postgres")
	if err != nil {
		cancel()
		return nil, err
	}
	w.startClient(ctx, client{
		writer:     multiHostWriter,
		interval:   multiHostInterval,
		reconnects: true,
		connect:    connector(&many.Config),
		server:     w.nodeIndexOf,
		acks:       &w.Acks,
	})
	return w, nil
}

func (w *Workload) addApplication(a Application) {
	for i := range a.Clients {
		w.startClient(w.clientCtx, client{
			writer: i, interval: a.Interval, timeout: a.Timeout, reconnects: true, acks: &w.Acks,
			connect: func(ctx context.Context) (*pgconn.PgConn, error) { return pgconn.ConnectConfig(ctx, a.Config) },
			server:  func(*pgconn.PgConn) int { return -1 },
		})
	}
}

func (w *Workload) addOnEachHost() error {
	for i, n := range w.c.Nodes {
		cfg, err := w.c.ConnConfigInside(n, "postgres")
		if err != nil {
			w.Finish()
			return err
		}
		connect := connector(&cfg.Config)
		cfg.ConnectTimeout = patientTimeout
		w.startClient(w.clientCtx, client{
			writer: 40 + i, interval: writeInterval, timeout: patientTimeout, connect: connect, acks: &w.Acks,
			server: func(*pgconn.PgConn) int { return i },
		})
	}
	return nil
}

// AddPooled adds a client that keeps its connection until a commit fails or exceeds the timeout.
func (w *Workload) AddPooled(writer int, cfg *pgconn.Config, timeout time.Duration) {
	connect := connector(cfg)
	cfg.ConnectTimeout = 3 * requestTimeout
	w.startClient(w.clientCtx, client{
		writer: writer, interval: writeInterval, timeout: timeout, reconnects: true,
		connect: connect, server: w.nodeIndexOf, acks: &w.Acks,
	})
}

// RenewConnections makes the pooled clients reconnect before their next commit, as a pool does when
// its connections reach their maximum age.
func (w *Workload) RenewConnections() { w.renewals.Add(1) }

// AddInside adds a client on the node's own host.
func (w *Workload) AddInside(i int) error {
	cfg, err := w.c.ConnConfigInside(w.c.Nodes[i], "postgres")
	if err != nil {
		return err
	}
	w.startClient(w.clientCtx, client{
		writer:   40 + i,
		interval: writeInterval,
		connect:  connector(&cfg.Config),
		server:   func(*pgconn.PgConn) int { return i },
		acks:     &w.Inside,
	})
	return nil
}

// AddReplication adds a client that commits over a replication connection to node i. A WAL sender
// accepts SQL too, and a stopping server terminates it later than other clients.
func (w *Workload) AddReplication(i int) error {
	cfg, err := w.c.ConnConfig(w.c.Nodes[i], "postgres")
	if err != nil {
		return err
	}
	cfg.RuntimeParams["replication"] = "database"
	w.startClient(w.clientCtx, client{
		writer:   60 + i,
		interval: writeInterval,
		connect:  connector(&cfg.Config),
		server:   func(*pgconn.PgConn) int { return i },
		acks:     &w.Acks,
	})
	return nil
}

// AddWithoutTimeout adds clients of node i that write without a pause, each over one connection and
// with no timeout. They are still connected when a frozen server resumes. They end with their
// connections.
func (w *Workload) AddWithoutTimeout(i, clients int) error {
	cfg, err := w.c.ConnConfig(w.c.Nodes[i], "postgres")
	if err != nil {
		return err
	}
	connect := connector(&cfg.Config)
	for k := range clients {
		w.startClient(w.clientCtx, client{
			writer:       100 + k,
			interval:     time.Microsecond,
			waitsForever: true,
			connect:      connect,
			server:       func(*pgconn.PgConn) int { return i },
			acks:         &w.Acks,
		})
	}
	return nil
}

// AddProxy adds a persistent and a reconnecting client that go through HAProxy.
func (w *Workload) AddProxy(host string, port int) error {
	cfg, err := w.c.ConnConfigAt(host, port, "postgres")
	if err != nil {
		return err
	}
	unknown := func(*pgconn.PgConn) int { return -1 }
	for i, interval := range []time.Duration{writeInterval, newConnInterval} {
		w.startClient(w.clientCtx, client{
			writer:     50 + i,
			interval:   interval,
			connPerRow: interval == newConnInterval,
			connect:    connector(&cfg.Config),
			server:     unknown,
			acks:       &w.Proxy,
		})
	}
	return nil
}

func connector(cfg *pgconn.Config) func(context.Context) (*pgconn.PgConn, error) {
	cfg.ConnectTimeout = requestTimeout
	cfg.OnNotice = markWarning
	// A standby rejects a hundred rows a second. Logging them would distort the measurement.
	cfg.RuntimeParams["log_min_messages"] = "panic"
	return func(ctx context.Context) (*pgconn.PgConn, error) {
		conn, err := pgconn.ConnectConfig(ctx, cfg)
		if err == nil {
			delete(conn.CustomData(), warnedKey) // a warning at the login says nothing about a commit
		}
		return conn, err
	}
}

// nodeIndexOf returns the index of the node at the other end of conn, or -1.
func (w *Workload) nodeIndexOf(conn *pgconn.PgConn) int {
	for i, n := range w.c.Nodes {
		if conn.Conn().RemoteAddr().String() == n.PGAddress() {
			return i
		}
	}
	return -1
}

// startClient starts a client that ends with ctx. Finish waits for it.
func (w *Workload) startClient(ctx context.Context, s client) {
	w.wg.Go(func() {
		interval := s.interval * time.Duration(w.options.Slower)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		var conn *pgconn.PgConn
		var renewals int64
		for n := w.options.First; ; n++ {
			select {
			case <-ctx.Done():
				closeConn(conn)
				return
			case <-tick.C:
			}
			if due := w.renewals.Load(); due > renewals && s.reconnects {
				closeConn(conn)
				conn, renewals = nil, due
			}
			had := conn != nil
			conn = w.write(conn, s, n)
			switch has := conn != nil; {
			case s.waitsForever && !has:
				return
			case !has:
				tick.Reset(max(interval, minReconnectDelay))
			case !had:
				tick.Reset(interval)
			}
			if s.connPerRow && conn != nil {
				closeConn(conn)
				conn = nil
			}
		}
	})
}

// write commits one row, over conn if it is not nil, and returns the connection if it can be
// reused. It ignores the workload's context, so that a commit in progress at the end can finish.
func (w *Workload) write(conn *pgconn.PgConn, s client, n int64) *pgconn.PgConn {
	ctx, cancel := context.WithTimeout(context.Background(), max(s.timeout, 3*requestTimeout))
	defer cancel()
	if conn == nil || conn.IsClosed() {
		var err error
		if conn, err = s.connect(ctx); err != nil {
			w.countError(err)
			return nil
		}
	}
	commitCtx := context.Background()
	if !s.waitsForever {
		commitCtx, cancel = context.WithTimeout(commitCtx, max(s.timeout, requestTimeout))
		defer cancel()
	}
	server := s.server(conn)
	sent := time.Since(w.start)
	timeline, err := insert(commitCtx, conn, s.writer, n)
	got := time.Since(w.start)
	if err != nil {
		w.countError(err)
		if conn.IsClosed() || s.reconnects {
			closeConn(conn)
			return nil
		}
		return conn
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	ack := Ack{s.writer, n, server, timeline, sent, got}
	*s.acks = append(*s.acks, ack)
	if w.options.Each != nil {
		w.options.Each(ack)
	}
	return conn
}

// insert commits a row, and returns the timeline that the server wrote it to.
func insert(ctx context.Context, conn *pgconn.PgConn, writer int, n int64) (timeline int, err error) {
	const query = "insert into bench values (%d, %d) returning left(pg_walfile_name(pg_current_wal_lsn()), 8)"
	results, err := conn.Exec(ctx, fmt.Sprintf(query, writer, n)).ReadAll()
	if err = errors.Join(err, takeWarning(conn)); err != nil {
		return 0, err
	}
	tli, err := strconv.ParseUint(string(results[0].Rows[0][0]), 16, 32)
	return int(tli), err
}

func closeConn(conn *pgconn.PgConn) {
	if conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_ = conn.Close(ctx)
}

func (w *Workload) countError(err error) {
	text := err.Error()
	if i := strings.LastIndex(text, ": "); i >= 0 {
		text = text[i+2:]
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Fails[text]++
}

// startHealthCheck polls /primary as HAProxy does, over a new connection each time.
func (w *Workload) startHealthCheck(ctx context.Context, i int, n *testcluster.Node) {
	w.wg.Go(func() {
		tick := time.NewTicker(healthCheckInterval * time.Duration(w.options.Slower))
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			sent := time.Since(w.start)
			up := w.reportsPrimary(n.RESTAddress())
			w.mu.Lock()
			w.Checks = append(w.Checks, Health{i, up, sent, time.Since(w.start)})
			w.mu.Unlock()
		}
	})
}

func (w *Workload) reportsPrimary(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	conn, err := w.c.Dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(requestTimeout))
	if _, err := io.WriteString(conn, "OPTIONS /primary HTTP/1.0\r\n\r\n"); err != nil {
		return false
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	return err == nil && strings.Contains(line, " 200 ")
}

// Since returns the time since the start of the run.
func (w *Workload) Since() time.Duration { return time.Since(w.start) }

// AwaitAcks waits until acks has n entries, so that a fault hits a cluster under load.
func (w *Workload) AwaitAcks(ctx context.Context, acks *[]Ack, n int) error {
	return testcluster.AwaitEvery(ctx, 20*time.Millisecond, fmt.Sprint(n, " commits"), func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(*acks) < n {
			return fmt.Errorf("only %d; errors: %v", len(*acks), w.Fails)
		}
		return nil
	})
}

// CommitAfter returns a check that passes once a commit sent after that time is acknowledged.
func (w *Workload) CommitAfter(at time.Duration) func(context.Context) error {
	return func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !slices.ContainsFunc(w.Acks, func(a Ack) bool { return a.Sent > at }) {
			return fmt.Errorf("no commit is acknowledged; errors: %v", w.Fails)
		}
		return nil
	}
}

// AwaitCommit waits for a commit that is sent from now on. It asks no server or agent, which would
// take CPU time from their recovery.
func (w *Workload) AwaitCommit(ctx context.Context) error {
	return testcluster.AwaitEvery(ctx, 20*time.Millisecond, "a commit", w.CommitAfter(w.Since()))
}

// Errors counts the commits and connections that have failed so far.
func (w *Workload) Errors() (sum int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, count := range w.Fails {
		sum += count
	}
	return sum
}

// Newest returns when the latest ack arrived.
func (w *Workload) Newest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.Acks) == 0 {
		return 0
	}
	return w.Acks[len(w.Acks)-1].Got
}

// Finish ends the clients and waits for them.
func (w *Workload) Finish() {
	w.stop()
	w.wg.Wait()
}
