//go:build linux

package embedetcd_test

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
)

// limitFiles sets the soft limit of this process until restore is called, or the test ends.
func limitFiles(t *testing.T, files uint64) (restore func()) {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	set := func(l syscall.Rlimit) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
			t.Fatal(err)
		}
	}
	set(syscall.Rlimit{Cur: files, Max: before.Max})
	restore = sync.OnceFunc(func() { set(before) })
	t.Cleanup(restore)
	return restore
}

func hostOf(url string) string { return url[strings.LastIndex(url, "/")+1:] }

// dialFrom connects from a loopback address.
func dialFrom(t *testing.T, source, url string) net.Conn {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
	conn, err := dialer.Dial("tcp", hostOf(url))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func wantVersion(t *testing.T, transport *http.Transport, url string) {
	t.Helper()
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport, Timeout: testTimeout}).Get(url + "/version")
	if err != nil {
		t.Fatal(err)
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", url, resp.Status)
	}
}

// logEvent is a log that closes seen at the first line with part.
type logEvent struct {
	part string
	seen chan struct{}
	once sync.Once
}

func newLogEvent(part string) (*logEvent, *slog.Logger) {
	e := &logEvent{part: part, seen: make(chan struct{})}
	return e, slog.New(slog.NewTextHandler(e, nil))
}

func (e *logEvent) Write(line []byte) (int, error) {
	if strings.Contains(string(line), e.part) {
		e.once.Do(func() { close(e.seen) })
	}
	return len(line), nil
}

func (e *logEvent) wait(t *testing.T) {
	t.Helper()
	select {
	case <-e.seen:
	case <-within(t, testTimeout).Done():
		t.Fatalf("the log has no %q", e.part)
	}
}

// A host with more connections than its share loses its oldest. An older one of another host stays,
// and new ones are served.
//
//evidence:wrong-setting
func TestConnectionsAreBounded(t *testing.T) {
	servertest.SkipIfShort(t)
	const files = 512
	for _, port := range []string{"clients", "members"} {
		t.Run(port, func(t *testing.T) {
			evicted, log := newLogEvent("of=" + port)
			configs, err := embedetcd.Local(1, t.TempDir(), log)
			if err != nil {
				t.Fatal(err)
			}
			limitFiles(t, files)
			startAll(t, configs)
			url := map[string]string{"clients": configs[0].ClientURLs[0], "members": configs[0].PeerURLs[0]}[port]
			other := dialFrom(t, "127.0.0.2", url)
			oldest := dialFrom(t, "127.0.0.1", url)
			for range files / 8 {
				dialFrom(t, "127.0.0.1", url)
			}
			evicted.wait(t)
			if _, err := oldest.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("the oldest connection: %v", err)
			}
			_, _ = io.WriteString(other, "GET /version HTTP/1.0\r\n\r\n") // the read shows a failure
			if reply, err := io.ReadAll(other); !strings.Contains(string(reply), "200 OK") {
				t.Errorf("the connection of another host: %q, %v", reply, err)
			}
			wantVersion(t, &http.Transport{}, url)
		})
	}
}

// etcd's own TLS listener for members never accepts again after one failure.
//
//evidence:wrong-setting
func TestPeerPortSurvivesLackOfDescriptors(t *testing.T) {
	servertest.SkipIfShort(t)
	configs, ca, files := tlsConfigs(t, 1)
	failed, log := newLogEvent("cannot accept a connection")
	configs[0].Logger = log
	startAll(t, configs)
	clientTLS, err := tlsfile.Client(ca.File, tlsfile.Pair{CertFile: files.Cert, KeyFile: files.Key})
	if err != nil {
		t.Fatal(err)
	}
	// etcd reads its certificate for clients after it is ready, and ends if that fails.
	wantVersion(t, &http.Transport{TLSClientConfig: clientTLS}, configs[0].ClientURLs[0])
	peer := netip.MustParseAddrPort(hostOf(configs[0].PeerURLs[0]))
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(socket)

	restore := limitFiles(t, 0)
	to := &syscall.SockaddrInet4{Addr: peer.Addr().As4(), Port: int(peer.Port())}
	if err := syscall.Connect(socket, to); err != nil {
		t.Fatal(err)
	}
	failed.wait(t)
	restore()
	wantVersion(t, &http.Transport{TLSClientConfig: clientTLS}, configs[0].PeerURLs[0])
}
