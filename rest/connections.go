package rest

import (
	"cmp"
	"container/list"
	"net"
	"net/http"
	"sync"
)

// connections bounds the open connections of a Server. A new one is never refused, because only
// its request shows whether it is a health check. Instead, the one whose last request is oldest is
// closed. That covers clients that are silent, idle, or slow to send or to read.
type connections struct {
	limit     int
	evictions throttledLog

	mu       sync.Mutex
	ordinary list.List // of *trackedConn, by the start of the last request, oldest first
	kept     list.List // the same, for those that are closed last
}

// trackedConn is an accepted connection, below TLS: closing it never waits for the client.
type trackedConn struct {
	*net.TCPConn
	all   *connections
	in    *list.List // nil once it is closed
	entry *list.Element
}

// add tracks a new connection, and closes another one if that is one too many.
func (all *connections) add(conn *net.TCPConn) *trackedConn {
	c := &trackedConn{TCPConn: conn, all: all, in: &all.ordinary}
	var evicted *trackedConn
	all.mu.Lock()
	if all.ordinary.Len()+all.kept.Len() >= all.limit {
		evicted = cmp.Or(all.ordinary.Front(), all.kept.Front()).Value.(*trackedConn)
		evicted.moveLocked(nil)
	}
	c.entry = all.ordinary.PushBack(c)
	all.mu.Unlock()
	if evicted != nil {
		_ = evicted.TCPConn.Close() // its goroutine may have been faster
		all.evictions.warn("the REST API has too many connections: closing the oldest",
			"limit", all.limit, "client", evicted.RemoteAddr().String())
	}
	return c
}

// move makes c the newest connection of a list, or forgets it if that is nil.
func (c *trackedConn) move(to *list.List) {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.moveLocked(to)
}

func (c *trackedConn) moveLocked(to *list.List) {
	if c.in == nil {
		return
	}
	c.in.Remove(c.entry)
	if c.in = to; to != nil {
		c.entry = to.PushBack(c)
	}
}

// markUsed makes c the last of the ordinary connections to be closed.
func (c *trackedConn) markUsed() { c.move(&c.all.ordinary) }

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.move(nil)
	return c.TCPConn.Close()
}

// keepConnection prefers the connection of r to all ordinary ones, until done is called. Only
// requests that are authorized or limited in number may have that. It does nothing in a server of
// the embedder.
func keepConnection(r *http.Request) (done func()) {
	c, ok := r.Context().Value(connKey{}).(*lenientConn)
	if !ok {
		return func() {}
	}
	c.tracked.move(&c.tracked.all.kept)
	return c.tracked.markUsed
}
