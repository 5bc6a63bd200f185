//go:build linux

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/browser"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// markupName is a member's name that would be an element if it were taken for HTML.
const markupName = `<img>&amp;"<marquee>`

// TestStatusPage keeps one page open, below a path prefix, while the cluster changes.
//
//evidence:wrong-setting may-skip
func TestStatusPage(t *testing.T) {
	browser.Require(t)
	dynamic := shortTimeouts()
	dynamic["synchronous_mode"], dynamic["ttl"], dynamic["retry_timeout"] = true, 12, 5
	c := startCluster(t, testcluster.Options{Dynamic: dynamic})
	first := c.awaitHealthy()
	second := c.standby(first)
	tab := browser.Start(t)
	tab.Open(behindPrefix(t, first) + "/ui")
	tab.Await("#verdict .verdict h2", "The database accepts writes. Ready for a failover")
	tab.Eval("window.sameDocument = true")
	awaitLeaderCard(tab, first)
	tab.Await(".card.synchronous", "Sync standby")
	tab.Await("#legend li:has(.synchronous)", "synchronous")

	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, first, second) })
	awaitLeaderCard(tab, second)
	tab.Await(".change:first-child .cause", "switchover from "+first.Name)
	c.awaitHealthy()
	tab.Await("#verdict", "Every commit that waited")

	c.mustDo(second.KillHost)
	tab.Await("#verdict .verdict.critical h2", "not accepting writes")
	screenshots(tab, "real-lost-host")
	third := c.awaitNewLeader(second)
	awaitLeaderCard(tab, third)
	tab.Await(".card.gone", second.Name)
	tab.Await(".change:first-child .cause", second.Name+" let its leader key expire")
	tab.Await(".change:first-child .phases", "detection")
	tab.Await(".change:first-child .outage", "without a primary")
	screenshots(tab, "real-after-failover")

	c.must(second.Start())
	c.awaitHealthy()
	tab.Await("#verdict", "Every commit that waited")
	tab.Await(fmt.Sprintf(".card[data-name=%q]", second.Name), "no lag")
	screenshots(tab, "real-healthy")

	checkMarkupStaysText(c, tab)

	c.must(c.Store.Freeze())
	tab.Await("#old", "cannot read the DCS")
	screenshots(tab, "real-lost-store")
	c.must(c.Store.Thaw())
	tab.Await("#source", "Live")

	c.mustDo(first.KillHost)
	tab.Await("#old", "This data is old")
	screenshots(tab, "real-lost-agent")
	if tab.Eval("window.sameDocument") != "true" {
		t.Error("the page was loaded again")
	}
}

// TestStatusPageEmbeddedEtcd: with one of three hosts lost, a standby is left but no failover.
func TestStatusPageEmbeddedEtcd(t *testing.T) {
	browser.Require(t)
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore})
	leader := c.awaitHealthy()
	tab := browser.Start(t)
	tab.Open("http://" + leader.RESTAddress() + "/ui/")
	tab.Await("#verdict h2", "Ready for a failover")

	lost := c.standby(leader)
	c.mustDo(lost.KillHost)
	tab.Await("#verdict", "these are down: "+lost.Name)
	tab.Await("#verdict h2", "A failover would fail")
	screenshots(tab, "real-store-at-risk")

	c.must(lost.Start())
	tab.Await("#verdict h2", "Ready for a failover")
}

func checkMarkupStaysText(c *cluster, tab *browser.Tab) {
	n, err := c.AddNode(markupName)
	c.must(err)
	c.must(n.Start())
	tab.Await(".member h3", markupName)
	tab.Await(".card:has(.ok) .name", markupName)
	if count := tab.Eval(`document.querySelectorAll("img, marquee").length`); count != "0" {
		c.t.Errorf("the name of a member has become %s elements", count)
	}
}

// behindPrefix returns the address of a proxy that serves the node's API below a path.
func behindPrefix(t *testing.T, n *testcluster.Node) string {
	const prefix = "/databases/demo"
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.RESTAddress()})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.StripPrefix(prefix, proxy))
	t.Cleanup(server.Close)
	return server.URL + prefix
}

func awaitLeaderCard(tab *browser.Tab, n *testcluster.Node) { tab.Await(".card.leads .name", n.Name) }

func screenshots(tab *browser.Tab, name string) {
	tab.Display(390, "dark")
	tab.Screenshot(name + "-narrow")
	tab.Display(1200, "light")
	tab.Screenshot(name)
}
