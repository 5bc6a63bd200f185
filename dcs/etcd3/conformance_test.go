package etcd3_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestConformance runs the contract suite through proxies against one and three servers of the
// distribution's etcd, and one of version 3.6. It also runs it on a supplied client with the
// library's defaults, for which only TIER=all starts three members.
//
//evidence:contract one
//evidence:contract three
//evidence:contract 3.6
//evidence:session-end one/waiting/session/lives-exactly-while-kept-alive
//evidence:session-end three/waiting/fault/expiry-behind-a-cut
//evidence:session-end three/waiting/race/linearizable-with-leases
//evidence:partition three/waiting/fault/silent
//evidence:dcs-slow three/waiting/fault/slow
//evidence:dcs-slow one/waiting/fault/repeated-is-no-conflict
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for sessions to end")
	}
	for name, c := range map[string]struct {
		servers servertest.EtcdOptions
		open    func(testing.TB, ...string) dcs.Backend
	}{
		"one":          {servertest.EtcdOptions{}, newBackend},
		"three":        {servertest.EtcdOptions{Members: 3}, newBackend},
		"3.5":          {servertest.EtcdOptions{Tool: "etcd35"}, newBackend},
		"3.6":          {servertest.EtcdOptions{Tool: "etcd36"}, newBackend},
		"one-client":   {servertest.EtcdOptions{}, newWithSuppliedClient},
		"three-client": {servertest.EtcdOptions{Members: 3}, newWithSuppliedClient},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "three-client" {
				tier.NeedAll(t)
			}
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

// newBackend returns a backend that the caller closes.
func newBackend(t testing.TB, endpoints ...string) dcs.Backend {
	t.Helper()
	b, err := etcd3.New(etcd3.Config{Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	return b
}
