package rest

import (
	"crypto/tls"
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
