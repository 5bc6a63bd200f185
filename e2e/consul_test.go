//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestConsulCatalog checks register_service. Consul's catalog lists each member by its role, also
// after a switchover, and Consul's own health check passes. A member disappears when it shuts down
// cleanly, or when the setting is turned off by a reload or between two runs. tanistctl reaches the
// cluster by the store's address.
//
//evidence:catalog
func TestConsulCatalog(t *testing.T) {
	if testing.Short() {
		t.Skip("a cluster")
	}
	t.Parallel()
	c := startCluster(t, testcluster.Options{
		Kind: testcluster.ConsulStore, Nodes: 2, Scope: "my_shop", Config: withCatalogTag("blue"),
	})
	leader := c.awaitHealthy()
	standby := c.standby(leader)
	catalog := &consulCatalog{c, c.Store.Addresses()[0]}
	catalog.awaitTags(leader, "blue", "primary", "master")
	catalog.awaitTags(standby, "blue", "replica")
	catalog.awaitPassing(leader, standby)

	catalog.deregister(leader)
	out := c.ctl("-d", "consul://"+catalog.address, "list", "my_shop")
	if !strings.Contains(out, leader.Name) || !strings.Contains(out, standby.Name) {
		t.Errorf("tanistctl list:\n%s", out)
	}
	catalog.awaitTags(leader, "blue", "primary", "master")
	c.ctl("switchover", "--leader", leader.Name, "--candidate", standby.Name, "--force")
	c.awaitNewLeader(leader)
	c.awaitHealthy()
	catalog.awaitTags(standby, "blue", "primary", "master")
	catalog.awaitTags(leader, "blue", "replica")
	catalog.awaitPassing(leader, standby)

	catalog.configure(leader, testcluster.BaseConfig)
	c.must(leader.Reload())
	catalog.awaitTags(leader)
	catalog.configure(leader, withCatalogTag("green"))
	c.must(leader.Reload())
	catalog.awaitTags(leader, "green", "replica")
	c.mustDo(leader.KillAgent)
	catalog.configure(leader, testcluster.BaseConfig)
	c.must(leader.Start())
	c.mustDo(func(ctx context.Context) error {
		return leader.WaitLog(ctx, "removing this member from the Consul catalog: register_service is off")
	})
	catalog.awaitTags(leader)
	c.awaitHealthy()

	catalog.awaitTags(standby, "blue", "primary", "master")
	c.mustDo(standby.Stop)
	catalog.awaitTags(standby)
}

// withCatalogTag is BaseConfig with an entry in Consul's catalog, under this tag.
func withCatalogTag(tag string) configFunc {
	return func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		if err == nil {
			section := cfg["consul"].(map[string]any)
			section["register_service"] = true
			section["service_tags"] = []string{tag}
			section["service_check_interval"] = "1s"
		}
		return cfg, err
	}
}

// consulCatalog queries Consul like a client that uses it to discover the cluster.
type consulCatalog struct {
	*cluster
	address string
}

// configure writes another configuration for n.
func (c *consulCatalog) configure(n *testcluster.Node, config configFunc) {
	c.t.Helper()
	cfg, err := config(c.Cluster, n)
	c.must(err)
	c.must(n.WriteConfig(cfg))
}

type catalogEntry struct {
	ServiceID, ServiceAddress string
	ServicePort               int
	ServiceTags               []string
}

func (c *consulCatalog) getJSON(path string, out any) {
	c.t.Helper()
	ctx, cancel := c.ctx()
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.address+path, nil)
	c.must(err)
	resp, err := http.DefaultClient.Do(req)
	c.must(err)
	defer resp.Body.Close()
	c.must(json.NewDecoder(resp.Body).Decode(out))
}

// deregister makes Consul lose the service of n, and waits until the agent has noticed.
func (c *consulCatalog) deregister(n *testcluster.Node) {
	c.t.Helper()
	c.mustDo(func(ctx context.Context) error {
		url := "http://" + c.address + "/v1/agent/service/deregister/my_shop/" + n.Name
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, nil)
		c.must(err)
		resp, err := http.DefaultClient.Do(req)
		c.must(err)
		c.must(resp.Body.Close())
		return n.WaitLog(ctx, "Consul has lost this member's service")
	})
}

// awaitTags waits until the catalog lists n with these tags. Without tags, n must be absent.
func (c *consulCatalog) awaitTags(n *testcluster.Node, tags ...string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s is in the catalog as %v", n.Name, tags), func() (bool, string) {
		var entries []catalogEntry
		c.getJSON("/v1/catalog/service/my-shop?consistent", &entries)
		i := slices.IndexFunc(entries, func(e catalogEntry) bool { return e.ServiceID == "my_shop/"+n.Name })
		shown := fmt.Sprintf("%+v", entries)
		if i < 0 || len(tags) == 0 {
			return i < 0 && len(tags) == 0, shown
		}
		e := entries[i]
		address := fmt.Sprintf("%s:%d", e.ServiceAddress, e.ServicePort)
		return slices.Equal(e.ServiceTags, tags) && address == n.PGAddress(), shown
	})
}

// awaitPassing waits until Consul's health checks confirm the roles of the nodes.
func (c *consulCatalog) awaitPassing(nodes ...*testcluster.Node) {
	c.t.Helper()
	eventually(c.t, "Consul's checks pass", func() (bool, string) {
		var checks []struct{ ServiceID, Status string }
		c.getJSON("/v1/health/checks/my-shop?consistent", &checks)
		n := 0
		for _, check := range checks {
			if check.Status == "passing" {
				n++
			}
		}
		return n == len(nodes), fmt.Sprintf("%+v", checks)
	})
}
