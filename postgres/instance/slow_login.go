package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// No election takes place while a task runs, so tasks that query the upstream have only a few
// seconds. A healthy upstream may need longer for each login: log_hostname, host names in
// pg_hba.conf and LDAP all wait for a name server. Or its host is short of CPU time. So the login
// runs in the background, and a later attempt of the task can use its connection.

// slowLoginLifetime is how long that connection waits for the next attempt.
const slowLoginLifetime = time.Minute

// slowLogin is the login in the background. There is at most one.
type slowLogin struct {
	mu       sync.Mutex
	to       postgres.Upstream
	result   chan loginResult // nil if there is none; closed when it is over
	cancel   context.CancelFunc
	began    time.Time
	hasEnded bool
}

type loginResult struct {
	conn  postgres.Conn
	err   error
	began time.Time
}

// loginWait is how long one attempt of a task waits for the login. The rest of its time is for the
// queries.
const loginWait = 3 * time.Second

// openUpstreamForTask is openUpstream for a task that the rules repeat until it succeeds.
func (i *Instance) openUpstreamForTask(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, loginWait*time.Duration(1+strings.Count(u.Host, ",")))
	defer cancel()
	if i.slowLogin.isOverdue(u) { // its server may hang, while the address leads to another one by now
		return i.openUpstream(ctx, u)
	}
	why := fmt.Errorf("no answer from %s yet: %w", session.HostPort(u.Host, u.Port), context.DeadlineExceeded)
	for asked := time.Now(); ctx.Err() == nil; {
		select {
		case r, ok := <-i.currentLogin(*u):
			switch {
			case !ok:
			case r.err != nil && r.began.Before(asked): // the server may be back by now
				why = r.err
			default:
				return r.conn, r.err
			}
		case <-ctx.Done():
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) { // no further attempt is expected
		i.slowLogin.abandon()
		return nil, context.Cause(ctx)
	}
	return nil, why
}

// loginPatience is how long the attempts wait only for the login in the background.
const loginPatience = 10 * time.Second

// isOverdue reports whether the login to u has lasted for loginPatience and is still in progress.
func (l *slowLogin) isOverdue(u *postgres.Upstream) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.result != nil && l.to == *u && !l.hasEnded && time.Since(l.began) > loginPatience
}

func (l *slowLogin) abandon() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.result != nil {
		l.cancel()
		l.result = nil
	}
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// openUpstreamPatiently is openUpstream with the long timeout. Several hosts first get the short
// one, so that a host that hangs does not hide the next.
func (i *Instance) openUpstreamPatiently(ctx context.Context, u *postgres.Upstream) (postgres.Conn, error) {
	if strings.Contains(u.Host, ",") {
		if conn, err := i.openUpstream(ctx, u); !isTimeout(err) {
			return conn, err
		}
	}
	return i.openUpstreamWithin(ctx, u, session.SlowLogin)
}

// currentLogin starts a login to u unless one is in progress, and cancels one to another server.
func (i *Instance) currentLogin(u postgres.Upstream) <-chan loginResult {
	l := &i.slowLogin
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.result != nil {
		if l.to == u {
			return l.result
		}
		l.cancel()
	}
	wanted, cancel := context.WithCancel(context.Background())
	result := make(chan loginResult)
	l.to, l.result, l.cancel, l.began, l.hasEnded = u, result, cancel, time.Now(), false
	i.life.Go(func(life context.Context) {
		defer close(result)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		i.offerConnection(wanted, &u, result)
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.result == result {
			l.result = nil
		}
	})
	return result
}

// offerConnection logs in to u, and closes the connection if nobody takes it from result. An error
// is offered too: the attempt that began the login may have ended without learning the cause.
func (i *Instance) offerConnection(ctx context.Context, u *postgres.Upstream, result chan<- loginResult) {
	began := time.Now()
	conn, err := i.openUpstreamPatiently(ctx, u)
	l := &i.slowLogin
	l.mu.Lock()
	l.hasEnded = l.hasEnded || l.result == result
	l.mu.Unlock()
	select {
	case result <- loginResult{conn, err, began}:
		return
	case <-ctx.Done():
	case <-time.After(slowLoginLifetime):
	}
	if err == nil {
		sqlresult.Close(conn)
	}
}
