// Package sniff serves TLS and plain text on one port.
package sniff

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// handshakeRecord is the first byte that a TLS client sends. No HTTP request begins with it.
const handshakeRecord = 0x16

// Conn is the server's side of a connection whose client speaks first. It chooses its protocol at
// the first read, so that a listener never waits for a client.
type Conn struct {
	net.Conn // the raw connection

	choose func() error
	chosen atomic.Pointer[net.Conn]
}

// Server returns raw as a TLS server with cfg if its client begins a handshake, or else as it is.
func Server(raw net.Conn, cfg *tls.Config) *Conn {
	c := &Conn{Conn: raw}
	c.choose = sync.OnceValue(func() error {
		first := make([]byte, 1)
		if _, err := io.ReadFull(raw, first); err != nil {
			return err
		}
		var conn net.Conn = &replayConn{raw, first}
		if first[0] == handshakeRecord {
			conn = tls.Server(conn, cfg)
		}
		c.chosen.Store(&conn)
		return nil
	})
	return c
}

// Chosen returns a *tls.Conn if the client has begun a handshake, and otherwise a plain connection.
func (c *Conn) Chosen() net.Conn {
	if conn := c.chosen.Load(); conn != nil {
		return *conn
	}
	return c.Conn
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.choose(); err != nil {
		return 0, err
	}
	return c.Chosen().Read(p)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) { return c.Chosen().Write(p) }

// Close implements net.Conn.
func (c *Conn) Close() error { return c.Chosen().Close() }

// CloseWrite ends the sending side, if the connection can do that.
func (c *Conn) CloseWrite() error {
	conn := c.Chosen()
	if plain, ok := conn.(*replayConn); ok {
		conn = plain.Conn
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// replayConn is a connection whose first byte has been read, and is yielded again.
type replayConn struct {
	net.Conn
	unread []byte
}

// Read implements net.Conn.
func (c *replayConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}
