package ha_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// unstartableServer is a server that does not start again.
type unstartableServer struct{ *fakeServer }

func (s unstartableServer) Run(
	ctx context.Context, t postgres.Task, phase func(postgres.Phase),
) (postgres.Outcome, error) {
	if t.Kind == postgres.TaskStart {
		return postgres.Outcome{}, errors.New("it does not start")
	}
	return s.fakeServer.Run(ctx, t, phase)
}

// slowHooks take a moment to start the command for the role demoted.
type slowHooks struct{ started chan struct{} }

func (h slowHooks) Notify(n ha.Notification) {
	if n.Role == dcs.RoleDemoted {
		time.AfterFunc(100*time.Millisecond, func() { close(h.started) })
	}
}

func (h slowHooks) WaitStarted(ctx context.Context) {
	select {
	case <-h.started:
	case <-ctx.Done():
	}
}

func TestCallbackStartsBeforeTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, hooks := &fakeServer{exits: make(chan postgres.Exit)}, slowHooks{make(chan struct{})}
		r := startNode(t, unstartableServer{server}, func(cfg *ha.Config) { cfg.Hooks = hooks })
		r.waitUntilLeading()
		server.mu.Lock()
		server.pid = 0
		server.mu.Unlock()
		server.exits <- postgres.Exit{Postmaster: postgres.Postmaster{PID: 4711, Start: 1}}
		r.waitFor("the release", func(s *ha.Status) bool { return s.Cluster.Leader == nil })
		select {
		case <-hooks.started:
		default:
			t.Error("the leader key is gone, and the callback has not started")
		}
		r.shutDown()
	})
}
