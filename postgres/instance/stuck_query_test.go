package instance

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// stuckConnector is a driver whose queries block while held is set, regardless of their context.
type stuckConnector struct {
	postgres.Connector
	held atomic.Pointer[chan struct{}]
}

type stuckConn struct {
	postgres.Conn
	of *stuckConnector
}

func (s *stuckConnector) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	c, err := s.Connector.Connect(ctx, p)
	if err != nil {
		return nil, err
	}
	return stuckConn{c, s}, nil
}

func (c stuckConn) Query(ctx context.Context, sql string) ([][]*string, error) {
	if held := c.of.held.Load(); held != nil {
		<-*held
	}
	return c.Conn.Query(ctx, sql)
}

// TestStuckQueryDoesNotBlockObservations also covers the case that the query's server is gone.
func TestStuckQueryDoesNotBlockObservations(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	driver := &stuckConnector{Connector: cfg.Connector}
	cfg.Connector = driver
	n := newPrimary(t, cfg)
	n.observe() // it has a session now
	free := make(chan struct{})
	driver.held.Store(&free)
	defer driver.held.Store(nil)
	defer close(free)
	if o := observeWithDeadline(t, n); o.SQL != nil {
		t.Fatal("the server was asked: this test proves nothing")
	}
	if err := n.Kill("the test wants it"); err != nil {
		t.Fatal(err)
	}
	n.awaitExit()
	var o postgres.Observation
	for range 20 { // on a busy machine the time may be over before the control file is read
		began := time.Now()
		if o = observeWithDeadline(t, n); o.Control != nil || time.Since(began) < shortDeadline {
			break
		}
	}
	if o.Postmaster != nil || o.Control == nil {
		t.Errorf("a look at the server that is gone: %+v", o)
	}
}

// shortDeadline is the deadline of an observation that may time out.
const shortDeadline = 300 * time.Millisecond

// observeWithDeadline observes with shortDeadline, and fails if the observation far exceeds it.
func observeWithDeadline(t *testing.T, n *node) postgres.Observation {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), shortDeadline)
	defer cancel()
	seen := make(chan postgres.Observation, 1)
	go func() { seen <- n.Observe(ctx) }()
	select {
	case o := <-seen:
		return o
	case <-time.After(20 * time.Second):
		t.Fatal("the look does not end")
		return postgres.Observation{}
	}
}
