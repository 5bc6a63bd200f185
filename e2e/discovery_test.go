//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/recipetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestMonitoringDiscovery runs HAProxy with the file that tanistctl prints, and Prometheus with
// only the address of that proxy.
func TestMonitoringDiscovery(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2, Dynamic: shortTimeouts()})
	leader := c.awaitHealthy()
	h, err := c.StartHAProxy(t.Context(), recipetest.Unprivileged(c.ctl("haproxy")), nil)
	c.mustHave(err)
	c.awaitRouteTo(h, "primary", leader)
	c.awaitRouteNotTo(h, "replicas", leader)
	proxy := "http://" + net.JoinHostPort(c.Address, strconv.Itoa(h.Ports["targets"]))
	c.checkProxyDenies(proxy + "/config")
	p := startPrometheusWith(c, fmt.Sprintf("http_sd_configs: [{url: %q, refresh_interval: 1s}]", proxy+"/targets"))
	p.await(`count(patroni_primary{scope="demo"}) == 2`)

	added, err := c.AddNode("n3")
	c.must(err)
	c.must(added.Start())
	c.awaitHealthy()
	p.await(`count(up == 1) == 3`)

	// No agent that has seen the lost member keeps running, so only the DCS remembers it.
	c.mustDo(leader.KillHost)
	c.awaitNewLeader(leader)
	for _, n := range leader.Others() {
		c.mustDo(n.KillAgent)
		c.must(n.Start())
		c.mustDo(n.WaitResponse)
	}
	lost := `up{instance="` + leader.RESTAddress() + `"}`
	for _, n := range leader.Others() {
		c.awaitTarget(n, leader)
	}
	p.await(lost + ` == 0 and on () count(up == 1) == 2`)
	if out := c.ctl("haproxy"); !strings.Contains(out, "server "+leader.Name+" "+leader.PGAddress()) {
		t.Errorf("HAProxy would not find the lost member when it returns:\n%s", out)
	}

	eventually(t, "the member is removed", func() (bool, string) {
		out, code, err := c.Ctl(t.Context(), "remove-member", "--force", c.Scope, leader.Name)
		return err == nil && code == 0, out
	})
	p.await(`absent(` + lost + `) and on () count(up == 1) == 2`)
	if out := c.ctl("haproxy"); strings.Contains(out, leader.PGAddress()) {
		t.Errorf("the removed member is still there:\n%s", out)
	}
}

func (c *cluster) awaitTarget(of, member *testcluster.Node) {
	eventually(c.t, "the targets of "+of.Name, func() (bool, string) {
		code, body, err := of.REST(c.t.Context(), http.MethodGet, "/targets", nil)
		return err == nil && code == http.StatusOK && strings.Contains(body, member.RESTAddress()), body
	})
}

func (c *cluster) checkProxyDenies(url string) {
	c.mustDo(func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		if response.StatusCode != http.StatusForbidden {
			c.t.Errorf("%s: %s", url, response.Status)
		}
		return response.Body.Close()
	})
}
