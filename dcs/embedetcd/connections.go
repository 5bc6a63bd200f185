package embedetcd

import (
	"container/list"
	"errors"
	"net"
	"sync"
	"time"

	"go.etcd.io/etcd/pkg/v3/runtime"
	"go.uber.org/zap"
)

const (
	// maxConnections bounds the memory of connections where the limit of files is high.
	maxConnections = 8192
	// acceptPause is the time between two attempts to accept a connection that failed.
	acceptPause = 100 * time.Millisecond
)

// connections bounds the open connections of clients, or of members. A new one is never refused,
// as strangers could then lock the members out. Instead the largest group loses the connection
// that was unused for longest.
type connections struct {
	of    string // who connects, for the log
	limit int
	log   *zap.Logger

	mu     sync.Mutex
	count  int
	groups map[connGroup]*list.List // of *trackedConn, by their last use, oldest first
}

// connGroup is the connections from one host that have sent something, or those that have not.
type connGroup struct {
	host      string
	hasSpoken bool
}

// newConnections takes an eighth of the process's files. Beside clients, members and a REST API
// with its half, a quarter is left for all other work.
func newConnections(of string, log *zap.Logger) *connections {
	files, err := runtime.FDLimit()
	if err != nil { // the system has no such limit
		files = 8 * maxConnections
	}
	limit := int(min(max(files/8, 1), maxConnections))
	return &connections{of: of, limit: limit, log: log, groups: map[connGroup]*list.List{}}
}

// add tracks a new connection, and closes another one if that is one too many.
func (all *connections) add(conn net.Conn) net.Conn {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	c := &trackedConn{Conn: conn, all: all, group: connGroup{host: host}}
	var evicted *trackedConn
	all.mu.Lock()
	if all.count >= all.limit {
		evicted = all.largestGroup().Front().Value.(*trackedConn)
		all.remove(evicted)
	}
	all.insert(c)
	all.mu.Unlock()
	if evicted != nil {
		_ = evicted.Conn.Close() // its goroutine may have been faster
		all.log.Warn(evictedMessage, zap.String("of", all.of), zap.Int("limit", all.limit),
			zap.Stringer("remote-addr", evicted.RemoteAddr()))
	}
	return c
}

// largestGroup, insert and remove need the lock.
func (all *connections) largestGroup() (largest *list.List) {
	for _, group := range all.groups {
		if largest == nil || group.Len() > largest.Len() {
			largest = group
		}
	}
	return largest
}

func (all *connections) insert(c *trackedConn) {
	if all.groups[c.group] == nil {
		all.groups[c.group] = list.New()
	}
	c.entry = all.groups[c.group].PushBack(c)
	all.count++
}

func (all *connections) remove(c *trackedConn) {
	if c.entry == nil {
		return
	}
	group := all.groups[c.group]
	if group.Remove(c.entry); group.Len() == 0 {
		delete(all.groups, c.group)
	}
	c.entry = nil
	all.count--
}

// trackedConn is an accepted connection, below TLS: closing it never waits for the other side.
type trackedConn struct {
	net.Conn
	all   *connections
	group connGroup
	entry *list.Element // nil once it is closed
}

// Read implements net.Conn.
func (c *trackedConn) Read(p []byte) (int, error) { return c.markUsed(c.Conn.Read(p)) }

// Write implements net.Conn. It counts as a use, as the readers of a stream send nothing.
func (c *trackedConn) Write(p []byte) (int, error) { return c.markUsed(c.Conn.Write(p)) }

func (c *trackedConn) markUsed(n int, err error) (int, error) {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	switch {
	case n == 0 || c.entry == nil:
	case c.group.hasSpoken:
		c.all.groups[c.group].MoveToBack(c.entry)
	default:
		c.all.remove(c)
		c.group.hasSpoken = true
		c.all.insert(c)
	}
	return n, err
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.all.mu.Lock()
	c.all.remove(c)
	c.all.mu.Unlock()
	return c.Conn.Close()
}

// bound makes the connections of l count among all.
func (all *connections) bound(l net.Listener) net.Listener { return boundedListener{l, all} }

type boundedListener struct {
	net.Listener
	all *connections
}

// Accept fails only when the listener is closed. After any other error, such as a lack of
// descriptors, etcd would repeat the call without a pause, or give the port up.
func (l boundedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			return l.all.add(conn), nil
		}
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		l.all.log.Warn(acceptFailedMessage, zap.String("of", l.all.of), zap.Error(err))
		time.Sleep(acceptPause)
	}
}
