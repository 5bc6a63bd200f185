package operate_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// The embedded etcd takes no new member while the lost one is in it, and /sync keeps the lost one
// until a new member streams.
func TestLastStandbyOfStrictModeCanBeRemoved(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	nodes, err := nodetest.StartCluster(ctx, nodetest.Options{
		Members: []string{"a", "b"}, REST: true,
		Config: `{"synchronous_mode":true,"synchronous_mode_strict":true,"loop_wait":1,"retry_timeout":3}`,
	})
	must(t, err)
	t.Cleanup(func() { must(t, nodes.Close()) })
	awaitSynchronous := func(name string) {
		t.Helper()
		_, err := nodes.Node("a").Wait(ctx, func(st *ha.Status) bool {
			return st.Cluster.Sync != nil && st.Cluster.Sync.Standby == name
		})
		must(t, err)
	}
	awaitSynchronous("b")
	must(t, nodes.Stop("b"))

	var hasLeftEtcd, hasWarned bool
	c := operate.New(nodes.Backend(), operate.Options{}).Cluster("main")
	must(t, c.RemoveMember(ctx, operate.RemoveMemberOptions{
		Member:   "b",
		FromEtcd: func(context.Context, string, string) (bool, error) { hasLeftEtcd = true; return true, nil },
		Progress: func(p operate.Progress) {
			hasWarned = hasWarned || p.Kind == operate.Warning && strings.Contains(p.Message, "b stays in /sync")
		},
	}))
	if !hasLeftEtcd || !hasWarned {
		t.Errorf("removed from etcd: %t, warned: %t", hasLeftEtcd, hasWarned)
	}
	if nodes.Host("a").Write(1) == nil {
		t.Error("a commit was acknowledged without a standby")
	}

	must(t, nodes.Start("c"))
	awaitSynchronous("c")
	if rows := nodes.Host("c").Rows(); !slices.Equal(rows, []int{1}) {
		t.Errorf("the new synchronous standby has the rows %v", rows)
	}
}
