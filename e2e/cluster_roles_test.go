//go:build linux

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// startTwoSites starts a cluster and its standby cluster, with one member each.
func startTwoSites(t *testing.T) (first, second *cluster) {
	t.Helper()
	first = startCluster(t, testcluster.Options{Nodes: 1})
	source := first.awaitHealthy()
	second = newStandbyCluster(t, 1, map[string]any{"host": source.Host, "port": source.PGPort}, "")
	second.must(second.StartAll())
	second.writeAndAwait(source, "before", second.awaitStandbyLeader(nil))
	return first, second
}

// TestRestoredStoreKeepsPromotion puts back the keys from before promote-cluster: once under the
// running agent, and once while that is down.
//
//evidence:dcs-replaced may-skip
func TestRestoredStoreKeepsPromotion(t *testing.T) {
	tier.NeedAll(t)
	_, c := startTwoSites(t)
	n := c.Nodes[0]
	config, err := c.Store.Get(t.Context(), c.Key("config"))
	c.must(err)
	awaitKey := func(key string, fits func(value string) bool) {
		eventually(t, "the leader writes /"+key, func() (bool, string) {
			kv, err := c.Store.Get(t.Context(), c.Key(key))
			return err == nil && kv != nil && fits(kv.Value), fmt.Sprint(kv, err)
		})
	}
	restore := func() {
		c.must(c.Store.Delete(t.Context(), c.Key("history")))
		c.must(c.Store.Delete(t.Context(), c.Key("events")))
		c.must(c.Store.Put(t.Context(), c.Key("config"), config.Value))
	}
	c.ctl("promote-cluster", "--force")
	c.writeAndAwait(c.awaitHealthy(), "later")
	awaitKey("history", func(string) bool { return true })
	c.patchConfig(n, map[string]any{"ttl": 30}) // the agent has read the history when it responds
	postmaster, _ := n.Postmaster()

	c.must(n.FreezeAgent()) // a restore is one step
	restore()
	c.must(n.ThawAgent())
	awaitKey("config", func(value string) bool { return !strings.Contains(value, "standby_cluster") })
	if now, _ := n.Postmaster(); now != postmaster {
		t.Error("the primary was stopped")
	}

	c.mustDo(n.Stop)
	restore()
	c.must(n.Start())
	c.awaitLogLine(n, "rule=follow.unrecorded")
	c.ctl("promote-cluster", "--force")
	c.awaitHealthCheck(n, "/primary", http.StatusOK)
	c.awaitQuery(n, "before later", tableNamesQuery)
}

// TestDemotionWaitsForOtherCluster exchanges the roles while the second cluster is behind.
//
//evidence:c15 may-skip
func TestDemotionWaitsForOtherCluster(t *testing.T) {
	tier.NeedAll(t)
	first, second := startTwoSites(t)
	old, next := first.Nodes[0], second.Nodes[0]
	if frozen, err := next.FreezeBackends("walreceiver"); frozen != 1 || err != nil {
		t.Fatal(frozen, err)
	}
	first.query(old, "create table later as select generate_series(1, 500000)")
	demote, err := first.StartProgram("demote", first.Programs.Tanistctl(), "-c", old.ConfigFile,
		"demote-cluster", "--force", "--host", next.Host, "--port", fmt.Sprint(next.PGPort))
	first.must(err)
	awaitOutput := func(text string) {
		eventually(t, "demote-cluster says: "+text, func() (bool, string) {
			return strings.Contains(demote.Log(), text), demote.Log()
		})
	}
	awaitOutput("waiting until it has reached")
	next.ThawBackends("walreceiver")
	awaitOutput("successfully demoted")
	second.ctl("promote-cluster", "--force")
	second.awaitQuery(next, "500000", "select count(*)::text from later")
}

// TestOwnServersAreNoSource asks each member about a source that is its own leader, as a name that
// is moved only later would be.
func TestOwnServersAreNoSource(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Nodes: 2})
	leader := c.awaitHealthy()
	c.ctl("demote-cluster", "--force", "--no-wait", "--host", leader.Host, "--port", fmt.Sprint(leader.PGPort))
	for _, n := range c.Nodes {
		eventually(t, n.Name+" knows the server as one of its cluster", func() (bool, string) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
				"http://"+n.RESTAddress()+"/doctor?only=source", nil)
			c.must(err)
			response, err := http.DefaultClient.Do(r)
			c.must(err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			c.must(err)
			return strings.Contains(string(body), "this same cluster"), string(body)
		})
	}
}
