package consul_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestConformance runs the contract suite through proxies against one and three real servers. To
// save time they allow shorter sessions than Consul's default. That changes neither how a ttl is
// halved nor how late a session ends.
//
//evidence:contract one
//evidence:contract three
//evidence:renewal three
//evidence:session-end three/waiting/race/linearizable-with-leases
//evidence:partition three/waiting/fault/silent
//evidence:dcs-slow three/waiting/fault/slow
//evidence:dcs-slow three/waiting/fault/repeated-is-no-conflict
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for sessions to end")
	}
	for name, members := range map[string]int{"one": 1, "three": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := servertest.StartConsul(t, servertest.ConsulOptions{Servers: members, Config: map[string]any{
				"session_ttl_min": "500ms",
				"limits":          map[string]any{"http_max_conns_per_client": 2000, "txn_max_req_len": 1 << 20},
				// With 1, the leader of three servers steps down after a stall of half a second.
				"performance": map[string]any{"raft_multiplier": members},
			}})
			// A backend has one address. With several servers, another one is the leader.
			address := servers[len(servers)-1].Address
			dcstest.Run(t, dcstest.Harness{
				New: func(t testing.TB) dcs.Backend { return newBackend(t, address) },
				Linked: func(t testing.TB) (dcs.Backend, dcstest.Link) {
					addrs, link := dcstest.Proxy(t, address)
					return newBackend(t, addrs[0]), link
				},
				Complete:    true,
				MinTTL:      2 * time.Second,
				NoLeakCheck: true, // two runs side by side; TestMain checks when all have ended
			})
		})
	}
}

// newBackend returns a backend that the caller closes.
func newBackend(t testing.TB, address string) dcs.Backend {
	t.Helper()
	b, err := consul.New(consul.Config{URL: "http://" + address})
	if err != nil {
		t.Fatal(err)
	}
	return b
}
