package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
)

// OptionalLoginTimeout bounds a local login that the caller can do without.
const OptionalLoginTimeout = 6 * time.Second

// loginFunc logs in over one route. It returns a connection, or at least one error.
type loginFunc func(context.Context, route) (postgres.Conn, routeErrors)

// loginResult is what a loginFunc has returned for the route with that index.
type loginResult struct {
	index  int
	conn   postgres.Conn
	failed routeErrors
}

// headStart is how long a login over w runs alone. Over TCP, the server may be waiting for a name
// server. If the socket is slow, another route is rarely faster, and costs much more CPU time.
func (w route) headStart() time.Duration {
	if strings.HasPrefix(w.host, "/") {
		return 9 * time.Second
	}
	return 3 * time.Second
}

// tryRoutes returns the first login that succeeds. The next route is tried when a login fails or is
// slow. A slow one continues meanwhile: on a host that is short of CPU time all are slow, and
// starting over would only add to the load.
func tryRoutes(ctx context.Context, routes []route, open loginFunc) (postgres.Conn, route, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, returned := make(chan loginResult), make(chan struct{})
	defer close(returned)
	try := func(index int) {
		conn, failed := open(ctx, routes[index])
		select {
		case results <- loginResult{index, conn, failed}:
		case <-returned:
			if conn != nil {
				sqlresult.Close(conn)
			}
		}
	}
	failed := make([]routeErrors, len(routes))
	for begun, ended := 0, 0; ; {
		var isSlow <-chan time.Time
		if begun < len(routes) && (begun == 0 || ctx.Err() == nil) {
			go try(begun)
			isSlow = time.After(routes[begun].headStart())
			begun++
		}
		if ended == begun {
			return nil, route{}, slices.Concat(failed...)
		}
		select {
		case <-isSlow:
		case r := <-results:
			if r.conn != nil {
				return r.conn, routes[r.index], nil
			}
			if last := r.failed[len(r.failed)-1]; isRouteIndependent(last) {
				return nil, route{}, routeErrors{last} // the errors of earlier routes may be outdated
			}
			failed[r.index] = r.failed
			ended++
		}
	}
}
