package embedetcd_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/internal/storetest"
	"github.com/tanist-ha/tanist/internal/testing/faultproxy"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestMain checks for leaked goroutines. It ignores two kinds that are etcd's own: those left by a
// crash at the start (TestDamagedData), and HTTP connections between members, which end a few
// seconds after the members.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("go.etcd.io/etcd/server/v3/storage.OpenBackend"),
		goleak.IgnoreTopFunction("go.etcd.io/etcd/server/v3/storage/wal.(*filePipeline).run"),
		goleak.IgnoreTopFunction("go.etcd.io/etcd/server/v3/storage/backend.(*backend).run"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"),
		goleak.IgnoreAnyFunction("net/http.(*conn).serve"),
	)
}

// testTimeout ends a hung test. No test measures time with it.
const testTimeout = 3 * time.Minute

var within = storetest.Within

// start runs n members for t.
func start(t testing.TB, n int) []*embedetcd.Server {
	t.Helper()
	_, servers := bootstrapCluster(t, n)
	return servers
}

// bootstrapCluster runs n members for t, and also returns their configurations.
func bootstrapCluster(t testing.TB, n int) ([]embedetcd.Config, []*embedetcd.Server) {
	t.Helper()
	configs, err := embedetcd.Local(n, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return configs, startAll(t, configs)
}

// startAll runs members for t.
func startAll(t testing.TB, configs []embedetcd.Config) []*embedetcd.Server {
	t.Helper()
	servertest.SkipIfShort(t)
	servers, err := embedetcd.StartAll(within(t, testTimeout), configs)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range servers {
		stopAfter(t, s)
	}
	return servers
}

func stopAfter(t testing.TB, s *embedetcd.Server) {
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := s.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
}

// distantConfigs describes n members whose connections among each other are slow by delay in each
// direction, with the settings that doc.go recommends for that.
func distantConfigs(t testing.TB, n int, delay time.Duration) []embedetcd.Config {
	t.Helper()
	configs, err := embedetcd.Local(n, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, proxy := range behindProxies(t, configs) {
		proxy.SetDelay(delay)
		configs[i].Heartbeat, configs[i].Election = 200*time.Millisecond, 2*time.Second
	}
	return configs
}

// behindProxies makes the members reach each other through a proxy in front of each.
func behindProxies(t testing.TB, configs []embedetcd.Config) (proxies []*faultproxy.Proxy) {
	t.Helper()
	var all []embedetcd.Peer
	for i := range configs {
		scheme, address, _ := strings.Cut(configs[i].PeerURLs[0], "://")
		proxy, err := faultproxy.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = proxy.Close() })
		proxies = append(proxies, proxy)
		configs[i].AdvertisePeerURLs = []string{scheme + "://" + proxy.Addr()}
		all = append(all, embedetcd.Peer{Name: configs[i].Name, URL: configs[i].AdvertisePeerURLs[0]})
	}
	for i := range configs {
		configs[i].InitialCluster = all
	}
	return proxies
}
