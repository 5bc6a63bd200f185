package nodetest_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// refusingPrePromote is a server whose pre_promote script always refuses.
type refusingPrePromote struct{ ha.Postgres }

func (p refusingPrePromote) Run(
	ctx context.Context, task postgres.Task, phase func(postgres.Phase),
) (postgres.Outcome, error) {
	if task.Kind == postgres.TaskPromote {
		return postgres.Outcome{}, postgres.ErrRefused
	}
	return p.Postgres.Run(ctx, task, phase)
}

// b is the only synchronous standby. Only a handover proves that c has every commit too.
func TestStandbyWithAllWALReplacesARefusedSuccessor(t *testing.T) {
	for _, isHandover := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, nodetest.Options{
				Adjust: func(cfg *ha.Config) {
					s := ha.DefaultSettings()
					s.Sync.Mode, s.Tags.NoSync = synchronous.Priority, cfg.Name == "c"
					cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(s, raw) }
					if cfg.Name == "b" {
						cfg.Postgres = refusingPrePromote{cfg.Postgres}
					}
				},
			})
			must(t, c.Host("a").Write(1))
			if !isHandover {
				must(t, c.PowerOff("a"))
				time.Sleep(5 * time.Minute) // of the bubble's clock
				if err := c.Host("c").Write(2); err == nil {
					t.Fatal("c was promoted, although it may lack commits")
				}
				return
			}
			must(t, c.Stop("a"))
			if leader := waitForLeader(t, c, "c"); !slices.Equal(c.Host(leader).Rows(), []int{1}) {
				t.Errorf("%s has the rows %v", leader, c.Host(leader).Rows())
			}
		})
	}
}
