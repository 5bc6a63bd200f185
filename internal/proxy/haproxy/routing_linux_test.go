package haproxy

import (
	"bufio"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/freeport"
)

const patience = time.Minute

// fakeMember is an agent and a database in one HTTP server. GET / returns its name.
type fakeMember struct {
	name      string
	isPrimary atomic.Bool
	hangs     atomic.Bool  // it answers no health check
	refusals  atomic.Int32 // so many checks of /primary fail next
}

func (m *fakeMember) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case path == "/":
		fmt.Fprint(w, m.name)
	case m.hangs.Load():
		<-r.Context().Done()
	case path == "/primary" && (m.refusals.Add(-1) >= 0 || !m.isPrimary.Load()),
		path == "/replica" && m.isPrimary.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// startProxy returns the three ports of a real HAProxy, which may not listen yet.
func startProxy(t *testing.T, checks Checks, members ...*fakeMember) []int {
	t.Parallel()
	// This name resolves nowhere, as if the proxy booted before its name server. A label of that
	// length causes no query.
	host := strings.Repeat("x", 64)
	edits := []string{"  user haproxy\n  group haproxy\n", ""}
	var roster []dcs.RosterEntry
	for _, m := range members {
		s := httptest.NewUnstartedServer(m)
		if t.Cleanup(s.Close); checks == TLS {
			s.StartTLS()
			ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
			edits = append(edits, CAFile, write(t, ca))
		} else {
			s.Start()
		}
		at := strings.Replace(s.Listener.Addr().String(), "127.0.0.1", host, 1)
		roster = append(roster, member(m.name, at, "http://"+at))
	}
	ports, err := freeport.Get(3)
	must(t, err)
	for i, port := range ports {
		edits = append(edits, fmt.Sprintf(":%d\n", Default.Port+i), fmt.Sprintf(":%d\n", port))
	}
	loopback := func(string) netip.Addr { return netip.MustParseAddr("127.0.0.1") }
	text, err := Config(roster, Options{"127.0.0.1", Default.Port, checks, loopback})
	must(t, err)
	file := write(t, []byte(strings.NewReplacer(edits...).Replace(text)))
	cmd := exec.CommandContext(t.Context(), findHAProxy(t), "-db", "-f", file)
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

func TestSessionsAndAFailover(t *testing.T) {
	old, next := &fakeMember{name: "a"}, &fakeMember{name: "b"}
	old.isPrimary.Store(true)
	ports := startProxy(t, Plain, old, next)
	session := connect(t, ports[0])
	wantMember(t, session, old)

	old.refusals.Store(10)
	await(t, "the checks pass again", func() bool { return old.refusals.Load() < -10 })
	wantMember(t, session, old)

	old.isPrimary.Store(false)
	await(t, "the session is closed", func() bool { return get(session, "/") != "200 a" })
	waiting := connect(t, ports[0])
	next.refusals.Store(10)
	next.isPrimary.Store(true)
	wantMember(t, waiting, next)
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
