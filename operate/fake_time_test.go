package operate_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

func onFakeTime(t *testing.T, config string, test func(*testing.T, *nodetest.Cluster, *operate.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{Config: config})
		must(t, err)
		defer func() { must(t, nodes.Close()) }()
		test(t, nodes, nodes.Operate())
	})
}

func checkRefused(t *testing.T, err error, want operate.RefusalKind) {
	t.Helper()
	if no, ok := errors.AsType[*operate.Refusal](err); !ok || no.Kind != want {
		t.Errorf("got %v, want a refusal of the kind %s", err, want)
	}
}

func TestOperationsOnFakeTime(t *testing.T) {
	onFakeTime(t, "", func(t *testing.T, nodes *nodetest.Cluster, c *operate.Cluster) {
		ctx := t.Context()
		must(t, nodes.Host("a").Write(1))
		must(t, c.Restart(ctx, operate.RestartOptions{Rolling: true}))
		must(t, c.Switchover(ctx, operate.HandoverOptions{Candidate: "a"}))
		must(t, c.Reload(ctx, operate.MemberOptions{}))
		must(t, c.Reinit(ctx, operate.ReinitOptions{Members: []string{"b"}}))
		checkRefused(t, c.Pause(ctx, operate.PauseOptions{Until: time.Now().Add(-time.Hour)}), operate.InvalidOptions)
		must(t, c.Pause(ctx, operate.PauseOptions{}))
		must(t, c.Resume(ctx, operate.ResumeOptions{}))
		must(t, c.Restore(ctx, operate.RestoreOptions{}))
		_, err := nodes.WaitForLeader(ctx, "a")
		must(t, errors.Join(err, c.FinishRestore(ctx, nil, nil)))
		must(t, c.Upgrade(ctx, operate.UpgradeOptions{Major: 17, NoKeeper: true}))
		must(t, nodes.PowerOff("c"))
		checkRefused(t, c.Switchover(ctx, operate.HandoverOptions{Candidate: "c"}), operate.NoCandidate)
		must(t, nodes.Start("c"))
		_, err = nodes.WaitForLeader(ctx, "a")
		must(t, errors.Join(err, c.Failover(ctx, operate.HandoverOptions{Candidate: "c"})))
		if rows := nodes.Host("c").Rows(); overviewOf(t, c).Leader != "c" || !slices.Equal(rows, []int{1}) {
			t.Errorf("rows %v in %+v", rows, overviewOf(t, c))
		}
	})
}

func TestRaisedSettingRestartsTheLeaderLast(t *testing.T) {
	const config = `{"postgresql":{"parameters":{"max_connections":%d}}}`
	for value, want := range map[int][]string{200: {"b", "c", "a"}, 50: {"a", "b", "c"}} {
		onFakeTime(t, fmt.Sprintf(config, 100), func(t *testing.T, _ *nodetest.Cluster, c *operate.Cluster) {
			must(t, c.EditConfig(t.Context(), operate.EditConfigOptions{Patch: fmt.Appendf(nil, config, value)}))
			var order []string
			o := operate.RestartOptions{Pending: true, BeforeMember: func(name string) error {
				order = append(order, name)
				return nil
			}}
			plan, err := c.PlanRestart(t.Context(), o)
			must(t, errors.Join(err, c.Restart(t.Context(), o)))
			if !slices.Equal(plan.Order, want) || !slices.Equal(order, want) {
				t.Errorf("from 100 to %d: planned %q, restarted %q, want %q", value, plan.Order, order, want)
			}
		})
	}
}

func TestBackupsOnFakeTime(t *testing.T) {
	onFakeTime(t, "", func(t *testing.T, _ *nodetest.Cluster, c *operate.Cluster) {
		if _, err := c.BackUp(t.Context(), operate.BackUpOptions{}); err == nil {
			t.Error("a backup without a tool has succeeded")
		}
		_, err := c.SetUpBackups(t.Context(), operate.SetUpBackupsOptions{
			Full: "3 * * * *", Incremental: "4 * * * *", Verify: "5 * * * *",
		})
		must(t, err)
		setUp := time.Now()
		time.Sleep(6 * time.Minute) // the fake clock starts at midnight
		if w, err := c.RecoveryWindow(t.Context()); err != nil || w.From.IsZero() || w.From.After(setUp) {
			t.Errorf("the recovery window is %+v, %v", w, err)
		}
		jobs, err := c.Backups(t.Context())
		must(t, err)
		for _, job := range jobs {
			if !job.Success.Ended.After(setUp) {
				t.Errorf("not run on schedule: %+v", job)
			}
		}
	})
}

func TestFleetOnFakeTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.Options{})
		var all []*nodetest.Cluster
		for _, scope := range []string{"one", "two"} {
			nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{Scope: scope, Store: store})
			must(t, err)
			t.Cleanup(func() { must(t, nodes.Close()) })
			all = append(all, nodes)
		}
		two := nodetest.Fleet(all[0], all[1]).Cluster("two")
		must(t, two.Restart(t.Context(), operate.RestartOptions{Rolling: true}))
		if overviewOf(t, all[0].Operate()).Leader != "a" || overviewOf(t, two).Leader == "a" {
			t.Error("the wrong cluster has switched over")
		}
	})
}
