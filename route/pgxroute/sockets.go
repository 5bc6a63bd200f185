package pgxroute

import (
	"context"
	"errors"
	"net"

	"github.com/jackc/pgx/v5/pgconn"
)

var errPrimaryChanged = errors.New("another server has become the primary")

// sockets are all sockets to one primary. They include those of cancel requests: pgx sends one for
// each broken connection, which keeps its place in the pool for 15 s if the host is lost.
type sockets struct {
	inUse    context.Context // ends when another server is the primary
	closeAll context.CancelFunc
}

func newSockets() *sockets {
	s := &sockets{}
	s.inUse, s.closeAll = context.WithCancel(context.Background())
	return s
}

// track returns a dial function whose attempts and sockets end at closeAll.
func (s *sockets) track(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if s.inUse.Err() != nil {
			return nil, errPrimaryChanged
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.inUse, cancel)()
		conn, err := dial(ctx, network, address)
		switch {
		case err == nil:
			return &socket{Conn: conn, forget: context.AfterFunc(s.inUse, func() { _ = conn.Close() })}, nil
		case s.inUse.Err() != nil:
			return nil, errPrimaryChanged
		}
		return nil, err
	}
}

type socket struct {
	net.Conn
	forget func() bool
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.forget()
	return s.Conn.Close()
}
