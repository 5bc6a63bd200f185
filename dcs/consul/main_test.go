package consul_test

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	shared.stop()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// shared is a server that grants sessions of half a second, started for the first test that asks
// for it: a start takes seconds.
var shared sharedServer

type sharedServer struct {
	once sync.Once
	dir  string
	srv  *servertest.Consul
	err  error
}

func (s *sharedServer) start() {
	if s.dir, s.err = os.MkdirTemp("", "consul-"); s.err != nil {
		return
	}
	var servers []*servertest.Consul
	options := servertest.ConsulOptions{Config: map[string]any{"session_ttl_min": "500ms"}}
	if servers, s.err = servertest.RunConsul(s.dir, options); s.err == nil {
		s.srv = servers[0]
	}
}

func (s *sharedServer) stop() {
	if s.srv != nil {
		s.srv.Stop()
	}
	_ = os.RemoveAll(s.dir)
}

// limit ends a test that hangs; no test measures with it.
const limit = time.Minute

// short is the deadline of requests that are meant to run into it.
const short = 2 * time.Second

// Steps that the tests of all stores take.
var (
	within              = storetest.Within
	put                 = storetest.Put
	read                = storetest.Read
	get                 = storetest.Get
	session             = storetest.Session
	withPreparedSession = storetest.PrepareSession
	wantReadError       = storetest.WantUnreadable
	awaitGone           = storetest.AwaitGone
	authority           = storetest.Authority
	issue               = storetest.Issue
)

// sharedConsul returns the shared server, emptied.
func sharedConsul(t testing.TB) *servertest.Consul {
	t.Helper()
	servertest.SkipIfShort(t)
	shared.once.Do(shared.start)
	servertest.EndIfMissing(t, shared.err)
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	if err := shared.srv.Clear(within(t, limit)); err != nil {
		t.Fatal(err)
	}
	return shared.srv
}

func open(t testing.TB, cfg consul.Config) *consul.Backend {
	t.Helper()
	b, err := consul.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return b
}

func proxy(t testing.TB, s *servertest.Consul) *faultproxy.Proxy {
	t.Helper()
	return servertest.Proxy(t, s.Address)
}

func wantError(t testing.TB, err, want error, hint string) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
	var e *dcs.StoreError
	if !errors.As(err, &e) || e.Hint != hint {
		t.Fatalf("got %v; want the hint %q", err, hint)
	}
}
