package operate_test

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// The leader is lost after the checks, so the request goes through the store, and is still there
// when the leader key expires.
func TestSwitchoverThatBecomesAFailover(t *testing.T) {
	t.Parallel()
	const config = `{"ttl":12,"loop_wait":1,"retry_timeout":2,"tanist":{"minimum_ttl":5}}`
	nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{REST: true, Config: config})
	must(t, err)
	t.Cleanup(func() { must(t, nodes.Close()) })
	c := operate.New(nodes.Backend(), operate.Options{}).Cluster("main")
	err = c.Switchover(t.Context(), operate.HandoverOptions{Confirm: func() error { return nodes.PowerOff("a") }})
	if err == nil || !strings.Contains(err.Error(), "so commits may be lost: a let its leader key expire") {
		t.Errorf("the switchover has ended with: %v", err)
	}
}
