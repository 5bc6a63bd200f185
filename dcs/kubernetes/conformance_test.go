package kubernetes_test

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// TestConformance runs the contract suite with Crunchy's rights. Each of its tests gets a cluster.
//
//evidence:kubernetes
func TestConformance(t *testing.T) {
	server := kubetest.Shared(t)
	for kind, large := range map[kubetest.Resource]int{kubetest.ConfigMaps: 512 << 10, kubetest.Endpoints: 128 << 10} {
		t.Run(string(kind), func(t *testing.T) {
			ns := server.Namespace(t, kind)
			open := func(t testing.TB, address string) dcs.Backend {
				client := kubetest.NewClient(address, server.Plane.Transport(), ns.MemberToken)
				t.Cleanup(client.HTTP.CloseIdleConnections)
				b, err := kubernetes.New(kubernetes.Config{
					Client: client.HTTP, URL: client.URL, Namespace: ns.Name, Name: "a",
					Scope:        fmt.Sprintf("%.8x", sha256.Sum256([]byte(t.Name()))),
					UseEndpoints: kind == kubetest.Endpoints,
				})
				if err != nil {
					t.Fatal(err)
				}
				cluster, err := b.AnyKeys()
				if err != nil {
					t.Fatal(err)
				}
				return cluster
			}
			dcstest.Run(t, dcstest.Harness{
				New: func(t testing.TB) dcs.Backend { return open(t, server.Address) },
				Linked: func(t testing.TB) (dcs.Backend, dcstest.Link) {
					addrs, link := dcstest.Proxy(t, server.Address)
					return open(t, addrs[0]), link
				},
				Complete:    true,
				MinTTL:      2 * time.Second,
				LargeValue:  large,
				NoLeakCheck: true, // the connections are the client's; see TestCloseEndsAllGoroutines
			})
		})
	}
}
