package wire

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestRootNamespace: each store keeps a cluster at its root, lists it, and shows the keys that
// release 0.1.0 has left below /service/.
func TestRootNamespace(t *testing.T) {
	servertest.SkipIfShort(t)
	for name, start := range map[string]func(t *testing.T) config.Config{
		"etcd": func(t *testing.T) config.Config {
			server := servertest.StartEtcd(t, servertest.EtcdOptions{})[0]
			return config.Config{
				Etcd3: &config.Etcd3{Hosts: []config.HostPort{mustHostPort(t, server.Endpoint)}, Protocol: "http"},
			}
		},
		"consul": func(t *testing.T) config.Config {
			server := servertest.StartConsul(t, servertest.ConsulOptions{})[0]
			return config.Config{Consul: &config.Consul{Host: mustHostPort(t, server.URL), Scheme: "http"}}
		},
		"zookeeper": func(t *testing.T) config.Config {
			longSessions := servertest.ZooKeeperOptions{Config: []string{"maxSessionTimeout=60000"}}
			server := servertest.StartZooKeeper(t, longSessions)[0]
			return config.Config{ZooKeeper: &config.ZooKeeper{Hosts: []config.HostPort{mustHostPort(t, server.Addr)}}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cfg := start(t)
			t.Run("nested scopes", func(t *testing.T) { testNestedScopes(ctx, t, cfg) })
			t.Run("one backend for all", func(t *testing.T) { testOneBackendForAll(ctx, t, cfg) })
			t.Run("watch of a fleet", func(t *testing.T) { testWatchOfAFleet(ctx, t, cfg) })
			cfg.Scope = "demo"
			client := func(namespace string) *dcs.Client {
				of := cfg
				of.Namespace = namespace
				store, err := Backend(&of, nil)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = store.Close() })
				return dcs.NewClient(store, dcs.Options{Namespace: namespace, Scope: cfg.Scope})
			}
			root := client("/")
			if _, err := root.Load(ctx); err != nil {
				t.Fatal(err)
			}
			if err := root.PutConfig(ctx, 0, []byte(`{}`)); err != nil {
				t.Fatal(err)
			}
			if names, err := root.Clusters(ctx); err != nil || !slices.Equal(names, []string{"demo"}) {
				t.Errorf("clusters: %v, %v", names, err)
			}
			if err := client("service").PutConfig(ctx, 0, []byte(`{}`)); err != nil {
				t.Fatal(err)
			}
			former := (*dcs.FormerError)(nil)
			if _, err := client("/").Load(ctx); !errors.As(err, &former) {
				t.Errorf("with keys below /service/demo/: %v", err)
			}
		})
	}
}

func mustHostPort(t *testing.T, endpoint string) config.HostPort {
	t.Helper()
	_, address, ok := strings.Cut(endpoint, "://")
	if !ok {
		address = endpoint
	}
	hp, err := config.ParseHostPort(address, 0)
	if err != nil {
		t.Fatal(err)
	}
	return hp
}
