package etcd3_test

import (
	"errors"
	"net/url"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// limit ends a test that hangs; no test measures with it.
const limit = 30 * time.Second

// short is the deadline of requests that are meant to run into it.
const short = 1500 * time.Millisecond

// Steps that the tests of all stores take.
var (
	within              = storetest.Within
	get                 = storetest.Get
	session             = storetest.Session
	withPreparedSession = storetest.PrepareSession
	wantReadError       = storetest.WantUnreadable
	wantError           = storetest.WantError
	awaitWatchEnd       = storetest.AwaitEnd
	awaitGone           = storetest.AwaitGone
	authority           = storetest.Authority
	issue               = storetest.Issue
)

func open(t testing.TB, cfg etcd3.Config) *etcd3.Backend {
	t.Helper()
	b, err := etcd3.New(cfg)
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

// openViaProxies puts a proxy in front of each server and returns a backend that knows only the
// proxies. It uses the first. The others refuse connections until the test opens them, because on a
// busy machine one of them might respond earlier.
func openViaProxies(t testing.TB, servers []*servertest.Etcd) (*etcd3.Backend, []*faultproxy.Proxy) {
	t.Helper()
	var proxies []*faultproxy.Proxy
	cfg := etcd3.Config{InOrder: true}
	for i, s := range servers {
		p := proxy(t, s)
		if i > 0 {
			p.Set(faultproxy.Cut)
		}
		proxies = append(proxies, p)
		cfg.Endpoints = append(cfg.Endpoints, "http://"+p.Addr())
	}
	return open(t, cfg), proxies
}

func proxy(t testing.TB, s *servertest.Etcd) *faultproxy.Proxy {
	t.Helper()
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		t.Fatal(err)
	}
	return servertest.Proxy(t, u.Host)
}

// failOver makes the first server fail in a way, and lets the others pass.
func failOver(proxies []*faultproxy.Proxy, fault faultproxy.Mode) {
	for _, p := range proxies[1:] {
		p.Set(faultproxy.Pass)
	}
	proxies[0].Set(fault)
}

// put writes one key. The members of etcd may elect a leader at any moment on a busy machine: then
// the fate of a write is unknown, and the key is removed and written again.
func put(t testing.TB, b dcs.Backend, key, value string, x dcs.Session) dcs.Version {
	t.Helper()
	for {
		a, err := b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte(value), Session: x}}})
		if err == nil {
			return a.Version
		}
		if errors.Is(err, dcs.ErrUnknown) {
			_, err = b.Apply(within(t, limit), dcs.Txn{Do: []dcs.Write{{Key: key, Delete: true}}})
		}
		if err != nil && !errors.Is(err, dcs.ErrUnknown) {
			t.Fatalf("put %s: %v", key, err)
		}
	}
}
