//go:build linux

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRemoveLostMember removes a member whose host is lost, while another is only stopped. An
// outage of the store then costs no leader.
//
//evidence:wrong-setting may-skip
func TestRemoveLostMember(t *testing.T) {
	tier.NeedAll(t)
	settings := reexecSettings()
	settings["failsafe_mode"], settings["synchronous_mode"] = true, "quorum"
	c := startCluster(t, testcluster.Options{Kind: testcluster.EtcdStore, Nodes: 4, Dynamic: settings})
	leader := c.awaitHealthy()
	standbys := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *testcluster.Node) bool { return n == leader })
	lost, stopped, staying := standbys[0], standbys[1], standbys[2]
	const slots = "select string_agg(slot_name, ' ') from pg_replication_slots"
	eventually(t, "a standby has a copy of the slot", func() (bool, string) {
		all := c.query(staying, slots)
		return strings.Contains(all, lost.Name), all
	})
	c.ctl("pause", "--member", lost.Name)
	c.mustDo(stopped.Stop)
	c.mustDo(lost.KillHost)
	eventually(t, "the member is missed", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, lost.Name+" is gone"), out
	})

	c.ctl("edit-config", "--force", "-s", "slots."+lost.Name+".type=physical") // as many users of Patroni have
	t.Log(c.ctl("remove-member", "--force", lost.Name))
	if out := c.ctl("list") + c.ctl("show-config"); strings.Contains(out, lost.Name) {
		t.Errorf("%s is still shown:\n%s", lost.Name, out)
	}

	c.must(c.Store.Freeze(0))
	c.mustDo(func(ctx context.Context) error { return leader.WaitLog(ctx, "rule=leader.failsafe") })
	c.query(leader, "create table written ()")
	if all := c.query(leader, slots) + " " + c.query(staying, slots); strings.Contains(all, lost.Name) {
		t.Errorf("the slot of %s is back: %s", lost.Name, all)
	}
	if all := c.query(leader, slots); !strings.Contains(all, stopped.Name) {
		t.Errorf("the slot of %s is dropped too: %s", stopped.Name, all)
	}
}

// TestRemovedMemberStaysOut starts a removed member again, as a reboot does. With an empty
// embedetcd.data_dir it joins.
func TestRemovedMemberStaysOut(t *testing.T) {
	tier.NeedAll(t)
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore, Nodes: 3})
	leader := c.awaitHealthy()
	removed := c.Nodes[slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return n != leader })]
	c.mustDo(removed.Stop)
	eventually(t, "the member is removed", func() (bool, string) {
		out, code, err := c.Ctl(t.Context(), "remove-member", "--force", removed.Name)
		c.must(err)
		return code == 0, out
	})

	c.must(removed.Start())
	c.mustDo(func(ctx context.Context) error {
		code, err := removed.Exit(ctx)
		if err == nil && code == 0 {
			t.Error("the agent has ended without an error")
		}
		return err
	})
	c.mustDo(func(ctx context.Context) error { return removed.WaitLog(ctx, "embedetcd.data_dir") })
	if out := c.ctl("list"); strings.Contains(out, removed.Name) {
		t.Errorf("%s is back:\n%s", removed.Name, out)
	}

	c.must(os.RemoveAll(filepath.Join(removed.Dir, "etcd")))
	c.must(removed.Start())
	c.awaitHealthy()
}
