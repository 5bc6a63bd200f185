package zookeeper

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// maxAttemptTimeout bounds how long a request or a handshake waits for its reply before another
// server is tried. See attemptTimeout.
const maxAttemptTimeout = 3 * time.Second

// sessionLink is a ZooKeeper session and the successive connections that carry it. It connects only
// when it is used, because connecting prolongs a session.
type sessionLink struct {
	backend *Backend
	// keyless is set if the session owns no keys. It is then kept alive by pings, and replaced when
	// it expires.
	keyless bool

	requestedTimeout time.Duration // sent with each handshake
	connectLock      chan struct{} // held while connecting

	mu     sync.Mutex
	info   sessionInfo
	conn   *conn
	endErr error // set when the session is over
}

func newSessionLink(b *Backend, timeout time.Duration, keyless bool) *sessionLink {
	return &sessionLink{
		backend:          b,
		keyless:          keyless,
		requestedTimeout: timeout,
		info:             sessionInfo{timeout: timeout},
		connectLock:      make(chan struct{}, 1),
	}
}

// current returns the connection in use, nil if there is none.
func (l *sessionLink) current() (*conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.endErr != nil {
		return nil, l.endErr
	}
	if l.conn != nil && l.conn.alive() {
		return l.conn, nil
	}
	return nil, nil
}

// awaitConn returns a connection, trying to connect until ctx ends. If the session can own keys,
// errExpired is permanent.
func (l *sessionLink) awaitConn(ctx context.Context) (*conn, string, error) {
	if c, err := l.current(); c != nil || err != nil {
		return c, "", err
	}
	select {
	case l.connectLock <- struct{}{}:
	case <-ctx.Done():
		at, err := l.backend.pool.lastConnectError(ctx)
		return nil, at, err
	}
	defer func() { <-l.connectLock }()
	var server string
	var last error
	for {
		if c, err := l.current(); c != nil || err != nil {
			return c, "", err
		}
		raw, at, err := l.backend.pool.dial(ctx)
		if err != nil {
			if last == nil || !isContextEnd(ctx, err) {
				server, last = at, err
			}
			return nil, server, last
		}
		if err := l.establish(ctx, raw, at); err != nil {
			server, last = at, err
			// An ended session is not the server's fault.
			if _, ended := l.current(); ended == nil && !errors.Is(err, errNeedNewSession) {
				l.backend.pool.recordFailure(at, err)
			}
			l.backend.pool.moveOnFrom(at, raw)
			if isSameOnEveryServer(err) {
				return nil, server, err
			}
			if err := sleep(ctx, retryPause); err != nil {
				return nil, server, last
			}
		}
	}
}

// isSameOnEveryServer reports whether another server would return the same error.
func isSameOnEveryServer(err error) bool {
	return errors.Is(err, errExpired) || errors.Is(err, codeAuthFailed)
}

// establish performs the handshake on a new connection and starts using it.
func (l *sessionLink) establish(ctx context.Context, raw net.Conn, server string) error {
	l.mu.Lock()
	known := l.info
	known.timeout = l.requestedTimeout // a server that grants less does so for its own connections only
	l.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, attemptTimeout(ctx))
	defer cancel()
	c, err := newConn(limited, raw, server, known, l.backend.cfg.Auth)
	if errors.Is(err, errExpired) && l.keyless {
		l.mu.Lock()
		l.info = sessionInfo{timeout: baseSessionTimeout}
		l.mu.Unlock()
		return errNeedNewSession
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, errExpired):
		l.endErr = errExpired
		return err
	case err != nil:
		return err
	case l.endErr != nil:
		c.close(l.endErr)
		return l.endErr
	}
	l.conn, l.info = c, c.sessionInfo
	l.backend.pool.recordSuccess(server)
	if l.keyless {
		l.backend.life.Go(func() { l.pingLoop(c) })
	}
	return nil
}

// errNeedNewSession means that a keyless session has expired. The next handshake opens a new one.
var errNeedNewSession = errors.New("the session has expired; requesting a new one")

// pingLoop keeps the session of a keyless link alive while the connection lasts, and detects a
// server that stops responding. It sends nothing while other requests get replies.
func (l *sessionLink) pingLoop(c *conn) {
	for c.alive() {
		_, repliedAt := c.wire.lastReply()
		if wait := c.timeout/3 - time.Since(repliedAt); wait > 0 {
			_ = sleep(c.life, wait)
			continue
		}
		ctx, cancel := context.WithTimeout(l.backend.life.Context(), maxAttemptTimeout)
		err := c.do(ctx, func() error { _, _, err := c.zk.Exists("/"); return err })
		cancel()
		if err != nil && !isRefusal(err) {
			l.drop(c, err)
		}
	}
}

// drop closes a connection that has failed. If its server did not reply, other links leave that
// server too, so that they do not wait for it as well.
func (l *sessionLink) drop(c *conn, why error) {
	c.close(why)
	l.backend.pool.moveOnFrom(c.server, c.net)
	if errors.Is(why, errNoReply) {
		l.backend.disconnectFrom(c)
	}
}

// shutdown ends the link. It never connects again.
func (l *sessionLink) shutdown(why error) {
	l.mu.Lock()
	if l.endErr == nil {
		l.endErr = why
	}
	c := l.conn
	l.conn = nil
	l.mu.Unlock()
	if c != nil {
		c.close(why)
	}
}

// sendWithRetry tries f on one connection after another until it gets a reply or ctx ends. f must
// be safe to repeat.
func sendWithRetry[T any](
	ctx context.Context, l *sessionLink, op string, class error, f func(context.Context, *conn) (T, error),
) (T, error) {
	var none T
	var last error
	var server string
	for {
		c, at, err := l.awaitConn(ctx)
		if err != nil {
			if last == nil || isSameOnEveryServer(err) {
				server, last = at, err
			}
			return none, l.unansweredError(ctx, op, server, class, last)
		}
		value, err := attempt(ctx, c, f)
		if err == nil {
			return value, nil
		}
		server, last = c.server, err
		if done, err := l.handleFailure(ctx, op, class, c, err); done {
			return none, err
		}
	}
}

// handleFailure decides what follows a failed attempt. If done is true, the request ends with the
// returned error. Otherwise it is retried.
func (l *sessionLink) handleFailure(
	ctx context.Context, op string, class error, c *conn, err error,
) (done bool, _ error) {
	var lost *lostReplyError
	switch {
	case errors.Is(err, errConflict):
		return true, storeError(op, c.server, dcs.ErrConflict, nil)
	case errors.Is(err, codeSessionExpired) && l.keyless:
		l.resetSession(c)
		return false, nil
	case errors.Is(err, codeSessionExpired):
		l.shutdown(errExpired)
		return true, l.unansweredError(ctx, op, c.server, class, errExpired)
	case isRefusal(err):
		return true, storeError(op, c.server, dcs.ErrUnavailable, err)
	case errors.As(err, &lost):
		class = dcs.ErrUnknown
	}
	if ctx.Err() == nil { // if the caller gave up, the connection may well be healthy
		l.drop(c, err)
	}
	return lost != nil || ctx.Err() != nil, l.unansweredError(ctx, op, c.server, class, err)
}

// resetSession makes a keyless link open a new session.
func (l *sessionLink) resetSession(c *conn) {
	c.close(errNeedNewSession)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.info = sessionInfo{timeout: baseSessionTimeout}
}

// isRefusal reports whether err means that this particular request was refused.
func isRefusal(err error) bool {
	return isRejection(err) && !errors.Is(err, codeSessionMoved) && !errors.Is(err, codeThrottled) ||
		errors.Is(err, errTooLarge)
}

// attempt calls f with a timeout, so that another server can still be tried.
func attempt[T any](ctx context.Context, c *conn, f func(context.Context, *conn) (T, error)) (T, error) {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout(ctx))
	defer cancel()
	return f(limited, c)
}

// unansweredError makes the error of a request that ended without a reply.
func (l *sessionLink) unansweredError(ctx context.Context, op, server string, class, err error) error {
	if _, mayBeWritten := errors.AsType[*lostReplyError](err); errors.Is(err, errExpired) && !mayBeWritten {
		class = dcs.ErrSessionLost
	}
	if err == nil {
		err = context.Cause(ctx)
	}
	return storeError(op, server, class, err)
}

// attemptTimeout returns a third of the time left in ctx, at most maxAttemptTimeout.
func attemptTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return maxAttemptTimeout
	}
	return min(maxAttemptTimeout, max(time.Until(deadline)/3, time.Millisecond))
}

// sleep waits for d. It fails if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// grantedTimeout returns the session timeout from the last handshake.
func (l *sessionLink) grantedTimeout() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.info.timeout
}
