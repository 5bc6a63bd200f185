package patroni

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

const closedSection = "tls: {secret: MRZXK4TFMFWGY6LSMFXGI33NGE}"

// newAgent creates an agent whose store does not answer. Its file ends with more.
func newAgent(t *testing.T, dataDir, more string) *Agent {
	t.Helper()
	name := filepath.Join(t.TempDir(), "p.yml")
	text := fmt.Appendf(nil, `scope: s
name: n
etcd3: {host: "127.0.0.1:1"}
restapi: {listen: "127.0.0.1:%d", authentication: {username: admin, password: secret}}
postgresql:
  listen: 127.0.0.1:%d
  data_dir: %s
  bin_dir: %s
  authentication: {superuser: {username: a, password: x}, replication: {username: b, password: x}}
%s
`, pgtest.FreePort(t), pgtest.FreePort(t), dataDir, pgtest.BinDir(t), more)
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	quiet := slog.New(slog.DiscardHandler)
	a, err := New(t.Context(), Config{From: config.Options{Path: name}, Unfenced: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Close() })
	return a
}

// Only a file with a secret keeps the store's keys from readers, and not while it is converted.
//
//evidence:wrong-setting
func TestKeysNeedTheLoginInAClosedCluster(t *testing.T) {
	for section, isClosed := range map[string]bool{
		"":            false,
		closedSection: true,
		"tls: {secret: MRZXK4TFMFWGY6LSMFXGI33NGE, allow_plain: true}": false,
	} {
		a := newAgent(t, t.TempDir()+"/data", section)
		isRefused := func(path string, state *tls.ConnectionState, hasLogin bool) bool {
			ended, cancel := context.WithCancel(t.Context())
			cancel() // nothing waits for the store
			r, w := httptest.NewRequestWithContext(ended, http.MethodGet, path, nil), httptest.NewRecorder()
			if r.TLS = state; hasLogin {
				r.SetBasicAuth("admin", "secret")
			}
			a.node.Handler().ServeHTTP(w, r)
			return w.Code == http.StatusUnauthorized || w.Code == http.StatusForbidden
		}
		secure := new(tls.ConnectionState)
		for _, path := range []string{"/config", "/cluster", "/history", "/failsafe"} {
			plain, anonymous := isRefused(path, nil, true), isRefused(path, secure, false)
			if admitted := !isRefused(path, secure, true); plain != isClosed || anonymous != isClosed || !admitted {
				t.Errorf("%q, %s: refused without TLS: %t, without the login: %t, with both: %t",
					section, path, plain, anonymous, !admitted)
			}
		}
		for _, path := range []string{"/primary", "/metrics", "/patroni", "/explain", "/events", "/ui"} {
			if isRefused(path, nil, false) {
				t.Errorf("%q: %s is refused", section, path)
			}
		}
	}
}

// The certificates go where the agent's other files go. That is no change of the configuration.
func TestCertificatesBelowAClosedParent(t *testing.T) {
	parent, state := t.TempDir(), t.TempDir()
	t.Setenv("XDG_STATE_HOME", state)
	if err := errors.Join(os.Mkdir(parent+"/data", 0o700), os.Chmod(parent, 0o500)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(parent, 0o700) })
	a := newAgent(t, parent+"/data", closedSection)
	want := filepath.Join(state, "tanist", "n", parent, "data.tls", "member.pem")
	if _, err := os.Stat(want); err != nil {
		t.Error(err)
	}
	if s, _, err := a.live.settings(); err != nil || s.Postgres.Parameters["ssl_key_file"] != want {
		t.Errorf("the server's parameters are %v (%v)", s.Postgres.Parameters, err)
	}
	if _, restart, _, err := a.live.reload(); err != nil || len(restart) > 0 {
		t.Errorf("after a reload, %v need a restart (%v)", restart, err)
	}
	if needed, err := a.NeedsReexec(); needed || err != nil {
		t.Errorf("it needs a new process: %t, %v", needed, err)
	}
}

// After a leak, the secret and the password change together. Only the secret waits for a new
// process, and the API is never open meanwhile.
func TestLoginChangesWhileTheSecretWaits(t *testing.T) {
	const login = ", authentication: {username: admin, password: secret}"
	a := newAgent(t, t.TempDir()+"/data", closedSection)
	first, err := os.ReadFile(a.cfg.Path)
	if err != nil {
		t.Fatal(err)
	}
	for _, next := range []string{", authentication: {username: admin, password: new}", ""} {
		text := strings.NewReplacer(login, next,
			"tls: {", "tls: {secret: ANOTHERSECRETOFTHESAMELENGTH, previous_").Replace(string(first))
		if err := os.WriteFile(a.cfg.Path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := a.Reload(); (err != nil) != (next == "") {
			t.Errorf("reload with %q: %v", next, err)
		}
		for password, want := range map[string]int{"secret": http.StatusUnauthorized, "new": http.StatusBadRequest} {
			r := httptest.NewRequest(http.MethodPost, "https://n/failsafe", strings.NewReader("{}"))
			r.SetBasicAuth("admin", password)
			w := httptest.NewRecorder()
			a.node.Handler().ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("with %q, the password %q: %d %s", next, password, w.Code, w.Body)
			}
		}
		if password := sentPassword(t, a); password != "new" {
			t.Errorf("with %q, requests to members use the password %q", next, password)
		}
	}
}

func TestAllowlistStaysWhileTheSecretWaits(t *testing.T) {
	a := newAgent(t, t.TempDir()+"/data", closedSection)
	next := *a.cfg
	a.restSection.AllowlistIncludeMembers = true
	if !a.withRunningTLS(next).RestAPI.AllowlistIncludeMembers {
		t.Error("the allowlist is gone before the certificates that replace it are in use")
	}
}
