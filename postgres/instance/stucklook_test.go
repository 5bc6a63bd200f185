package instance

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// stuck is a driver whose queries do not end, whatever their context says, while held is set.
type stuck struct {
	postgres.Connector
	held atomic.Pointer[chan struct{}]
}

type stuckConn struct {
	postgres.Conn
	of *stuck
}

func (s *stuck) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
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

// TestStuckLook: a question that does not end holds up no later look, also when its server is gone.
func TestStuckLook(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	driver := &stuck{Connector: cfg.Connector}
	cfg.Connector = driver
	n := founded(t, cfg)
	n.look() // it has a session now
	free := make(chan struct{})
	driver.held.Store(&free)
	defer driver.held.Store(nil)
	defer close(free)
	if o := briefly(t, n); o.SQL != nil {
		t.Fatal("the server was asked: this test proves nothing")
	}
	if err := n.Kill("the test wants it"); err != nil {
		t.Fatal(err)
	}
	n.awaitExit()
	var o postgres.Observation
	for range 20 { // on a busy machine the time may be over before the control file is read
		began := time.Now()
		if o = briefly(t, n); o.Control != nil || time.Since(began) < brief {
			break
		}
	}
	if o.Postmaster != nil || o.Control == nil {
		t.Errorf("a look at the server that is gone: %+v", o)
	}
}

// brief is the deadline of a look that may run into it.
const brief = 300 * time.Millisecond

// briefly looks with a deadline, and fails if the look does not keep it by far.
func briefly(t *testing.T, n *node) postgres.Observation {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), brief)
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
