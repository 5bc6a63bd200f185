package zookeeper

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// maxReplyBytes bounds one reply. A larger length is really the first bytes of another protocol.
const maxReplyBytes = 64 << 20

// maxRequestBytes is the servers' default limit (jute.maxbuffer).
const maxRequestBytes = 0xfffff

// sessionInfo is the outcome of a handshake.
type sessionInfo struct {
	session  int64
	password []byte // proves the session to the next server
	timeout  time.Duration
}

// reply is the answer to a request.
type reply struct {
	zxid int64
	code errorCode
	body []byte
}

// conn is one connection that carries one ZooKeeper session. Requests may be pipelined, and replies
// come in their order. A read that is sent after a write sees that write.
type conn struct {
	server string
	sessionInfo
	net    net.Conn
	done   chan struct{} // closed when the connection has ended; err is set then
	reader sync.WaitGroup

	mu          sync.Mutex
	err         error
	xid         int32
	pending     map[int32]chan reply
	watches     map[*watch]struct{}
	watchedDirs map[string]bool // folders that the server watches for this connection
}

// newConn performs the handshake on raw for a new session (known.session is 0) or a known one, and
// starts the reader. It returns errExpired if the server no longer knows the session.
func newConn(ctx context.Context, raw net.Conn, server string, known sessionInfo, auth []Auth) (*conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	h, err := handshake(raw, known)
	if !stop() || err != nil {
		_ = raw.Close()
		if ctx.Err() != nil && !errors.Is(err, errExpired) {
			err = errNoHandshakeReply
		}
		return nil, err
	}
	c := &conn{
		server: server, sessionInfo: h, net: raw, done: make(chan struct{}),
		pending: map[int32]chan reply{}, watches: map[*watch]struct{}{}, watchedDirs: map[string]bool{},
	}
	c.reader.Go(c.readLoop)
	if err := c.authenticate(ctx, auth); err != nil {
		c.close(err)
		return nil, err
	}
	return c, nil
}

// handshake asks for a session. lastZxidSeen is 0: reads do not rely on the server being up to
// date, as a write precedes them.
func handshake(raw net.Conn, known sessionInfo) (sessionInfo, error) {
	var e encoder
	e.int32(0) // length, filled in below
	e.int32(0) // version of the protocol
	e.int64(0)
	e.int32(int32(known.timeout.Milliseconds()))
	e.int64(known.session)
	if known.password == nil {
		known.password = make([]byte, 16)
	}
	e.bytes(known.password)
	e.bool(false) // not read-only
	binary.BigEndian.PutUint32(e.buf, uint32(len(e.buf)-4))
	if _, err := raw.Write(e.buf); err != nil {
		return sessionInfo{}, err
	}
	body, err := readPacket(raw, 1<<10)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errHungUp
	}
	if err != nil {
		return sessionInfo{}, err
	}
	d := decoder{buf: body}
	_ = d.int32() // version of the protocol
	h := sessionInfo{timeout: time.Duration(d.int32()) * time.Millisecond, session: d.int64()}
	h.password = append([]byte(nil), d.bytes()...)
	switch {
	case d.err != nil:
		return sessionInfo{}, errNotZooKeeper
	case h.session == 0:
		return sessionInfo{}, errExpired
	}
	return h, nil
}

func readPacket(r io.Reader, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if int64(n) > int64(limit) {
		return nil, errNotZooKeeper
	}
	body := make([]byte, n)
	_, err := io.ReadFull(r, body)
	return body, err
}

// authenticate sends the credentials.
func (c *conn) authenticate(ctx context.Context, auth []Auth) error {
	for _, a := range auth {
		var e encoder
		e.int32(0)
		e.string(a.Scheme)
		e.bytes([]byte(a.Credential))
		r, _, err := c.do(ctx, request{opAuth, e.buf})
		if err != nil {
			return err
		}
		if r[0].code != 0 {
			return fmt.Errorf("send the credential of scheme %s: %w", a.Scheme, r[0].code)
		}
	}
	return nil
}

// request is an operation code and its encoded body.
type request struct {
	op   int32
	body []byte
}

// do sends requests together and waits for all replies. sent reports whether any of them may have
// reached the server.
func (c *conn) do(ctx context.Context, requests ...request) (replies []reply, sent bool, err error) {
	channels, err := c.send(ctx, requests)
	if err != nil {
		return nil, channels != nil, err
	}
	for _, ch := range channels {
		select {
		case r := <-ch:
			replies = append(replies, r)
			continue
		case <-c.done:
		case <-ctx.Done():
			return nil, true, errNoReply
		}
		select { // a reply that arrived before the connection ended still counts
		case r := <-ch:
			replies = append(replies, r)
		default:
			return nil, true, c.err
		}
	}
	return replies, true, nil
}

// send writes requests. Channels are nil if nothing can have reached the server.
func (c *conn) send(ctx context.Context, requests []request) ([]chan reply, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	var e encoder
	channels := make([]chan reply, 0, len(requests))
	for _, r := range requests {
		if 8+len(r.body) > maxRequestBytes {
			return nil, errTooLarge
		}
		ch := make(chan reply, 1)
		channels = append(channels, ch)
		xid := c.nextXID(r.op)
		c.pending[xid] = ch
		e.int32(int32(8 + len(r.body)))
		e.int32(xid)
		e.int32(r.op)
		e.buf = append(e.buf, r.body...)
	}
	stop := context.AfterFunc(ctx, func() { _ = c.net.SetWriteDeadline(time.Unix(1, 0)) })
	_, err := c.net.Write(e.buf)
	if !stop() && err == nil {
		err = errNoReply // the deadline may have been set after the write, and would fail the next one
	}
	if err != nil {
		_ = c.net.Close() // the reader notices
		return channels, err
	}
	return channels, nil
}

// nextXID returns the id of the next request. Pings and auth requests have fixed ids.
func (c *conn) nextXID(op int32) int32 {
	switch op {
	case opPing:
		return xidPing
	case opAuth:
		return xidAuth
	}
	c.xid = (c.xid + 1) & 0x7fffffff
	return c.xid
}

// readLoop delivers replies and events until the connection ends.
func (c *conn) readLoop() {
	for {
		body, err := readPacket(c.net, maxReplyBytes)
		if err == nil {
			err = c.deliver(body)
		}
		if err != nil {
			c.finish(err)
			return
		}
	}
}

func (c *conn) deliver(body []byte) error {
	d := decoder{buf: body}
	xid, r := d.int32(), reply{zxid: d.int64(), code: errorCode(d.int32())}
	r.body = d.buf
	if d.err != nil {
		return errNotZooKeeper
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if xid == xidEvent {
		kind, _, path := d.int32(), d.int32(), d.string()
		for w := range c.watches {
			w.notify(kind, path)
		}
		return d.err
	}
	if ch := c.pending[xid]; ch != nil {
		delete(c.pending, xid)
		ch <- r
	}
	return nil
}

// finish records that the connection has ended, ends its watches and wakes pending requests.
func (c *conn) finish(err error) {
	_ = c.net.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = fmt.Errorf("the connection broke: %w", err)
	}
	for w := range c.watches {
		w.end()
	}
	c.watches = nil
	close(c.done)
}

// close ends the connection. Pending requests fail with why.
func (c *conn) close(why error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = why
	}
	c.mu.Unlock()
	_ = c.net.Close()
	c.reader.Wait()
}

// alive reports whether the connection has not ended.
func (c *conn) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil
}
