package instance

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// On a host that is short of CPU time, work that is abandoned and repeated never finishes.

// heldConnector counts replication logins, and holds them until release is closed.
type heldConnector struct {
	postgres.Connector
	release           chan struct{}
	logins, abandoned atomic.Int32
}

func (c *heldConnector) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	if p.Replication {
		c.logins.Add(1)
		select {
		case <-c.release:
		case <-ctx.Done():
			c.abandoned.Add(1)
		}
	}
	return c.Connector.Connect(ctx, p)
}

func newPrimaryWithHeldLogins(t *testing.T) (*node, *heldConnector) {
	cfg := testConfig(t, needServer(t), "a")
	driver := &heldConnector{Connector: cfg.Connector, release: make(chan struct{})}
	cfg.Connector = driver
	return newPrimary(t, cfg), driver
}

func TestAttemptsShareALoginToTheUpstream(t *testing.T) {
	n, driver := newPrimaryWithHeldLogins(t)
	if _, err := n.openUpstreamForTask(t.Context(), n.upstream()); !isTimeout(err) {
		t.Fatalf("the first attempt: %v, want a timeout", err)
	}
	close(driver.release)
	n.eventually("a later attempt to connect", n.connectsForTask)
	if logins := driver.logins.Load(); logins != 1 {
		t.Errorf("%d logins, want 1", logins)
	}
}

func TestHungLoginDoesNotHideTheUpstream(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	l := &n.slowLogin
	l.to, l.result, l.began = *n.upstream(), make(chan loginResult), time.Now().Add(-loginPatience)
	n.eventually("a login beside the one that hangs", n.connectsForTask)
}

func (n *node) connectsForTask(postgres.Observation) bool {
	conn, err := n.openUpstreamForTask(n.t.Context(), n.upstream())
	if err == nil {
		sqlresult.Close(conn)
	}
	return err == nil
}

func TestObservationsShareALoginForTheTimeline(t *testing.T) {
	n, driver := newPrimaryWithHeldLogins(t)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	must(t, os.WriteFile(n.data.HistoryPath(9), []byte("1\t0/10\tanother branch\n"), 0o600))
	for range 2 {
		n.eventually("an inexact position", func(o postgres.Observation) bool {
			return o.SQL != nil && o.SQL.LowerBound
		})
	}
	if abandoned := driver.abandoned.Load(); abandoned != 0 {
		t.Errorf("%d logins were abandoned", abandoned)
	}
	close(driver.release)
	n.eventually("an exact position", func(o postgres.Observation) bool {
		return o.SQL != nil && !o.SQL.LowerBound && o.SQL.Timeline == 1
	})
}

func TestOnlyASuspendedSessionIsReplaced(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	query := n.observer.Borrow(n.server.Running())
	backend := func() string {
		n.eventually("an answer", func(o postgres.Observation) bool { return o.SQL != nil })
		rows, err := query(t.Context(), "SELECT pg_backend_pid()")
		must(t, err)
		return *rows[0][0]
	}
	first := backend()
	if _, err := query(t.Context(), "SELECT pg_sleep(3600)"); sqlresult.Code(err) != postgres.CodeQueryCanceled {
		t.Errorf("a slow query: %v, want the server's statement timeout", err)
	}
	if backend() != first {
		t.Fatal("a slow query has cost the session")
	}
	pid := n.freeze("SELECT " + first)
	defer func() { must(t, unix.Kill(pid, unix.SIGCONT)) }()
	if backend() == first {
		t.Error("the suspended backend still has the session")
	}
}
