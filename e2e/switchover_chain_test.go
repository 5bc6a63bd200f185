//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// Each switchover is requested as soon as the one before it has been answered. So its candidate is
// still stopped, or on the former timeline, and the keys are from before that change.
//
//evidence:c7 may-skip
func TestSwitchoversWithoutPause(t *testing.T) {
	tier.NeedAll(t)
	for _, mode := range []string{"off", "on", "quorum"} {
		t.Run("synchronous_mode "+mode, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, testcluster.Options{Dynamic: map[string]any{
				"ttl": 30, "loop_wait": 10, "retry_timeout": 10, "synchronous_mode": mode,
			}})
			leader := c.awaitHealthy()
			c.query(leader, "create table chain (n int)")
			former := c.standby(leader)
			const rounds = 12
			for i := range rounds {
				c.query(leader, "insert into chain values (1)")
				third := c.Nodes[0]
				for _, n := range c.Nodes {
					if n != leader && n != former {
						third = n
					}
				}
				// To the former leader, to the third member, and to any; asked of each member.
				candidate := []string{former.Name, third.Name, ""}[i%3]
				body := map[string]string{"leader": leader.Name, "candidate": candidate}
				ctx, cancel := c.ctx()
				code, reply, err := c.Nodes[i/3%3].RESTWithoutTimeout(ctx, http.MethodPost, "/switchover", body)
				next, leaderErr := c.Leader(ctx)
				cancel()
				isDone := next != nil && next != leader && (candidate == "" || next.Name == candidate)
				if code != http.StatusOK || !isDone {
					t.Fatalf("switchover %d, %v: %d %s, %v, %v", i, body, code, reply, err, leaderErr)
				}
				former, leader = leader, next
			}
			if got := c.query(c.awaitHealthy(), "select count(*) from chain"); got != fmt.Sprint(rounds) {
				t.Errorf("%s rows of %d are left", got, rounds)
			}
		})
	}
}
