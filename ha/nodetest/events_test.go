package nodetest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/postgres"
)

// refusedPromotions is a server whose pre_promote script fails while isRefusing is set.
type refusedPromotions struct {
	ha.Postgres
	isRefusing *atomic.Bool
}

func (p refusedPromotions) Run(
	ctx context.Context, task postgres.Task, phase func(postgres.Phase),
) (postgres.Outcome, error) {
	if task.Kind == postgres.TaskPromote && p.isRefusing.Load() {
		time.Sleep(time.Second) // of the bubble's clock
		return postgres.Outcome{}, errors.New("pre_promote has failed")
	}
	return p.Postgres.Run(ctx, task, phase)
}

// A member that held the leader key without being promoted is not the former leader.
func TestEventSpansRefusedPromotions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isRefusing atomic.Bool
		c := startCluster(t, nodetest.Options{
			Adjust: func(cfg *ha.Config) { cfg.Postgres = refusedPromotions{cfg.Postgres, &isRefusing} },
		})
		// failOver powers the leader off, and checks the event of the next one.
		failOver := func(old string, refusedFor time.Duration) dcs.Event {
			t.Helper()
			lost := time.Now()
			isRefusing.Store(refusedFor > 0)
			must(t, c.PowerOff(old))
			time.Sleep(refusedFor)
			isRefusing.Store(false)
			leader := waitForLeader(t, c)
			time.Sleep(time.Minute)
			events := c.Node(leader).Status().Cluster.Events
			e := events[len(events)-1]
			if e.Leader != leader || e.Former != old || !strings.HasPrefix(e.Cause, old+" let its leader key expire") {
				t.Errorf("%s has replaced %s, and records %+v", leader, old, e)
			}
			// The estimate counts from the last renewal, at most a loop_wait before the loss.
			if outage := e.At.Sub(lost); e.Unwritable < outage-time.Second || e.Unwritable > outage+11*time.Second {
				t.Errorf("there was no primary for %v, and the event says %v", outage, e.Unwritable)
			}
			return e
		}
		first := failOver("a", 2*time.Minute)
		if second := failOver(first.Leader, 0); strings.Contains(second.Cause, "; then ") {
			t.Errorf("the next failover is taken for a part of the first: %+v", second)
		}
	})
}

// An etcd that has no majority expires no lease, so the leader key outlasts the demotion.
func TestEventOfALeaderThatReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const outage = time.Minute
		var isDown atomic.Bool
		store := memory.New(memory.Options{})
		c := startCluster(t, nodetest.Options{Store: store, Adjust: func(cfg *ha.Config) {
			backend := store.Backend()
			backend.Inject(func(memory.Op) memory.Fate {
				if isDown.Load() {
					return memory.Refused
				}
				return memory.Served
			})
			client := dcs.NewClient(backend, dcs.Options{Scope: cfg.Scope, Name: cfg.Name})
			t.Cleanup(func() { must(t, errors.Join(client.Close(context.Background()), backend.Close())) })
			cfg.Store = client
		}})
		isDown.Store(true)
		for range outage / time.Second {
			time.Sleep(time.Second)
			store.RestartSessions()
		}
		isDown.Store(false)
		time.Sleep(time.Minute)

		events := c.Node("a").Status().Cluster.Events
		e := events[len(events)-1]
		if e.Leader != "a" || e.Former != "a" || e.Timeline != 2 || !strings.Contains(e.Cause, "kept the leader key") {
			t.Fatalf("the last event is %+v", e)
		}
		if e.Unwritable < outage/2 || e.Unwritable > outage {
			t.Errorf("the DCS was down for %v, and the event says %v", outage, e.Unwritable)
		}
		t.Log(e.Cause)
	})
}
