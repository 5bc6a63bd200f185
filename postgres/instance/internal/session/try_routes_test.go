package session

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

type countedConn struct {
	postgres.Conn
	closed chan<- route
	route  route
}

func (c countedConn) Close(context.Context) error {
	c.closed <- c.route
	return nil
}

func TestSlowLoginContinuesBesideTheNextRoute(t *testing.T) {
	tcp, socket := route{host: "localhost"}, route{host: "/run"}
	for name, c := range map[string]struct {
		socketTakes time.Duration // 0: it is refused
		want        route
		closed      int
	}{
		"the socket is refused": {0, tcp, 0},
		"both are slow":         {20 * time.Second, tcp, 1},
		"only TCP is slow":      {time.Second, socket, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			takes := map[route]time.Duration{tcp: 20 * time.Second, socket: c.socketTakes}
			closed := make(chan route, 2)
			open := func(ctx context.Context, w route) (postgres.Conn, routeErrors) {
				if takes[w] == 0 {
					return nil, routeErrors{errors.New("refused")}
				}
				select {
				case <-time.After(takes[w]):
				case <-ctx.Done(): // it succeeds at the same moment
				}
				return countedConn{closed: closed, route: w}, nil
			}
			_, got, err := tryRoutes(t.Context(), []route{tcp, socket}, open)
			synctest.Wait()
			if err != nil || got != c.want || len(closed) != c.closed || c.closed > 0 && <-closed == got {
				t.Errorf("%s: route %v and error %v, want %v, with any other connection closed", name, got, err, c.want)
			}
		})
	}
}
