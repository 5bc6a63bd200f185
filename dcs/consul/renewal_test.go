package consul

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
)

// TestRenewalAfterAGap (safety 2.1, 2.3): a renewal more than a TTL after the last trusted one may
// have been accepted by a deposed leader, and so may the next. Each confirmation renews twice until
// a transaction has succeeded between two renewals.
//
//evidence:renewal
func TestRenewalAfterAGap(t *testing.T) {
	var mu sync.Mutex
	var asked []string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		what, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")
		asked = append(asked, what)
		w.Header().Set("X-Consul-Index", "9")
		w.Header().Set("X-Consul-KnownLeader", "true")
		w.Header().Set("Content-Type", "application/json")
		switch what {
		case "session":
			fmt.Fprint(w, `[{"ID":"me"}]`)
		case "kv":
			fmt.Fprint(w,
				`[{"Key":"leader","Value":"YQ==","CreateIndex":5,"ModifyIndex":5,"LockIndex":1,"Session":"me"}]`)
		}
	}))
	defer srv.Close()
	b, err := New(Config{URL: srv.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	begin := time.Now()
	x := &session{
		backend: b, id: "me", ttl: time.Hour,
		grantedAt: b.tracker.position(), trustedRenewal: begin.Add(-2 * time.Hour),
	}
	if _, err := x.KeepAlive(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !x.trustedRenewal.Before(begin) {
		t.Error("a renewal after a gap counts by itself")
	}
	compare := dcs.Txn{If: []dcs.Cond{{Key: "/leader", Created: 5, Session: "me"}}}
	for range 2 {
		if _, err := x.Confirm(t.Context(), compare); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff([]string{"session", "session", "kv", "session", "session", "kv"}, asked); diff != "" {
		t.Errorf("a keepalive, a confirmation after a gap, and one after that: want -, got +:\n%s", diff)
	}
	if x.trustedRenewal.Before(begin) {
		t.Error("a pair of renewals does not count")
	}
}

// A restarted Consul answers renewals before it has replayed its log.
//
//evidence:dcs-restart
func TestRenewalThatFindsNoSession(t *testing.T) {
	const mine = `[{"ID":"me"}]`
	for name, c := range map[string]struct {
		read    string
		isAlive bool
		want    error
	}{
		"loaded late":          {mine, true, dcs.ErrUnavailable},
		"hidden by an old ACL": {`[]`, true, nil},
		"gone":                 {`[]`, false, dcs.ErrSessionLost},
	} {
		var isLoaded atomic.Bool
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sessions := mine
			if r.URL.Query().Has("consistent") {
				sessions = c.read
				isLoaded.Store(c.isAlive)
			} else if !isLoaded.Load() {
				http.Error(w, "Session id 'me' not found", http.StatusNotFound)
				return
			}
			w.Header().Set("X-Consul-Index", "9")
			w.Header().Set("X-Consul-LastContact", "0")
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, sessions)
		}))
		t.Cleanup(srv.Close)
		b, err := New(Config{URL: srv.URL})
		if err != nil {
			t.Fatal(err)
		}
		x := &session{backend: b, id: "me", ttl: time.Hour}
		if _, err := x.KeepAlive(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
}
