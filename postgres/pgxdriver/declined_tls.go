package pgxdriver

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

// With sslmode=prefer, libpq goes on over the same socket when the server declines TLS. pgx closes
// it and dials again, so the server forks two processes for each login, also while it recovers from
// a crash. Here the second dial gets the first socket.

// sslRequest is the message that asks a server for TLS. It declines with the single byte 'N'.
const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"

// declinedSockets keeps the sockets of one login on which the server has only declined TLS. pgx
// asks each address of a host for TLS before it tries any without.
type declinedSockets struct {
	mu   sync.Mutex
	kept map[string]net.Conn // by address
}

// dialer hands out a kept socket, or a new one that is kept when it is closed after a refusal.
func (d *declinedSockets) dialer(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		d.mu.Lock()
		socket := d.kept[address]
		delete(d.kept, address)
		d.mu.Unlock()
		if socket != nil {
			return socket, nil
		}
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &newSocket{Conn: socket, keep: func() { d.keep(address, socket) }}, nil
	}
}

func (d *declinedSockets) keep(address string, socket net.Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.kept == nil {
		d.kept = map[string]net.Conn{}
	}
	d.kept[address] = socket
}

// close closes the sockets that the login has not used.
func (d *declinedSockets) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, socket := range d.kept {
		_ = socket.Close()
	}
	d.kept = nil
}

// newSocket watches the first exchange on a socket.
type newSocket struct {
	net.Conn
	keep                     func()
	written, asked, declined atomic.Bool
}

func (s *newSocket) Write(p []byte) (int, error) {
	s.asked.Store(!s.written.Swap(true) && string(p) == sslRequest)
	return s.Conn.Write(p)
}

func (s *newSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if s.asked.Swap(false) && string(p[:n]) == "N" {
		s.declined.Store(true)
	}
	return n, err
}

func (s *newSocket) Close() error {
	if s.declined.Swap(false) {
		s.keep()
		return nil
	}
	return s.Conn.Close()
}

// withoutDuplicates lists each address once, so that no server is asked for TLS twice on a socket.
func withoutDuplicates(lookup pgconn.LookupFunc) pgconn.LookupFunc {
	return func(ctx context.Context, host string) ([]string, error) {
		all, err := lookup(ctx, host)
		var distinct []string
		for _, address := range all {
			if !slices.Contains(distinct, address) {
				distinct = append(distinct, address)
			}
		}
		return distinct, err
	}
}
