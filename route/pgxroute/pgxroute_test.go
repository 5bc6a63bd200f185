package pgxroute

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/tanist-ha/tanist/internal/testing/testcert"
	"github.com/tanist-ha/tanist/route"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// isWaiting starts f, and returns a function that reports whether f is still blocked.
func isWaiting(f func()) func() bool {
	done := make(chan struct{})
	go func() { f(); close(done) }()
	return func() bool {
		synctest.Wait()
		select {
		case <-done:
			return false
		default:
			return true
		}
	}
}

func TestGateDrainsAndHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(), t.Context()
		must(t, g.Use(ctx, "a:1"))
		c, err := g.admit(ctx)
		must(t, err)
		client, server := net.Pipe()
		dial := c.sockets.track(func(context.Context, string, string) (net.Conn, error) { return client, nil })
		_, err = dial(ctx, "tcp", "a:1")
		must(t, err)
		isOpen := isWaiting(func() { _, _ = server.Read(make([]byte, 1)) })
		draining := isWaiting(func() { must(t, g.Hold(ctx)) })
		if !draining() {
			t.Fatal("Hold has returned while a connection is in use")
		}
		g.release(c)
		keep := true
		held := isWaiting(func() { keep, _ = g.acquire(ctx, c) })
		if draining() || !held() {
			t.Fatal("the idle pool is not drained, or lets a caller pass")
		}
		must(t, g.Use(ctx, "a:1"))
		if held() || keep || !isOpen() {
			t.Errorf("after a restart: held %v, an old connection is kept %v, open %v", held(), keep, isOpen())
		}
		if must(t, g.Use(ctx, "b:1")); isOpen() {
			t.Error("a connection to the former primary stays open")
		}
		if _, err := dial(ctx, "tcp", "a:1"); !errors.Is(err, errPrimaryChanged) {
			t.Errorf("a cancel request to the former primary: %v", err)
		}
	})
}

// TestFailedAttempt checks that an attempt to connect does not hold up later drains, and that the
// user's hook sees the primary's address.
func TestFailedAttempt(t *testing.T) {
	cfg, err := pgxpool.ParseConfig("host=127.0.0.1 port=1 sslmode=disable")
	must(t, err)
	refused, seen := errors.New("refused"), ""
	cfg.ConnConfig.DialFunc = func(context.Context, string, string) (net.Conn, error) { return nil, refused }
	cfg.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error { seen = c.Host; return nil }
	g := newGate()
	g.hookConnect(cfg)
	must(t, g.Use(t.Context(), "127.0.0.2:2"))
	pool, err := pgxpool.NewWithConfig(t.Context(), cfg)
	must(t, err)
	defer pool.Close()
	if err := pool.Ping(t.Context()); !errors.Is(err, refused) || seen != "127.0.0.2" || !g.isIdle() {
		t.Errorf("error %v, host %s, idle %v", err, seen, g.isIdle())
	}
}

// With a socket as its host, the pool would reach the primary without the TLS that it asks for.
func TestSocketIsRefused(t *testing.T) {
	cfg, err := pgxpool.ParseConfig("host=" + t.TempDir() + " sslmode=verify-full")
	must(t, err)
	err = Configure(t.Context(), cfg, route.Config{Members: []string{"http://127.0.0.1:1"}})
	if err == nil || !strings.Contains(err.Error(), "ignores sslmode") {
		t.Errorf("got %v; the pool's TLS settings are %v", err, cfg.ConnConfig.TLSConfig)
	}
}

func TestHijackedConnectionIsForgotten(t *testing.T) {
	g, closed := newGate(), make(chan struct{})
	must(t, g.Use(t.Context(), "a:1"))
	close(closed)
	for range 3 {
		c, err := g.admit(t.Context())
		must(t, err)
		g.setClosed(c, closed)
	}
	if len(g.conns) > 1 {
		t.Errorf("the gate keeps %d closed connections", len(g.conns))
	}
}

func TestDirect(t *testing.T) {
	for conninfo, want := range map[string][]string{
		"host=a,b sslmode=prefer":      {"new:2 TLS new", "new:2"},
		"host=a,b sslmode=verify-full": {"new:2 TLS new"},
		"host=a sslmode=disable":       {"new:2"},
	} {
		cfg, err := pgconn.ParseConfig(conninfo)
		must(t, err)
		must(t, direct(cfg, "new:2"))
		var got []string
		first := &pgconn.FallbackConfig{Host: cfg.Host, Port: cfg.Port, TLSConfig: cfg.TLSConfig}
		for _, f := range append([]*pgconn.FallbackConfig{first}, cfg.Fallbacks...) {
			attempt := fmt.Sprint(f.Host, ":", f.Port)
			if f.TLSConfig != nil {
				attempt += " TLS " + f.TLSConfig.ServerName
			}
			got = append(got, attempt)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", conninfo, got, want)
		}
	}
}

func TestDirectKeepsTheClientCertificate(t *testing.T) {
	ca, err := testcert.New(t.TempDir(), "ca")
	must(t, err)
	files, err := ca.Issue("app")
	must(t, err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	pool, err := pgconn.ParseConfig("host=a sslmode=require sslcert=" + files.Cert + " sslkey=" + files.Key)
	must(t, err)
	cfg := pool.Copy()
	must(t, direct(cfg, "127.0.0.1:2"))
	client, server := net.Pipe()
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return client, nil }
	handshake := make(chan error, 1)
	go func() {
		defer server.Close()
		_, errRequest := io.ReadFull(server, make([]byte, 8)) // the SSLRequest
		_, errAnswer := server.Write([]byte("S"))
		asking := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}
		secure := tls.Server(server, asking)
		if err := cmp.Or(errRequest, errAnswer, secure.Handshake()); err != nil {
			handshake <- err
		} else if len(secure.ConnectionState().PeerCertificates) == 0 {
			handshake <- errors.New("the client has sent no certificate")
		}
		close(handshake)
	}()
	_, _ = pgconn.ConnectConfig(t.Context(), cfg) // it fails, because the server ends after the handshake
	must(t, <-handshake)
}

func TestGateRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, ctx := newGate(), t.Context()
		must(t, g.Use(ctx, "a:1"))
		c, err := g.admit(ctx)
		must(t, err)
		g.release(c)
		must(t, g.Hold(ctx))
		held := isWaiting(func() { _, err = g.acquire(ctx, c) })
		if must(t, g.Refuse(ctx)); held() || !errors.Is(err, errNoPrimary) {
			t.Errorf("the caller that was held got %v", err)
		}
		if _, err := g.admit(ctx); !errors.Is(err, errNoPrimary) {
			t.Errorf("a new connection: %v", err)
		}
		must(t, g.Use(ctx, "a:1"))
		_, err = g.admit(ctx)
		must(t, err)
	})
}
