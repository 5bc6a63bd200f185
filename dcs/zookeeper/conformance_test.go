package zookeeper_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestConformance runs the contract suite through proxies against one and three real servers.
//
//evidence:contract one
//evidence:contract three
//evidence:renewal three/waiting/session/confirm-prolongs
//evidence:session-end three/waiting/session/lives-exactly-while-kept-alive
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
			hosts := servertest.ZooKeeperAddrs(servertest.StartZooKeeper(t, servertest.ZooKeeperOptions{
				Members: members, Config: []string{"maxSessionTimeout=120000", "maxClientCnxns=0"},
			}))
			dcstest.Run(t, dcstest.Harness{
				New: func(t testing.TB) dcs.Backend { return newBackend(t, hosts...) },
				Linked: func(t testing.TB) (dcs.Backend, dcstest.Link) {
					addrs, link := dcstest.Proxy(t, hosts...)
					return newBackend(t, addrs...), link
				},
				Complete:    true,
				MinTTL:      time.Second,
				NoLeakCheck: true, // two runs side by side; TestMain checks when all have ended
			})
		})
	}
}

// onWrite calls f, once, when a client sends a transaction that writes, before it is forwarded.
func onWrite(p *faultproxy.Proxy, f func()) {
	const multi, setData = 14, 5 // it begins with the write of the guard
	p.Watch(func(request []byte) {
		isMulti := len(request) >= 16 && binary.BigEndian.Uint32(request[8:]) == multi
		if isMulti && binary.BigEndian.Uint32(request[12:]) == setData {
			p.Watch(nil)
			f()
		}
	})
}

// newBackend returns a backend that the caller closes. Its tick is configured, because the estimate
// would be seconds if a busy server reported it late.
func newBackend(t testing.TB, hosts ...string) dcs.Backend {
	t.Helper()
	b, err := zookeeper.New(zookeeper.Config{Hosts: hosts, Folder: "/tanist-test/", Tick: 200 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	return b
}
