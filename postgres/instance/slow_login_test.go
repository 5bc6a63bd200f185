package instance

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// slowConnector lets each replication login time out, unless it has the long timeout.
type slowConnector struct{ postgres.Connector }

func (c slowConnector) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	if p.Replication && p.Conninfo["connect_timeout"] != string(session.SlowLogin) {
		return nil, fmt.Errorf("log in: %w", context.DeadlineExceeded)
	}
	return c.Connector.Connect(ctx, p)
}

func TestSlowLoginsOnlyDelayAStandby(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Connector = slowConnector{cfg.Connector}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.eventually("a later attempt to read the timeline", func(postgres.Observation) bool {
		outcome, err := b.lineage(t.Context(), postgres.Task{Upstream: a.upstream()})
		return err == nil && outcome.Lineage.Timeline == 1
	})
}

// A standby with a mistyped scope must not take a primary with slow logins for a dead one.
func TestFormerMemberWithSlowLoginsIsFound(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Connector = slowConnector{cfg.Connector}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	must(t, b.recordMembers(knownMembers{present: []postgres.Upstream{*a.upstream()}}))
	find := postgres.Task{Kind: postgres.TaskFindMember}
	if m := b.mustRun(find).Member; m == nil || m.Name != "a" {
		t.Errorf("found %v, want a", m)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	if m := b.mustRun(find).Member; m != nil {
		t.Errorf("found %v, although nothing listens there", m)
	}
}

// walSenderCounter counts the replication logins.
type walSenderCounter struct {
	postgres.Connector
	logins atomic.Int32
}

func (c *walSenderCounter) Connect(ctx context.Context, p postgres.ConnectParams) (postgres.Conn, error) {
	if p.Replication {
		c.logins.Add(1)
	}
	return c.Connector.Connect(ctx, p)
}

func TestOnlyTimelineNeedsNoLogin(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	driver := &walSenderCounter{Connector: cfg.Connector}
	cfg.Connector = driver
	n := newPrimary(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	driver.logins.Store(0)
	o := n.eventually("an exact position", func(o postgres.Observation) bool {
		return o.SQL != nil && o.SQL.InRecovery && !o.SQL.LowerBound
	})
	if logins := driver.logins.Load(); o.SQL.Timeline != 1 || logins != 0 {
		t.Errorf("timeline %d after %d replication logins, want 1 after none", o.SQL.Timeline, logins)
	}
}
