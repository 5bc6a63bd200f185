package instance

import (
	"context"
	"log/slog"
	"maps"
	"strconv"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// interrupter is a connector that calls a function before one of the requests that pass it.
type interrupter struct {
	postgres.Connector
	left      atomic.Int64 // requests until then; the count is over below zero
	interrupt atomic.Pointer[func()]
}

func (i *interrupter) count() {
	if i.left.Add(-1) == 0 {
		(*i.interrupt.Load())()
	}
}

func (i *interrupter) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	i.count()
	conn, err := i.Connector.Connect(ctx, p)
	if err != nil {
		return nil, err
	}
	return interruptedConn{conn, i}, nil
}

type interruptedConn struct {
	postgres.Conn
	by *interrupter
}

func (c interruptedConn) Query(ctx context.Context, sql string) ([][]*string, error) {
	c.by.count()
	return c.Conn.Query(ctx, sql)
}

func (c interruptedConn) Exec(ctx context.Context, sql string) error {
	_, err := c.Query(ctx, sql)
	return err
}

// beforeEachRequest runs prepare and work once for each login and query of work, and calls
// interrupt before that one.
func (i *interrupter) beforeEachRequest(t *testing.T, prepare, work, interrupt func()) {
	t.Helper()
	i.interrupt.Store(&interrupt)
	for request := int64(1); ; request++ {
		prepare()
		i.left.Store(request)
		work()
		if i.left.Swap(0) > 0 {
			if t.Logf("%d requests were interrupted", request-1); request < 2 {
				t.Error("that proves nothing")
			}
			return
		}
	}
}

// failOnWarning is a log handler that fails the test.
type failOnWarning struct {
	slog.Handler
	t *testing.T
}

func (h failOnWarning) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h failOnWarning) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && h.t.Context().Err() == nil { // the clean-up kills the server
		h.t.Errorf("a warning: %s", r.Message)
	}
	return h.Handler.Handle(ctx, r)
}

func interruptibleConfig(t *testing.T, bin, name string) (Config, *interrupter) {
	cfg := testConfig(t, bin, name)
	connector := &interrupter{Connector: cfg.Connector}
	cfg.Connector, cfg.Logger = connector, slog.New(failOnWarning{cfg.Logger.Handler(), t})
	cfg.Settings.Controlled["wal_level"] = "logical"
	return cfg, connector
}

// shutDown ends the server as the agent's stop does, but sends no request.
func (n *node) shutDown() {
	if r := n.server.Running(); r != nil {
		if err := r.Signal(unix.SIGINT); err != nil {
			n.t.Error(err)
		}
		<-r.Ended
	}
}

// TestOwnStopRaisesNoWarning stops the server before each request of the work that runs beside a
// stop.
func TestOwnStopRaisesNoWarning(t *testing.T) {
	cfg, connector := interruptibleConfig(t, needServer(t), "a")
	n := newPrimary(t, cfg)
	n.configureWith(map[string]string{"synchronous_standby_names": "b"})
	restart := func() {
		n.shutDown()
		n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	}
	connector.beforeEachRequest(t, restart, func() { n.observe() }, n.shutDown)

	megabytes := 4
	connector.beforeEachRequest(t, restart, func() {
		s := n.settings()
		megabytes++
		s.Parameters = maps.Clone(s.Parameters)
		s.Parameters["work_mem"] = strconv.Itoa(megabytes) + "MB"
		if err := n.Configure(t.Context(), s); err != nil { // it would be a finding, and delay the next start
			t.Error(err)
		}
	}, n.shutDown)
}

// TestAgentsEndRaisesNoWarning cancels a start before each of its requests.
func TestAgentsEndRaisesNoWarning(t *testing.T) {
	cfg, connector := interruptibleConfig(t, needServer(t), "a")
	n := newPrimary(t, cfg)
	var cancel atomic.Pointer[context.CancelCauseFunc]
	connector.beforeEachRequest(t, n.shutDown, func() {
		ctx, end := context.WithCancelCause(t.Context())
		defer end(nil)
		cancel.Store(&end)
		start := postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Slots: []string{"b"}}
		if _, err := n.Run(ctx, start, nil); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}, func() { (*cancel.Load())(errStopped) })
}

// TestLeadersStopRaisesNoWarning stops the leader's server before each request of a standby.
func TestLeadersStopRaisesNoWarning(t *testing.T) {
	bin := needServer(t)
	leaderConfig, _ := interruptibleConfig(t, bin, "a")
	standbyConfig, connector := interruptibleConfig(t, bin, "b")
	a, b := newPrimary(t, leaderConfig), newNode(t, standbyConfig)
	a.sql("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')::text")
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	upstream := a.upstream()
	upstream.Slot = "b"
	prepare := func() {
		b.shutDown()
		if a.server.Running() == nil {
			a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
		}
	}
	connector.beforeEachRequest(t, prepare, func() {
		// The rules repeat a comparison that has failed, and warn only if that lasts.
		if _, err := b.tryRun(postgres.Task{Kind: postgres.TaskLineage, Upstream: upstream}); err != nil {
			t.Log(err)
		}
	}, a.shutDown)
	connector.beforeEachRequest(t, prepare, func() {
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream(), Copy: []string{"cdc"}})
	}, a.shutDown)
}
