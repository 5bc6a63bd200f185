package nodetest_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/postgres"
)

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one with %q", err, want)
	}
}

func TestBootstrap(t *testing.T) {
	inCluster(t, `{}`, func(t *testing.T, c *cluster) {
		expectError(t, c.Host("a").Write(1), "does not accept writes")
		c.startAll("a", "b", "c")
		c.write("a", 1)
		expectError(t, c.Host("b").Write(2), "does not accept writes")
		expectError(t, c.Host("a").Write(0), "positive number")
		c.expectRows(1)
	})
}

func TestSwitchover(t *testing.T) {
	inCluster(t, `{}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b", "c")
		c.write("a", 1)
		requested := c.clock.Now()
		c.requestSwitchover("a", "c")
		c.waitForLeader("c")
		if took := c.clock.Now().Sub(requested); took > 2*time.Second {
			t.Errorf("the switchover took %s", took)
		}
		c.write("c", 2)
		c.expectRows(1, 2)
	})
}

func TestFailoverWaitsForTheLeaderKeyToExpire(t *testing.T) {
	inCluster(t, `{}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b")
		c.write("a", 1)
		lost := c.clock.Now()
		c.powerOff("a")
		c.waitForLeader("b")
		if took := c.clock.Now().Sub(lost); took < 20*time.Second || took > 35*time.Second {
			t.Errorf("the failover took %s with a ttl of 30s", took)
		}
		c.write("b", 2)
		c.expectRows(1, 2)
	})
}

func TestDivergedPrimaryRejoins(t *testing.T) {
	inCluster(t, `{}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b")
		c.write("a", 1)
		c.stop("b")
		c.write("a", 2) // b never receives this row
		c.powerOff("a")
		c.start("b")
		c.waitForLeader("b")
		c.write("b", 3)

		c.Host("a").PowerOn()
		c.start("a")
		c.waitForLeader("b")
		c.expectRows(1, 3)
		if counts := c.members["a"].Status().RuleCounts; counts["follow.rewind"] == 0 {
			t.Errorf("a did not run pg_rewind: %v", counts)
		}
	})
}

func TestSynchronousCommitNeedsAStandby(t *testing.T) {
	inCluster(t, `{"synchronous_mode":true,"synchronous_mode_strict":true}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b")
		c.waitFor("b to become synchronous", func() bool {
			sync := c.members["a"].Status().Cluster.Sync
			return sync != nil && sync.Standby == "b"
		})
		c.write("a", 1)
		c.expectRows(1)
		c.powerOff("b")
		expectError(t, c.Host("a").Write(2), "waits for a synchronous standby")
	})
}

func TestFailsafeKeepsTheLeaderWhilePeersAnswer(t *testing.T) {
	inCluster(t, `{"failsafe_mode":true}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b")
		c.advance(20 * time.Second) // the leader publishes /failsafe
		c.cutOffStore("a")
		c.cutOffStore("b")
		c.advance(time.Minute)
		c.write("a", 1)
		c.powerOff("b")
		c.advance(time.Minute)
		expectError(t, c.Host("a").Write(2), "does not accept writes")
	})
}

func TestPoll(t *testing.T) {
	inCluster(t, `{}`, func(t *testing.T, c *cluster) {
		c.startAll("a", "b", "off")
		c.powerOff("off")
		c.Host("idle")
		members := []dcs.Member{{Name: "a"}, {Name: "b"}, {Name: "off"}, {Name: "idle"}, {Name: "unknown"}}
		answers := c.Host("b").Peers().Poll(t.Context(), members)
		primary, standby := answers[0], answers[1]
		if !primary.Writable || !primary.Leads || primary.SystemID == "" {
			t.Errorf("the primary answers %+v", primary)
		}
		if !standby.InRecovery || standby.NotStreaming || standby.Position != primary.Position {
			t.Errorf("the standby answers %+v", standby)
		}
		for _, a := range answers[2:] {
			if a.Reachable || a.Problem == "" {
				t.Errorf("a host without a node answers %+v", a)
			}
		}
		if a := c.Host("off").Peers().Poll(t.Context(), members[:1])[0]; a.Reachable {
			t.Errorf("a host without power gets the answer %+v", a)
		}
	})
}

func TestInterruptedTaskDoesNotFinish(t *testing.T) {
	for wantError, interrupt := range map[string]func(*nodetest.Host, context.CancelFunc){
		"cancelled":   func(_ *nodetest.Host, cancel context.CancelFunc) { cancel() },
		"powered off": func(h *nodetest.Host, _ context.CancelFunc) { h.PowerOff() },
	} {
		synctest.Test(t, func(t *testing.T) {
			var clock ha.Clock = nodetest.Clock{}
			host := nodetest.NewNetwork(clock).Host("a")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(100*time.Millisecond, func() { interrupt(host, cancel) })
			_, err := host.Postgres().Run(ctx, postgres.Task{Kind: postgres.TaskBootstrap}, func(postgres.Phase) {})
			expectError(t, err, wantError)

			later, stop := clock.At(clock.Now().Add(time.Minute))
			defer stop()
			<-later
			if dir := host.Postgres().Observe(t.Context()).DataDir; dir != postgres.DataDirUnfinished {
				t.Errorf("%s: the data directory is %s", wantError, dir)
			}
		})
	}
}
