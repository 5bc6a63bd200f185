package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// route is an address at which the local server may accept the agent. pg_hba.conf and the names in
// the server's certificate decide which one works. No route is tried with weaker verification than
// the credentials require.
type route struct {
	host string // a folder for a socket
	port int
	// isIndirect means that it may lead to another server, through a proxy or a shared address. The
	// server must then prove that it is ours.
	isIndirect bool
}

// verifiedRoute is the route over which a postmaster accepted the agent. It is tried first from
// then on, because each rejection adds a line to the server's log.
type verifiedRoute struct {
	postmaster postgres.Postmaster
	closed     bool
	route      route
}

// routes returns the routes to the local server, best first.
func (d *LocalConn) routes(preferSocket bool) []route {
	port := d.localPort()
	var routes []route
	for _, host := range d.localHosts() {
		routes = append(routes, route{host: host, port: port})
	}
	if socket := d.SocketDir(); socket != "" {
		at := 1
		if preferSocket {
			at = 0
		}
		routes = slices.Insert(routes, at, route{host: socket, port: port})
	}
	c := route{host: d.ConnectHost, port: d.ConnectPort}
	if c.host != "" && !d.Rules.Closed() && !slices.Contains(routes, c) {
		c.isIndirect = true
		routes = append(routes, c)
	}
	if in := d.lastRoute.Load(); in != nil && d.isVerified(in.route) && slices.Contains(routes, in.route) {
		routes = append([]route{in.route}, slices.DeleteFunc(routes, func(w route) bool { return w == in.route })...)
	}
	return routes
}

// PreferredAddress is the address of the local server that is tried first where a socket is
// preferred.
func (d *LocalConn) PreferredAddress() (host string, port int) {
	w := d.routes(true)[0]
	return w.host, w.port
}

// localHosts are the TCP addresses at which the server listens on this machine, best first:
// localhost, if it does there.
func (d *LocalConn) localHosts() []string {
	var hosts []string
	loopback := false
	for a := range strings.SplitSeq(d.Listen, ",") {
		switch a = strings.TrimSpace(a); a {
		case "*", "0.0.0.0", "localhost":
			loopback = true
		case "127.0.0.1":
			loopback = true
			hosts = append(hosts, a)
		case "":
		default:
			hosts = append(hosts, a)
		}
	}
	if loopback || len(hosts) == 0 {
		return append([]string{"localhost"}, hosts...)
	}
	return hosts
}

// rememberRoute records a successful login over w.
func (d *LocalConn) rememberRoute(w route) {
	if r := d.Server.Last(); r != nil && !d.isVerified(w) {
		d.lastRoute.Store(&verifiedRoute{postmaster: r.ID, closed: d.Rules.Closed(), route: w})
	}
}

func (w route) String() string {
	if strings.HasPrefix(w.host, "/") {
		return w.host
	}
	return HostPort(w.host, w.port)
}

// isVerified reports whether w has led to the server that runs now.
func (d *LocalConn) isVerified(w route) bool {
	in, r := d.lastRoute.Load(), d.Server.Last()
	return in != nil && r != nil && in.route == w && in.postmaster == r.ID && in.closed == d.Rules.Closed()
}

// verifyOwnServer closes the connection unless its server is ours. Another server may hold the port
// on one address, or on all while ours fails to start. A local backend is identified by its
// process. Otherwise the server must return postmaster.pid, whose first lines hold the pid, the
// data directory and the start time.
func (d *LocalConn) verifyOwnServer(ctx context.Context, w route, conn postgres.Conn) error {
	if !w.isIndirect && (d.isVerified(w) || d.isOwnBackend(ctx, conn)) {
		return nil
	}
	rows, err := conn.Query(ctx, "SELECT pg_read_file('postmaster.pid')")
	if err == nil {
		var own []byte
		own, err = os.ReadFile(d.Server.PidFilePath())
		if err == nil && !sameStart((&sqlresult.Row{Cols: rows[0]}).Text(), string(own)) {
			err = errors.New("another server answers there")
		}
	}
	if err != nil {
		sqlresult.Close(conn)
		return fmt.Errorf("check that %s:%d is this member's server: %w", w.host, w.port, err)
	}
	return nil
}

// isOwnBackend reports whether the backend of conn is a process of our server.
func (d *LocalConn) isOwnBackend(ctx context.Context, conn postgres.Conn) bool {
	rows, err := conn.Query(ctx, "SELECT pg_backend_pid()")
	if err != nil {
		return false
	}
	h := d.Backend(rows)
	if h != nil {
		h.Close()
	}
	return h != nil
}

// sameStart compares the lines of two postmaster.pid that do not change while the server runs.
func sameStart(a, b string) bool {
	const fixed = 3
	x, y := strings.SplitN(a, "\n", fixed+1), strings.SplitN(b, "\n", fixed+1)
	return len(x) > fixed && len(y) > fixed && slices.Equal(x[:fixed], y[:fixed])
}

// Backend opens the process whose pid is in rows, if it belongs to our server.
func (d *LocalConn) Backend(rows [][]*string) *proc.Handle {
	if len(rows) != 1 || len(rows[0]) != 1 || rows[0][0] == nil {
		return nil
	}
	pid, err := strconv.Atoi(*rows[0][0])
	if err != nil {
		return nil
	}
	h, err := proc.Open(pid)
	if err != nil {
		return nil
	}
	if !d.Server.IsServerProcess(pid) || !h.Alive() {
		h.Close()
		return nil
	}
	return h
}
