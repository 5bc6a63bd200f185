//go:build linux

package e2e

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// A router that is configured with the first leader alone follows a switchover. When the next
// leader becomes a standby and nobody else takes writes, no client reaches it.
func TestRouteLearnsMembersAndAvoidsAStandby(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := &routedCluster{cluster: startCluster(t, testcluster.Options{Nodes: 2, Dynamic: patientDrain()})}
	first := c.awaitHealthy()
	c.bouncer = c.startPgBouncer("east")
	c.mustDo(func(ctx context.Context) error { _, err := c.bouncer.Follower.End(ctx, syscall.SIGTERM); return err })
	text, err := os.ReadFile(c.bouncer.FollowerFile)
	c.must(err)
	alone := "hold_timeout: 2\nmembers: [http://" + first.RESTAddress() + "]"
	c.must(os.WriteFile(c.bouncer.FollowerFile, regexp.MustCompile(`members: .*`).ReplaceAll(text, []byte(alone)), 0))
	c.must(c.bouncer.Follower.Start())
	c.play(fault.Switchover)
	c.awaitResumed()

	pool := c.poolOf(c.bouncer, "postgres")
	c.mustDo(pool.Ping)
	c.ctl("demote-cluster", "--restore-command", "exit 1", "--force", "--no-wait")
	eventually(t, "the router refuses clients", func() (bool, string) {
		log := c.bouncer.Follower.Log()
		return strings.Contains(log, "clients are refused"), log
	})
	refusing := map[string]string{"host": "/dev/null/no-primary", "paused": "0"}
	c.mustDo(func(ctx context.Context) error { return c.bouncer.AwaitDatabase(ctx, "postgres", refusing) })
	c.console("SET query_wait_timeout = 1")
	c.console("SET client_login_timeout = 1")
	c.mustDo(func(ctx context.Context) error {
		_, err := pool.Exec(ctx, "SELECT 1")
		if t.Log(err); err == nil {
			return errors.New("a client has reached the standby")
		}
		return ctx.Err()
	})

	c.ctl("promote-cluster", "--force")
	c.awaitResumed()
	c.mustDo(func(ctx context.Context) error { _, err := pool.Exec(ctx, routetest.CreateTable); return err })
}
