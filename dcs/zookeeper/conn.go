package zookeeper

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// sessionInfo is the outcome of a handshake.
type sessionInfo struct {
	session  int64
	password []byte // proves the session to the next server
	timeout  time.Duration
}

// conn is one connection that carries one ZooKeeper session. It has a client of the library to
// itself, so no request, watch or cached node outlives it. Requests may be pipelined, and the
// server executes them in order.
type conn struct {
	server string
	sessionInfo
	net   net.Conn
	wire  *wire
	host  *singleHost
	zk    *zk.Conn
	cache *nodeCache
	life  context.Context // ends with the connection, and has the cause
}

// newConn performs the handshake on raw for a new session (known.session is 0) or a known one. It
// returns errExpired if the server no longer knows the session.
func newConn(ctx context.Context, raw net.Conn, server string, known sessionInfo, auth []Auth) (*conn, error) {
	life, end := context.WithCancelCause(context.Background())
	w := &wire{
		Conn: raw, in: bufio.NewReader(raw), resume: known, granted: make(chan sessionInfo, 1), end: end,
		turn: make(chan struct{}, 1), pending: map[uint32]*call{}, repliedAt: time.Now(),
	}
	c := &conn{server: server, net: raw, wire: w, host: newSingleHost(w), life: life}
	c.cache = newNodeCache(c)
	if err := c.open(ctx, auth); err != nil {
		c.close(err)
		return nil, err
	}
	return c, nil
}

func (c *conn) open(ctx context.Context, auth []Auth) (err error) {
	c.zk, _, err = zk.Connect([]string{c.server}, c.wire.resume.timeout, zk.WithHostProvider(c.host),
		zk.WithDialer(c.host.dial), zk.WithLogger(silentLogger{}), zk.WithEventCallback(c.cache.onEvent))
	if err != nil {
		return err
	}
	go func() {
		<-c.host.released
		c.zk.Close() // the socket is closed by now, so this does not end the session
	}()
	select {
	case c.sessionInfo = <-c.wire.granted:
	case <-c.life.Done():
		return context.Cause(c.life)
	case <-ctx.Done():
		return errNoHandshakeReply
	}
	for _, a := range auth {
		if err := c.do(ctx, func() error { return c.zk.AddAuth(a.Scheme, []byte(a.Credential)) }); err != nil {
			return fmt.Errorf("send the credential of scheme %s: %w", a.Scheme, err)
		}
	}
	return nil
}

// call is one request. Its fields, and what its function has stored, may be read once done is
// closed.
type call struct {
	op      uint32
	zxid    int64 // the last transaction that the server had applied when it replied
	code    errorCode
	err     error
	replied chan struct{} // closed by wire
	done    chan struct{}
}

// start runs f, which makes one request with the library, behind all earlier requests. It does not
// wait for the reply. After an error, nothing was sent.
func (c *conn) start(ctx context.Context, f func() error) (*call, error) {
	if ctx.Err() != nil {
		return nil, errNoReply
	}
	if !c.alive() {
		return nil, context.Cause(c.life)
	}
	select {
	case c.wire.turn <- struct{}{}:
	case <-c.life.Done():
		return nil, context.Cause(c.life)
	case <-ctx.Done():
		return nil, errNoReply
	}
	r := &call{replied: make(chan struct{}), done: make(chan struct{})}
	c.wire.next.Store(r)
	go func() {
		defer close(r.done)
		r.err = c.outcome(r, f())
	}()
	return r, nil
}

// outcome returns the error of r, for which the library has returned err. The library's errors do
// not say whether the server has replied.
func (c *conn) outcome(r *call, err error) error {
	if c.wire.next.CompareAndSwap(r, nil) { // it was not written
		defer func() { <-c.wire.turn }()
		if errors.Is(err, zk.ErrInvalidPath) {
			return codeBadArguments
		}
		c.close(errHungUp) // the library may still have it in its queue
	}
	select {
	case <-r.replied:
	case <-c.life.Done():
	}
	select { // a reply that arrived before the connection ended still counts
	case <-r.replied:
	default:
		return context.Cause(c.life)
	}
	if r.code != 0 {
		return r.code
	}
	return err
}

// wait returns the error of r, or errNoReply if ctx ends first.
func (r *call) wait(ctx context.Context) error {
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return errNoReply
	}
}

// do is start and wait.
func (c *conn) do(ctx context.Context, f func() error) error {
	r, err := c.start(ctx, f)
	if err != nil {
		return err
	}
	return r.wait(ctx)
}

// barrier is the request for a transaction that changes nothing. A majority commits it like any
// other, so a read sent after it on the same connection sees all that was committed before. `sync`
// alone would trust a leader that was deposed and does not know it yet.
func (c *conn) barrier() error {
	_, err := c.zk.Multi()
	return err
}

// closeSession ends the session and the connection.
func (c *conn) closeSession(ctx context.Context) error {
	defer c.host.release() // a closed client asks for no other server
	defer c.close(errHungUp)
	return c.do(ctx, func() error { c.zk.Close(); return nil })
}

// close ends the connection. Pending requests fail with why.
func (c *conn) close(why error) {
	if isRejection(why) { // that was the reply to another request, and says nothing of their outcome
		why = errors.New(why.Error())
	}
	c.wire.fail(why)
}

// alive reports whether the connection has not ended.
func (c *conn) alive() bool { return c.life.Err() == nil }

// singleHost is a host provider and dialer that gives the library one socket. Left to reconnect,
// the library would extend the session, replace an expired one, and send abandoned writes.
type singleHost struct {
	socket   net.Conn      // nil once the library has it
	released chan struct{} // closed when the library is done with the socket
	release  func()
}

func newSingleHost(socket net.Conn) *singleHost {
	released := make(chan struct{})
	return &singleHost{socket, released, sync.OnceFunc(func() { close(released) })}
}

func (h *singleHost) Init([]string) error { return nil }
func (h *singleHost) Len() int            { return 1 }
func (h *singleHost) Connected()          {}

// Next makes the library pause when it asks again. Only then does its Close return at once.
func (h *singleHost) Next() (server string, pause bool) {
	if h.socket == nil {
		h.release()
	}
	return "", h.socket == nil
}

func (h *singleHost) dial(string, string, time.Duration) (net.Conn, error) {
	socket := h.socket
	if h.socket = nil; socket == nil {
		return nil, net.ErrClosed
	}
	return socket, nil
}

// silentLogger discards the library's log. Each failure is the error of a request too.
type silentLogger struct{}

func (silentLogger) Printf(string, ...any) {}
