package nodetest_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// endlessCheckpoints is a server whose checkpoints end only when they are cancelled. It insists on
// one task at a time, as the port promises.
type endlessCheckpoints struct {
	ha.Postgres
	t       *testing.T
	running atomic.Int32
}

func (p *endlessCheckpoints) Run(
	ctx context.Context, task postgres.Task, phase func(postgres.Phase),
) (postgres.Outcome, error) {
	if p.running.Add(1) > 1 {
		p.t.Errorf("the task %s begins while another one runs", task.Kind)
	}
	defer p.running.Add(-1)
	if task.Kind == postgres.TaskCheckpoint {
		<-ctx.Done()
		return postgres.Outcome{}, context.Cause(ctx)
	}
	return p.Postgres.Run(ctx, task, phase)
}

//evidence:c17
func TestRulesRunBesideACheckpoint(t *testing.T) {
	inCluster(t, `{"synchronous_mode":true}`, func(t *testing.T, c *cluster) {
		c.adjust = func(cfg *ha.Config) { cfg.Postgres = &endlessCheckpoints{Postgres: cfg.Postgres, t: t} }
		c.startAll("a", "b")
		hasVoter := func(leader, voter string) bool {
			key := c.members[leader].Status().Cluster.Sync
			return key != nil && key.Leader == leader && key.Standby == voter
		}
		c.waitFor("b to be synchronous", func() bool { return hasVoter("a", "b") })
		began := c.clock.Now()
		c.stop("a")
		// Gigabytes of dirty buffers need 15 s, and units that were written for Patroni allow 30 s.
		if took := c.clock.Now().Sub(began); took < 15*time.Second || took > 25*time.Second {
			t.Errorf("the stop has waited %v for its checkpoint", took)
		}
		c.waitFor("b to take writes", func() bool { return c.isWritable("b") })
		c.start("c")
		c.waitFor("c to be synchronous", func() bool { return hasVoter("b", "c") })
		if busy := c.members["b"].Status().Busy; !slices.Contains(busy, "checkpoint") {
			t.Errorf("b runs %v, and no checkpoint", busy)
		}
		c.stop("b") // its stop has to cancel the checkpoint
		c.waitFor("c to take writes", func() bool { return c.isWritable("c") })
	})
}
