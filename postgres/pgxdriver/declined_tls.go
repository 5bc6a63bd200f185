package pgxdriver

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

// With sslmode=prefer, libpq goes on over the same socket when the server declines TLS. pgx closes
// it and dials again, so the server forks two processes for each login, also while it recovers from
// a crash. Here the second dial gets the first socket.

// sslRequest is the message that asks a server for TLS. It declines with the single byte 'N'.
const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"

// reuseDeclined wraps the dialer of one connection, which must close its sockets in the end.
func reuseDeclined(dial pgconn.DialFunc) pgconn.DialFunc {
	var last atomic.Pointer[firstAttempt]
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if s := last.Swap(nil); s != nil && s.declined.Load() {
			if s.address == address {
				return s.Conn, nil
			}
			_ = s.Conn.Close() // TLS was required, and the next host is tried
		}
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		s := &firstAttempt{Conn: socket, address: address}
		last.Store(s)
		return s, nil
	}
}

// firstAttempt is a socket that stays open if the server has only declined TLS on it.
type firstAttempt struct {
	net.Conn
	address                  string
	written, asked, declined atomic.Bool
}

func (s *firstAttempt) Write(p []byte) (int, error) {
	s.asked.Store(!s.written.Swap(true) && string(p) == sslRequest)
	return s.Conn.Write(p)
}

func (s *firstAttempt) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if s.asked.Swap(false) && string(p[:n]) == "N" {
		s.declined.Store(true)
	}
	return n, err
}

func (s *firstAttempt) Close() error {
	if s.declined.Load() {
		return nil
	}
	return s.Conn.Close()
}
