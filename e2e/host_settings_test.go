//go:build linux

package e2e

import (
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// These variables are meant for another program. No server listens at that address.
func TestLibpqVariablesRedirectNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 2, Env: []string{
		"PGHOSTADDR=127.255.255.254", "PGTARGETSESSIONATTRS=read-write", "PGOPTIONS=-c unknown=1",
	}})
	c.checkReplication(c.awaitHealthy(), "replicated")
}

func TestStaleAddressIsFoundAndUpdated(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	g := growing{&lostMajority{cluster: startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore})}}
	leader, standby := g.roles()
	address := servertest.FreeAddress(t)
	g.rewriteConfig(standby, testcluster.BaseConfig, "embedetcd.peer_listen", address)
	g.awaitCtl(standby, "restart the agent first", "etcd", "update-address")
	g.mustDo(standby.Stop)
	g.must(standby.Start())
	g.awaitCtl(leader, "tanistctl etcd update-address on "+standby.Name, "list")
	g.awaitCtl(leader, "update-address on "+standby.Name, "etcd", "update-address")
	g.awaitCtl(standby, "Success", "etcd", "update-address")
	g.awaitCtl(leader, address+` +(follower|leader) .* healthy`, "etcd", "members")
	g.awaitDoctor("store-address-stale", false)
}
