//go:build linux

package rest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

// fewConnections is the limit of a server that serveWithFewFiles has started.
const fewConnections = 32

// serveWithFewFiles starts a server while the process has a low limit of files. The clients need
// more, so the limit is then restored.
func serveWithFewFiles(t *testing.T, node ha.Asker, files TLS) *Server {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	setLimit := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: before.Max}); err != nil {
			t.Fatal(err)
		}
	}
	setLimit(2 * fewConnections)
	defer setLimit(before.Cur)
	return serve(t, newHandler(t, testConfig(node, resttest.NewStore(primary().Cluster))), files)
}

func writeRequest(t *testing.T, c net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
}

// getOn sends a request, and returns when the headers of the response have arrived.
func getOn(t *testing.T, c net.Conn, path string) (code int, body io.Reader) {
	t.Helper()
	writeRequest(t, c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(c), nil) //nolint:bodyclose // dial closes c
	if err != nil {
		t.Fatalf("GET %s: %v", path, err)
	}
	return response.StatusCode, response.Body
}

// awaitClosed reads until the server closes c.
func awaitClosed(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the connection is still open")
	}
}

func openConnections(s *Server) int {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	return s.conns.ordinary.Len() + s.conns.kept.Len()
}

func TestStreamsLeaveRoom(t *testing.T) {
	s := serveWithFewFiles(t, routedNode{resttest.NewNode(now, replica()), nil}, TLS{})
	for _, kind := range []struct {
		path  string
		limit int
	}{{"/route", fewConnections / 4}, {"/route?drain=east", fewConnections / 2}} {
		var last net.Conn
		for i := range kind.limit {
			last = dial(t, s, nil)
			if code, _ := getOn(t, last, kind.path); code != http.StatusOK {
				t.Fatalf("%s, stream %d: %d", kind.path, i+1, code)
			}
		}
		refused := dial(t, s, nil)
		if code, _ := getOn(t, refused, kind.path); code != http.StatusServiceUnavailable {
			t.Fatalf("%s beyond the limit: %d", kind.path, code)
		}
		awaitClosed(t, refused)
		if err := last.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		awaitClosed(t, last)
		if code, _ := getOn(t, dial(t, s, nil), kind.path); code != http.StatusOK {
			t.Fatalf("%s after a stream has ended: %d", kind.path, code)
		}
	}
	if code, _ := getOn(t, dial(t, s, nil), "/replica"); code != http.StatusOK {
		t.Errorf("the health check: %d", code)
	}
}

// Whatever the other clients do, a new health check is answered, and a stream, an operator's
// request and a connection that is in use stay open.
func TestOldestConnectionMakesRoom(t *testing.T) {
	files, roots := newAuthority(t).issueServer(t)
	secure := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
	for name, test := range map[string]struct {
		files TLS
		conf  *tls.Config
		sent  string
	}{
		"silent":       {},
		"idle":         {sent: "GET /primary HTTP/1.1\r\nHost: a\r\n\r\n"},
		"half a head":  {sent: "GET /primary HTTP/1.1\r\n"},
		"half a body":  {sent: "GET /primary HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{"},
		"no handshake": {files: files, conf: secure, sent: "\x16\x03"},
	} {
		t.Run(name, func(t *testing.T) {
			node := resttest.NewNode(now, primary())
			restarting, restarted := make(chan struct{}), make(chan struct{})
			node.OnSubmit = func(_ context.Context, c ha.Command) (ha.Answer, error) {
				if _, ok := c.(ha.Restart); ok {
					close(restarting)
					<-restarted
				}
				return ha.Answer{}, nil
			}
			s := serveWithFewFiles(t, node, test.files)
			operator, balancer := dial(t, s, test.conf), dial(t, s, test.conf)
			writeRequest(t, operator, "POST /restart HTTP/1.0\r\n\r\n")
			<-restarting
			_, stream := getOn(t, dial(t, s, test.conf), "/route")
			for range 3 * fewConnections {
				writeRequest(t, dial(t, s, nil), test.sent)
				exchange(t, dial(t, s, test.conf), "OPTIONS / HTTP/1.0\r\n\r\n") // so it was accepted
				if code, _ := getOn(t, balancer, "/liveness"); code != http.StatusOK {
					t.Fatalf("the health check: %d", code)
				}
			}
			if got := openConnections(s); got > fewConnections {
				t.Errorf("%d connections are open", got)
			}
			close(restarted)
			if got := exchange(t, operator); !strings.HasPrefix(got, "HTTP/1.0 200") {
				t.Errorf("the operator got %q", got)
			}
			node.Publish(replica())
			for lines := bufio.NewScanner(stream); !contains(lines.Text(), `"state":"none"`); {
				if !lines.Scan() {
					t.Fatalf("the stream has ended: %v", lines.Err())
				}
			}
		})
	}
}

func TestEvictionClosesAndLogsOnce(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var log bytes.Buffer
	all := &connections{limit: 1, evictions: throttledLog{log: slog.New(slog.NewTextHandler(&log, nil))}}
	var previous *trackedConn
	for i := range 3 {
		conn, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		c := all.add(conn)
		if previous != nil && !errors.Is(previous.Close(), net.ErrClosed) {
			t.Errorf("connection %d was not closed", i)
		}
		if previous = c; i == 1 {
			c.move(&all.kept) // the limit holds for those too
		}
	}
	if strings.Count(log.String(), "too many connections") != 1 {
		t.Errorf("the log:\n%s", &log)
	}
}
