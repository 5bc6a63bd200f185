package etcd3_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestConformance holds the backend to the contract, on one real etcd of the distribution and on
// three, and on one of version 3.6, each behind proxies; and on a client with the library's
// defaults that was handed over.
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for sessions to end")
	}
	for name, c := range map[string]struct {
		servers servertest.EtcdOptions
		open    func(testing.TB, ...string) dcs.Backend
	}{
		"one": {servertest.EtcdOptions{}, fresh}, "three": {servertest.EtcdOptions{Members: 3}, fresh}, "3.6": {servertest.EtcdOptions{Tool: "etcd36"}, fresh},
		"one-client": {servertest.EtcdOptions{}, handedOver}, "three-client": {servertest.EtcdOptions{Members: 3}, handedOver},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			endpoints := servertest.EtcdEndpoints(servertest.StartEtcd(t, c.servers))
			dcstest.Run(t, dcstest.Harness{
				New: func(t testing.TB) dcs.Backend { return c.open(t, endpoints...) },
				Linked: func(t testing.TB) (dcs.Backend, dcstest.Link) { // with proxies of its own before the servers
					addrs, link := dcstest.Proxy(t, endpoints...)
					return c.open(t, addrs...), link
				},
				Complete:    true,
				MinTTL:      2 * time.Second,
				NoLeakCheck: true, // runs side by side; TestMain checks when all have ended
			})
		})
	}
}

// fresh is a handle that the suite closes.
func fresh(t testing.TB, endpoints ...string) dcs.Backend {
	t.Helper()
	b, err := etcd3.New(etcd3.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	return b
}
