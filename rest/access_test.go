package rest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/rest/resttest"
)

func TestAccess(t *testing.T) {
	const from = "10.0.0.5:40000"
	type request struct {
		remote         string
		user, password string
		tls            *tls.ConnectionState
	}
	verified := &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{}}}
	login := Access{Username: "admin", Password: "secret"}
	for name, tc := range map[string]struct {
		access  Access
		request request
		code    int
		text    string
	}{
		"open":           {Access{}, request{}, 404, "no switchover is scheduled"},
		"no password":    {login, request{}, 401, "no auth header received"},
		"wrong password": {login, request{user: "admin", password: "Secret"}, 401, "not authenticated"},
		"wrong user":     {login, request{user: "root", password: "secret"}, 401, "not authenticated"},
		"right password": {login, request{user: "admin", password: "secret"}, 404, "no switchover is scheduled"},
		"not on the list": {
			Access{Allowlist: []string{"10.0.0.4", "10.1.0.0/16"}}, request{}, 403, "Access is denied",
		},
		"address on the list": {Access{Allowlist: []string{"10.0.0.5"}}, request{}, 404, "no switchover is scheduled"},
		"network on the list": {
			Access{Allowlist: []string{"10.0.0.0/24"}}, request{}, 404, "no switchover is scheduled",
		},
		"host on the list": {
			Access{Allowlist: []string{"localhost"}}, request{remote: "127.0.0.1:1"}, 404,
			"no switchover is scheduled",
		},
		"IPv4 in IPv6": {
			Access{Allowlist: []string{"10.0.0.5"}}, request{remote: "[::ffff:10.0.0.5]:1"}, 404,
			"no switchover is scheduled",
		},
		"IPv6": {
			Access{Allowlist: []string{"fd00::/8"}}, request{remote: "[fd00::1]:1"}, 404,
			"no switchover is scheduled",
		},
		"a member": {
			Access{AllowlistIncludeMembers: true}, request{remote: "10.0.0.7:1"}, 404,
			"no switchover is scheduled",
		},
		"not a member": {Access{AllowlistIncludeMembers: true}, request{}, 403, "Access is denied"},
		"list before password": {
			Access{Username: "admin", Password: "secret", Allowlist: []string{"10.0.0.4"}},
			request{user: "admin", password: "secret"}, 403, "Access is denied",
		},
		"certificate missing": {
			Access{Verify: VerifyOptional}, request{tls: &tls.ConnectionState{}}, 403,
			"client certificate required",
		},
		"certificate there": {
			Access{Verify: VerifyOptional}, request{tls: verified}, 404, "no switchover is scheduled",
		},
		"certificate, no TLS": {Access{Verify: VerifyOptional}, request{}, 404, "no switchover is scheduled"},
		"certificate no password": {
			Access{Username: "a", Password: "b", Verify: VerifyRequired}, request{tls: verified}, 401,
			"no auth header received",
		},
	} {
		t.Run(name, func(t *testing.T) {
			st := with(primary(), func(st *ha.Status) {
				st.Cluster.Members = []dcs.Member{
					{Name: "n2", Data: dcs.MemberData{APIURL: "http://10.0.0.7:8008/patroni"}},
				}
			})
			cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
			cfg.Access = tc.access
			h := newHandler(t, cfg)
			r := httptest.NewRequest("DELETE", "/switchover", nil)
			if r.RemoteAddr = from; tc.request.remote != "" {
				r.RemoteAddr = tc.request.remote
			}
			if r.TLS = tc.request.tls; tc.request.user != "" {
				r.SetBasicAuth(tc.request.user, tc.request.password)
			}
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code != tc.code || w.Body.String() != tc.text {
				t.Errorf("%d %q, want %d %q", w.Code, w.Body, tc.code, tc.text)
			}
			challenge := w.Header().Get("WWW-Authenticate")
			if (challenge == `Basic realm="Patroni"`) != (tc.code == 401) {
				t.Errorf("challenge %q", challenge)
			}
			if got := send(h, "GET", "/primary", "").Code; got != http.StatusOK {
				t.Errorf("reading: %d", got)
			}
		})
	}
}

// Every route that changes something is guarded. Of those that read, only /settings, /doctor,
// /restore, /upgrade, /stanza and /wal are: they show the member's own files, start programs, or
// open sessions on servers.
func TestRoutesAreGuarded(t *testing.T) {
	for _, r := range routeTable() {
		reads := r.method == "GET" || r.method == "HEAD" || r.method == "OPTIONS"
		showsMore := r.name == "settings" || r.name == "doctor" || r.name == "restore" || r.name == "upgrade" ||
			r.name == "wal" || r.name == "stanza"
		if (r.protection == guarded || r.protection == byToken) != (!reads || showsMore) {
			t.Errorf("%s /%s: guarded: %q", r.method, r.name, r.protection)
		}
	}
}

func TestHeaders(t *testing.T) {
	for _, tc := range []struct{ tokens, want string }{
		{"", "tanist/0.1.0 Patroni/4.1.4"},
		{"original", "tanist/0.1.0 Patroni/4.1.4"},
		{"minimal", "Patroni/4.1.4"},
		{"productonly", "Patroni"},
	} {
		cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(dcs.Cluster{}))
		cfg.ServerTokens = tc.tokens
		cfg.HTTPHeaders = map[string]string{"x-frame-options": "SAMEORIGIN"}
		cfg.HTTPSHeaders = map[string]string{"Strict-Transport-Security": "max-age=31536000"}
		h := newHandler(t, cfg)
		plain := send(h, "GET", "/primary", "").Header()
		if plain.Get("Server") != tc.want ||
			plain.Get("X-Frame-Options") != "SAMEORIGIN" ||
			plain.Get("Strict-Transport-Security") != "" {
			t.Errorf("%q: plain %v", tc.tokens, plain)
		}
		r := httptest.NewRequest("GET", "https://x/primary", nil)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if secure := w.Header(); secure.Get("X-Frame-Options") == "" || secure.Get("Strict-Transport-Security") == "" {
			t.Errorf("%q: secure %v", tc.tokens, secure)
		}
	}
}

func TestConfigIsChecked(t *testing.T) {
	_, err := NewHandler(Config{
		ServerTokens: "loud",
		Access:       Access{Password: "secret", Allowlist: []string{""}, Verify: "perhaps"},
	})
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{
		"Node is nil", "Store is nil", "ServerTokens", "verify_client", "authentication.username", "allowlist",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not said in:\n%v", want, err)
		}
	}
	if strings.Contains(err.Error(), "secret") {
		t.Error("the error contains the password")
	}
}

// A node that has just started knows no members. Its refusal would demote the leader, so only an
// explicit list of addresses restricts failsafe requests then.
func TestFailsafeAccess(t *testing.T) {
	member := []dcs.Member{{Name: "n2", Data: dcs.MemberData{APIURL: "http://10.0.0.7:8008/patroni"}}}
	for name, tc := range map[string]struct {
		access  Access
		members []dcs.Member
		denied  bool
	}{
		"members, none known": {Access{AllowlistIncludeMembers: true}, nil, false},
		"members, and this is none": {
			Access{AllowlistIncludeMembers: true},
			[]dcs.Member{{Name: "n2", Data: dcs.MemberData{APIURL: "http://10.0.0.8:8008/patroni"}}}, true,
		},
		"on the list":     {Access{AllowlistIncludeMembers: true, Allowlist: []string{"10.0.0.0/24"}}, nil, false},
		"not on the list": {Access{Allowlist: []string{"10.1.0.0/16"}}, member, true},
		"not on the list, none known": {
			Access{AllowlistIncludeMembers: true, Allowlist: []string{"10.1.0.0/16"}}, nil, true,
		},
		"not on the list, and a member": {
			Access{AllowlistIncludeMembers: true, Allowlist: []string{"10.1.0.0/16"}}, member, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			st := with(primary(), func(st *ha.Status) { st.Cluster.Members = tc.members })
			cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
			cfg.Access = tc.access
			r := httptest.NewRequest("POST", "/failsafe", strings.NewReader("{}"))
			r.RemoteAddr = "10.0.0.7:40000"
			w := httptest.NewRecorder()
			newHandler(t, cfg).ServeHTTP(w, r)
			if denied := w.Code == http.StatusForbidden; denied != tc.denied {
				t.Errorf("%d %s", w.Code, w.Body)
			}
		})
	}
}

// A leader that alone is cut off from the DCS loses its member key, and must still be accepted.
func TestFailsafeAccessOutlastsTheMemberKey(t *testing.T) {
	st := with(primary(), func(st *ha.Status) {
		st.Cluster.Members = []dcs.Member{{Name: "n3", Data: dcs.MemberData{APIURL: "http://10.0.0.8:8008/patroni"}}}
		st.Cluster.Failsafe = map[string]string{"n2": "http://10.0.0.7:8008/patroni"}
	})
	cfg := testConfig(resttest.NewNode(now, st), resttest.NewStore(st.Cluster))
	cfg.Access = Access{AllowlistIncludeMembers: true}
	h := newHandler(t, cfg)
	for path, want := range map[string]bool{"/failsafe": false, "/reload": true} {
		r := httptest.NewRequest("POST", path, strings.NewReader("{}"))
		r.RemoteAddr = "10.0.0.7:40000"
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if denied := w.Code == http.StatusForbidden; denied != want {
			t.Errorf("POST %s: %d %s", path, w.Code, w.Body)
		}
	}
}

// A running handler accepts new credentials and headers. It keeps the old ones if the new ones are
// invalid.
func TestRenew(t *testing.T) {
	cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(dcs.Cluster{}))
	cfg.Access = Access{Username: "admin", Password: "old"}
	h := newHandler(t, cfg)
	code := func(password string) int {
		r := httptest.NewRequest("DELETE", "/switchover", nil)
		r.SetBasicAuth("admin", password)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code
	}
	cfg.Access.Password, cfg.ServerTokens, cfg.HTTPHeaders = "new", "productonly", map[string]string{"X-A": "1"}
	if err := h.Renew(cfg); err != nil {
		t.Fatal(err)
	}
	cfg.Access.Password = ""
	if err := h.Renew(cfg); err == nil {
		t.Error("a user without a password was taken")
	}
	if old, now := code("old"), code("new"); old != 401 || now != 404 {
		t.Errorf("the old password is answered with %d, the new one with %d", old, now)
	}
	if got := send(h, "GET", "/primary", "").Header(); got.Get("Server") != "Patroni" || got.Get("X-A") != "1" {
		t.Errorf("headers: %v", got)
	}
}

// Cached addresses of allow-listed hosts stay valid while DNS is down, and a failsafe request does
// not wait for a lookup.
func TestAllowlistWhileDNSIsDown(t *testing.T) {
	cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(dcs.Cluster{}))
	h := newHandler(t, cfg)
	gate, err := newAccessPolicy(Access{Allowlist: []string{"db1.example", "db2.example"}})
	if err != nil {
		t.Fatal(err)
	}
	gone, asked := false, 0
	gate.resolver.lookup = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		asked++
		if gone {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr("::ffff:10.0.0." + host[2:3])}, nil
	}
	gate.resolver.prefetch(gate.hosts[:1])
	gate.resolver.prefetch(gate.hosts[1:])
	gone, asked = true, 0
	for _, step := range []struct {
		from     string
		failsafe bool
		want     bool
		asked    int
	}{{"10.0.0.2:1", true, true, 0}, {"10.0.0.2:1", false, true, 2}, {"10.0.0.3:1", true, false, 4}} {
		r := httptest.NewRequest("POST", "/failsafe", nil)
		r.RemoteAddr = step.from
		if got := h.isAddressAllowed(gate, r, step.failsafe); got != step.want || asked != step.asked {
			t.Errorf("%+v: %t after %d look-ups", step, got, asked)
		}
	}
}

// The monitor's credentials replace the administrator's password or certificate, but allow no
// command.
func TestMonitorOnlyReads(t *testing.T) {
	for _, access := range []Access{{Username: "admin", Password: "secret"}, {Verify: VerifyOptional}} {
		access.MonitorUsername, access.MonitorPassword = "monitor", "other"
		access.RequireTLS, access.GuardKeys = true, true
		cfg := testConfig(resttest.NewNode(now, primary()), resttest.NewStore(primary().Cluster))
		cfg.Access = access
		h := newHandler(t, cfg)
		isAccepted := func(method, url, password string) bool {
			r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
			r.SetBasicAuth("monitor", password)
			h.ServeHTTP(w, r)
			return w.Code != http.StatusUnauthorized && w.Code != http.StatusForbidden
		}
		for _, rt := range routeTable() {
			path, want := "://n/"+rt.name, rt.protection == returnsKeys
			if rt.name == "route" {
				path, want = path+"?drain=", true // without a name, no stream begins
			} else if rt.protection == open || rt.protection == byToken { // no password counts there
				continue
			}
			if got := isAccepted(rt.method, "https"+path, "other"); got != want {
				t.Errorf("%s /%s is accepted: %t", rt.method, rt.name, got)
			}
			if isAccepted(rt.method, "https"+path, "wrong") || isAccepted(rt.method, "http"+path, "other") {
				t.Errorf("%s /%s is accepted with a wrong password, or without TLS", rt.method, rt.name)
			}
		}
	}
}
