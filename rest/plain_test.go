package rest

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
)

// With AlsoPlain one port serves both protocols, and commands need TLS.
func TestPlainBesideTLS(t *testing.T) {
	files, roots := newAuthority(t).issueServer(t)
	files.AlsoPlain = true
	cfg := handlerFor(t, primary()).Config
	cfg.Access, cfg.Reload = Access{RequireTLS: true}, func() error { return nil }
	s := serve(t, newHandler(t, cfg), files)
	secure := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
	dial(t, s, nil) // a silent client holds nobody up
	for _, c := range []struct {
		conf          *tls.Config
		request, want string
	}{
		{nil, "OPTIONS OPTIONS/primary", " 200 "},
		{nil, "GET /metrics", " 200 "},
		{nil, "POST /reload", "needs https"},
		{nil, "GET /route?drain=router", "needs https"},
		{secure, "GET /primary", " 200 "},
		{secure, "POST /reload", " 202 "},
	} {
		if got := exchange(t, dial(t, s, c.conf), c.request+" HTTP/1.0\r\n\r\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s, with TLS %t: want %q in\n%s", c.request, c.conf != nil, c.want, got)
		}
	}

	files.Verify = VerifyRequired
	if err := s.ChangeTLS(files); err != nil {
		t.Fatal(err)
	}
	if got := exchange(t, dial(t, s, nil), "GET /primary HTTP/1.0\r\n\r\n"); strings.Contains(got, " 200 ") {
		t.Errorf("a certificate is required, and plain HTTP gives\n%s", got)
	}
}

// A connection from before a reload is served only if a new one would be.
func TestKeptConnectionFollowsAReload(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	files, roots := ca.issueServer(t)
	files.CAFile, files.Verify, files.AlsoPlain = ca.caFile, VerifyOptional, true
	anonymous := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
	known := anonymous.Clone()
	known.Certificates = []tls.Certificate{ca.issue(t, "client")}
	for name, c := range map[string]struct {
		client *tls.Config
		change func(*TLS)
		want   int
	}{
		"plain HTTP ends":         {nil, func(f *TLS) { f.AlsoPlain = false }, http.StatusForbidden},
		"a certificate is needed": {anonymous, func(f *TLS) { f.Verify = VerifyRequired }, http.StatusForbidden},
		"another authority":       {known, func(f *TLS) { f.CAFile = other.caFile }, http.StatusForbidden},
		"the same authority":      {known, func(f *TLS) { f.Verify = VerifyRequired }, http.StatusOK},
		"no verification":         {known, func(f *TLS) { f.CAFile, f.Verify = "", VerifyNone }, http.StatusOK},
		"a reader":                {anonymous, func(f *TLS) { f.CAFile = other.caFile }, http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), files)
			conn := dial(t, s, c.client)
			ask := func(want int) {
				t.Helper()
				if _, err := conn.Write([]byte("GET / HTTP/1.1\r\nHost: a\r\n\r\n")); err != nil {
					t.Fatal(err)
				}
				got, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer got.Body.Close()
				if got.StatusCode != want || got.Close != (want != http.StatusOK) {
					t.Fatalf("got %s, closed: %t, want %d", got.Status, got.Close, want)
				}
			}
			ask(http.StatusOK)
			next := files
			c.change(&next)
			if err := s.ChangeTLS(next); err != nil {
				t.Fatal(err)
			}
			ask(c.want)
		})
	}
}
