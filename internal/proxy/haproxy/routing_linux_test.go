package haproxy

import (
	"bufio"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/freeport"
)

const patience = time.Minute

// fakeMember is an agent and a database. The database speaks HTTP, and answers with its name.
type fakeMember struct {
	name      string
	isPrimary atomic.Bool
	hangs     atomic.Bool  // the agent answers no health check
	isDown    atomic.Bool  // the agent closes each connection
	lags      atomic.Bool  // the standby is too far behind for readers
	checks    atomic.Int32 // how often /primary was asked
	queries   atomic.Int32 // how many requests the database has answered
	arrivals  atomic.Int32 // how many connections have sent anything to the database

	agent, database *httptest.Server
}

func (m *fakeMember) serveAgent(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path
	if path == "/primary" {
		m.checks.Add(1)
	}
	switch {
	case m.isDown.Load():
		panic(http.ErrAbortHandler)
	case m.hangs.Load():
		<-r.Context().Done()
	case path == "/primary" && !m.isPrimary.Load(), path == "/replica" && (m.isPrimary.Load() || m.lags.Load()):
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (m *fakeMember) startDatabase(t *testing.T) {
	m.database = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.queries.Add(1)
		if r.URL.Path == "/silence" {
			<-t.Context().Done()
		}
		fmt.Fprint(w, m.name)
	}))
	m.database.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateActive {
			m.arrivals.Add(1)
		}
	}
	var tcp net.ListenConfig
	tcp.SetMultipathTCP(false) // such a socket would refuse the filter of wantCancel
	listener, err := tcp.Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, errors.Join(err, m.database.Listener.Close()))
	m.database.Listener = listener
	m.database.Start()
	t.Cleanup(m.database.Close)
}

// awaitChecks returns when HAProxy has asked the agent n more times. It asks 20 times a second.
func (m *fakeMember) awaitChecks(t *testing.T, n int32) {
	t.Helper()
	goal := m.checks.Load() + n
	await(t, "HAProxy checks "+m.name, func() bool { return m.checks.Load() >= goal })
}

// longerThanFall is a number of checks that outlasts the 4 s after which sessions are closed.
const longerThanFall = 110

// maxconn is the limit of each HAProxy here.
const maxconn = 20

// startProxy returns the three ports of a real HAProxy, which may not listen yet.
func startProxy(t *testing.T, checks Checks, members ...*fakeMember) []int {
	t.Parallel()
	// This name resolves nowhere, as if the proxy booted before its name server. A label of that
	// length causes no query.
	host := strings.Repeat("x", 64)
	address := func(s *httptest.Server) string {
		return strings.Replace(s.Listener.Addr().String(), "127.0.0.1", host, 1)
	}
	edits := []string{"  user haproxy\n  group haproxy\n", ""}
	var roster []dcs.RosterEntry
	for _, m := range members {
		m.startDatabase(t)
		s := httptest.NewUnstartedServer(http.HandlerFunc(m.serveAgent))
		m.agent = s
		if t.Cleanup(s.Close); checks == TLS {
			s.StartTLS()
			ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
			edits = append(edits, CAFile, write(t, ca))
		} else {
			s.Start()
		}
		roster = append(roster, member(m.name, address(m.database), "http://"+address(s)))
	}
	ports, err := freeport.Get(3)
	must(t, err)
	for i, port := range ports {
		for _, end := range []string{"\n", " level"} {
			edits = append(edits, fmt.Sprint(":", Default.Port+i, end), fmt.Sprint(":", port, end))
		}
	}
	loopback := func(string) netip.Addr { return netip.MustParseAddr("127.0.0.1") }
	text, err := Config(roster, Options{"127.0.0.1", Default.Port, checks, loopback})
	must(t, err)
	file := write(t, []byte(strings.NewReplacer(edits...).Replace(text)))
	cmd := exec.CommandContext(t.Context(), findHAProxy(t), "-db", "-n", fmt.Sprint(maxconn), "-f", file)
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	return ports
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	for tick, end := time.Tick(time.Millisecond), time.Now().Add(patience); !isDone(); {
		if (<-tick).After(end) {
			t.Fatal("timed out: " + what)
		}
	}
}

func connect(t *testing.T, port int) (conn net.Conn) {
	t.Helper()
	await(t, "HAProxy listens", func() bool {
		var err error
		conn, err = new(net.Dialer).DialContext(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
		return err == nil
	})
	t.Cleanup(func() { _ = conn.Close() })
	must(t, conn.SetDeadline(time.Now().Add(patience)))
	return conn
}

// get returns the status and the body of a response, or an error's text.
func get(conn net.Conn, path string) string {
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: proxy.test\r\n\r\n", path)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a short one fails the comparison
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func wantMember(t *testing.T, conn net.Conn, m *fakeMember) {
	t.Helper()
	if got := get(conn, "/"); got != "200 "+m.name {
		t.Fatalf("want %s, got: %s", m.name, got)
	}
}

// A new process, as after a reload, takes each server for up until its first check has ended.
func TestUncheckedMemberGetsNoWrites(t *testing.T) {
	standby, primary := &fakeMember{name: "a"}, &fakeMember{name: "b"}
	standby.hangs.Store(true)
	primary.isPrimary.Store(true)
	ports := startProxy(t, Plain, standby, primary)
	for range 3 {
		wantMember(t, connect(t, ports[0]), primary)
	}
}

func TestFirstReaderReachesAStandby(t *testing.T) {
	primary, standby := &fakeMember{name: "a"}, &fakeMember{name: "b"}
	primary.isPrimary.Store(true)
	wantMember(t, connect(t, startProxy(t, Plain, primary, standby)[1]), standby)
}

func awaitClosed(t *testing.T, session net.Conn) {
	t.Helper()
	if _, err := session.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the session was not closed: %v", err)
	}
}

// startSessions returns a session on the primary, and one on the standby.
func startSessions(t *testing.T) (primary, standby *fakeMember, writer, reader net.Conn) {
	primary, standby = &fakeMember{name: "a"}, &fakeMember{name: "b"}
	primary.isPrimary.Store(true)
	ports := startProxy(t, Plain, primary, standby)
	writer, reader = connect(t, ports[0]), connect(t, ports[1])
	wantMember(t, writer, primary)
	wantMember(t, reader, standby)
	return primary, standby, writer, reader
}

// PostgreSQL keeps running while its agent restarts.
func TestSessionsOutliveTheAgents(t *testing.T) {
	primary, standby, writer, reader := startSessions(t)
	primary.isDown.Store(true)
	standby.isDown.Store(true)
	primary.awaitChecks(t, 2*longerThanFall) // is_replica needs 4 s to notice
	wantMember(t, writer, primary)
	wantMember(t, reader, standby)
}

func TestSessionsOutliveFailedChecks(t *testing.T) {
	primary, standby, writer, reader := startSessions(t)
	primary.isPrimary.Store(false)
	standby.lags.Store(true)
	primary.awaitChecks(t, 2*longerThanFall)
	wantMember(t, writer, primary)
	wantMember(t, reader, standby)
}

func TestSessionsEndWithTheirHost(t *testing.T) {
	primary, standby, writer, reader := startSessions(t)
	for _, m := range []*fakeMember{primary, standby} {
		m.agent.Close()
		must(t, m.database.Listener.Close()) // its sessions stay open, as on a lost host
	}
	awaitClosed(t, writer)
	awaitClosed(t, reader)
}

// A former primary on a hung disk can neither close its port nor end its sessions.
func TestSessionsEndWithASuccessor(t *testing.T) {
	old, next, writer, _ := startSessions(t)
	next.isPrimary.Store(true)
	old.isPrimary.Store(false)
	old.awaitChecks(t, 10)
	wantMember(t, connect(t, writer.RemoteAddr().(*net.TCPAddr).Port), next)
	awaitClosed(t, writer)
}

// The checks must go on while the clients fill HAProxy. A client that has given up must neither
// keep its place nor cost the new primary a backend.
func TestCrowdReachesTheNextPrimary(t *testing.T) {
	old, next := &fakeMember{name: "a"}, &fakeMember{name: "b"}
	port := startProxy(t, Plain, old, next)[0]
	var impatient []net.Conn
	for range maxconn {
		impatient = append(impatient, connect(t, port))
		fmt.Fprint(impatient[len(impatient)-1], "GET / HTTP/1.0\r\n\r\n")
	}
	next.awaitChecks(t, 10)
	for _, conn := range impatient {
		must(t, conn.Close())
	}
	var crowd []net.Conn
	for range maxconn + 5 {
		crowd = append(crowd, connect(t, port))
	}
	next.awaitChecks(t, 10)
	next.isPrimary.Store(true)
	for _, conn := range crowd {
		wantMember(t, conn, next)
		must(t, conn.Close())
	}
	if got := int(next.queries.Load()); got != len(crowd) || old.queries.Load() != 0 {
		t.Errorf("%d queries on the primary, want %d; %d on the standby", got, len(crowd), old.queries.Load())
	}
}

// Clients that time out on a lost host close their sessions, and the server never confirms that.
// shutdown-sessions skips such sessions.
func TestAbandonedSessionsFreeTheirPlaces(t *testing.T) {
	primary := &fakeMember{name: "a"}
	primary.isPrimary.Store(true)
	port := startProxy(t, Plain, primary)[0]
	var sessions []net.Conn
	for range maxconn {
		sessions = append(sessions, connect(t, port))
		fmt.Fprint(sessions[len(sessions)-1], "GET /silence HTTP/1.0\r\n\r\n")
	}
	await(t, "all sessions hang", func() bool { return primary.queries.Load() == maxconn })
	for _, conn := range sessions {
		must(t, conn.Close())
	}
	wantMember(t, connect(t, port), primary)
}

// cancelRequest has the length and the code of a CancelRequest, a process id, and a key.
const cancelRequest = "\x00\x00\x00\x10" + "\x04\xd2\x16\x2e" + "pid." + "key."

// wantCancel sends a cancel request as tokio-postgres does, which closes its socket at once. The
// database drops new connections meanwhile, because on loopback HAProxy would connect at once too.
func wantCancel(t *testing.T, session net.Conn, m *fakeMember) {
	t.Helper()
	listener, err := m.database.Listener.(*net.TCPListener).SyscallConn()
	must(t, err)
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	must(t, listener.Control(func(fd uintptr) {
		must(t, unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll))
	}))
	before := m.arrivals.Load()
	conn := connect(t, session.RemoteAddr().(*net.TCPAddr).Port)
	fmt.Fprint(conn, cancelRequest)
	must(t, conn.Close())
	m.awaitChecks(t, 4)
	must(t, listener.Control(func(fd uintptr) {
		must(t, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0))
	}))
	await(t, "the cancel request reaches "+m.name, func() bool { return m.arrivals.Load() > before })
}

func TestCancelRequestOutlivesItsClient(t *testing.T) {
	primary, standby, writer, reader := startSessions(t)
	wantCancel(t, writer, primary)
	wantCancel(t, reader, standby)

	primary.isPrimary.Store(false)
	standby.isPrimary.Store(true)
	awaitClosed(t, writer)
	wantCancel(t, writer, standby)
}

// Since 3.3, HAProxy would look for the request's host name in the member's certificate.
func TestTargetsOverTLS(t *testing.T) {
	port := startProxy(t, TLS, &fakeMember{name: "a"})[2]
	await(t, "the proxy serves /targets", func() bool {
		conn := connect(t, port)
		defer conn.Close()
		return get(conn, "/targets") == "200 "
	})
}
