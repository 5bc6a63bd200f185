package instance

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// No election takes place while a task runs, so tasks that query the upstream have only a few
// seconds. A healthy upstream may need longer for each login: log_hostname, host names in
// pg_hba.conf and LDAP all wait for a name server. So a login that has timed out is repeated in the
// background, and the next attempt of the task uses that connection.

// slowLoginLifetime is how long that connection waits for the next attempt.
const slowLoginLifetime = time.Minute

// slowLogin is the login in the background. There is at most one.
type slowLogin struct {
	mu     sync.Mutex
	to     postgres.Upstream
	ready  chan postgres.Conn // nil if there is none
	cancel context.CancelFunc
}

// openUpstreamForTask is openUpstream for a task that the rules repeat until it succeeds.
func (i *Instance) openUpstreamForTask(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	if conn := i.slowLogin.take(u); conn != nil {
		return conn, nil
	}
	conn, err := i.openUpstream(ctx, u)
	if isTimeout(err) {
		if conn := i.slowLogin.take(u); conn != nil {
			return conn, nil
		}
		i.beginSlowLogin(*u)
	}
	return conn, err
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// take returns the connection to u if it is ready, and otherwise nil.
func (l *slowLogin) take(u *postgres.Upstream) postgres.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to != *u {
		return nil
	}
	select {
	case conn := <-l.ready:
		return conn
	default:
		return nil
	}
}

// beginSlowLogin starts a login to u unless one is in progress, and cancels one to another server.
func (i *Instance) beginSlowLogin(u postgres.Upstream) {
	l := &i.slowLogin
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ready != nil {
		if l.to == u {
			return
		}
		l.cancel()
	}
	wanted, cancel := context.WithCancel(context.Background())
	ready := make(chan postgres.Conn)
	l.to, l.ready, l.cancel = u, ready, cancel
	i.life.Go(func(life context.Context) {
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		i.offerConnection(wanted, &u, ready)
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.ready == ready {
			l.ready = nil
		}
	})
}

// offerConnection logs in to u, and closes the connection if nobody takes it from ready.
func (i *Instance) offerConnection(ctx context.Context, u *postgres.Upstream, ready chan<- postgres.Conn) {
	conn, err := i.openUpstreamWithin(ctx, u, session.SlowLogin)
	if err != nil { // the task reports its own failure
		i.log.Debug("the login with a longer timeout has failed too", "upstream", u.Name, "error", err)
		return
	}
	select {
	case ready <- conn:
		return
	case <-ctx.Done():
	case <-time.After(slowLoginLifetime):
	}
	sqlresult.Close(conn)
}
