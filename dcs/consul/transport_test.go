package consul_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
)

// TestNothingFromTheEnvironment: variables meant for Consul's own tools neither redirect keys nor
// appear in requests.
func TestNothingFromTheEnvironment(t *testing.T) {
	to, err := url.Parse(sharedConsul(t).URL)
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(to)
	var mu sync.Mutex
	asked, foreign := 0, []string(nil)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		asked++
		text := fmt.Sprint(r.URL.Query(), r.Header)
		if strings.Contains(text, "hostile") || r.Header.Get("Authorization") != "" {
			foreign = append(foreign, r.URL.Path+" "+text)
		}
		mu.Unlock()
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	for name, value := range map[string]string{
		api.HTTPAddrEnvName: "127.0.0.1:1", api.HTTPSSLEnvName: "true", api.HTTPSSLVerifyEnvName: "false",
		api.HTTPTokenEnvName: "hostile", api.HTTPTokenFileEnvName: "/hostile/token",
		api.HTTPAuthEnvName:      "hostile:hostile",
		api.HTTPNamespaceEnvName: "hostile", api.HTTPPartitionEnvName: "hostile",
		api.HTTPCAFile: "/hostile/ca", api.HTTPCAPath: "/hostile",
		api.HTTPClientCert: "/hostile/cert", api.HTTPTLSServerName: "hostile",
	} {
		t.Setenv(name, value)
	}
	b := open(t, consul.Config{URL: front.URL})
	x := session(t, b, time.Minute)
	put(t, b, "/c/leader", "a", x)
	if _, err := x.Confirm(within(t, limit), dcs.Txn{If: []dcs.Cond{{Key: "/c/leader", Session: x.ID()}}}); err != nil {
		t.Fatal(err)
	}
	closeAndAwaitGone(t, b, "/c/leader", x)
	s := consul.Service{
		Scope: "c", Member: "a", ConnURL: "postgres://h:5432/postgres", APIURL: front.URL,
		CheckInterval: time.Minute, TTL: time.Minute,
	}
	if _, err := b.Registered(within(t, limit), s); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(foreign) > 0 || asked == 0 {
		t.Errorf("of %d requests, these show the environment:\n%s", asked, strings.Join(foreign, "\n"))
	}
}

// closeAndAwaitGone ends the session and waits for its key to go.
func closeAndAwaitGone(t *testing.T, b dcs.Backend, key string, x dcs.Session) {
	t.Helper()
	if err := x.Close(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, b, key)
}

// TestErrorsShowResponse: the error has the status and text of the response, and its class depends
// on both. A request is not retried after a response that is not Consul's, because the sender may
// have forwarded it.
func TestErrorsShowResponse(t *testing.T) {
	const renewed = "/v1/session/renew/"
	for name, c := range map[string]struct {
		path     string // of the request that gets this response; others get a normal one
		status   int
		text     string
		class    error
		wantText string
	}{
		"a write that was lost": {
			"/v1/txn", 500, "leadership lost while committing log",
			dcs.ErrUnknown, "status 500: leadership lost while committing log",
		},
		"a write that is not allowed": {
			"/v1/txn", 403, "Permission denied",
			dcs.ErrUnavailable, "status 403: Permission denied",
		},
		"a write, and a page": {
			"/v1/txn", 200, "<html>welcome</html>",
			dcs.ErrUnknown, "unexpected response (is this a Consul server?): status 200: <html>welcome</html>",
		},
		"a write, and another form": {
			"/v1/txn", 200, `["welcome"]`,
			dcs.ErrUnknown, "unexpected response (is this a Consul server?)",
		},
		"a write that is sent elsewhere": {"/v1/txn", 307, "", dcs.ErrUnknown, "status 307"},
		"a session that has ended":       {renewed, 404, "Session id 'me' not found", dcs.ErrSessionLost, ""},
		"a page that is not there": {
			renewed, 404, "not found",
			dcs.ErrUnavailable, "unexpected response (is this a Consul server?): status 404: not found",
		},
		"another session": {
			renewed, 200, `[{"ID":"you"}]`,
			dcs.ErrUnknown, "unexpected response (is this a Consul server?)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case strings.HasPrefix(r.URL.Path, c.path):
					asked.Add(1)
					w.Header().Set("Location", "/elsewhere")
					w.WriteHeader(c.status)
					fmt.Fprint(w, c.text)
				case r.URL.Path == "/v1/session/create":
					fmt.Fprint(w, `{"ID":"me"}`)
				case r.URL.Path == "/v1/connect/ca/roots":
					fmt.Fprint(w, `{"TrustDomain":"here"}`)
				case r.URL.Path == "/v1/session/info/me":
					w.Header().Set("X-Consul-Index", "9")
					w.Header().Set("X-Consul-LastContact", "0")
					fmt.Fprint(w, `[]`)
				default:
					t.Errorf("asked for %s", r.URL)
				}
			}))
			t.Cleanup(srv.Close)
			b := open(t, consul.Config{URL: srv.URL})
			x := session(t, b, time.Minute)
			var err error
			if c.path == renewed {
				_, err = x.KeepAlive(within(t, limit))
			} else {
				_, err = b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: "/c/k", Value: []byte("v")}}})
			}
			requests := int32(1)
			if errors.Is(c.class, dcs.ErrSessionLost) {
				requests++ // only the second "not found" counts
			}
			if !errors.Is(err, c.class) || !strings.Contains(fmt.Sprint(err), c.wantText) || asked.Load() != requests {
				t.Errorf("%d requests, got %v; want %v with %q", asked.Load(), err, c.class, c.wantText)
			}
		})
	}
}
