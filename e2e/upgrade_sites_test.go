//go:build linux

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// Release 0.4.0 has no sites. Its leader ignores remote_only, and that is reported. Its standby is
// not taken for one in another site.
//
//evidence:c19 may-skip
func TestUpgradeToSites(t *testing.T) {
	tier.NeedAll(t)
	release, err := builtPrograms(t).Replace(releaseDir(t, "a7129f04"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	c := newCluster(t, testcluster.Options{Dynamic: map[string]any{
		"loop_wait": 2, "synchronous_mode": true, "synchronous_mode_strict": true,
		"synchronous_cross_site": "remote_only",
	}})
	old, near, far := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	for n, site := range map[*testcluster.Node]string{old: "seoul", near: "seoul", far: "tokyo"} {
		c.rewriteConfig(n, testcluster.BaseConfig, "site", site)
	}
	c.must(old.Install(release))
	c.must(old.Start())
	c.awaitAnyLeader()
	c.must(near.Start())
	c.awaitSyncNames(old, near.Name)
	c.awaitCtlOutput("remote_only is not in effect while it is the leader", "list")
	c.awaitCtlOutput("acknowledged commits MAY BE LOST", "doctor")

	c.must(far.Start())
	c.awaitHealthy()
	c.ctl("switchover", "--site", "tokyo", "--force")
	c.awaitSyncKey("the standby with a site", func(v string) bool {
		return strings.Contains(v, `"leader":"`+far.Name) && strings.Contains(v, `"sync_standby":"`+near.Name+`"`)
	})
	c.awaitHealthy()
	c.checkCtlFails("has no site", "switchover", "--candidate", old.Name, "--force")

	c.mustDo(near.Stop)
	c.awaitCtlOutput("commits are blocked", "list")
	if names := c.query(far, "show synchronous_standby_names"); !strings.Contains(names, synchronous.Nobody) {
		t.Errorf("with only %s left, commits wait for %q", old.Name, names)
	}

	c.must(old.Install(builtPrograms(t)))
	c.mustDo(old.Stop)
	c.must(old.Start())
	c.awaitSyncNames(far, old.Name)
	c.mustDo(func(ctx context.Context) error { return far.Exec(ctx, "create table upgraded ()") })
}
