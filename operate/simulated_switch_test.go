package operate_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/operate"
)

// A control plane can test its restores and upgrades with the public packages alone.

// checkRows writes a row on the leader, and compares all its rows, which end with that one.
func checkRows(t *testing.T, nodes *nodetest.Cluster, want ...int) {
	t.Helper()
	leader, err := nodes.WaitForLeader(t.Context())
	must(t, err)
	must(t, nodes.Host(leader).Write(want[len(want)-1]))
	if rows := nodes.Host(leader).Rows(); !slices.Equal(rows, want) {
		t.Fatalf("%s has the rows %v, want %v", leader, rows, want)
	}
}

func TestRestoreOfSimulatedServers(t *testing.T) {
	t.Parallel()
	nodes, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	checkRows(t, nodes, 1)
	target := operate.RecoveryTarget{Time: time.Now()}
	err := c.Restore(ctx, operate.RestoreOptions{Target: target})
	if err == nil || !strings.Contains(err.Error(), "before configured recovery target") {
		t.Fatalf("without a later commit: %v", err)
	}
	checkRows(t, nodes, 1, 2)
	must(t, c.Switchover(ctx, operate.HandoverOptions{Candidate: "b"}))
	checkRows(t, nodes, 1, 2, 3)
	_, err = c.VerifyRestore(ctx, operate.VerifyRestoreOptions{})
	must(t, err)
	if keys, err := c.Keys(ctx); keys.Verified == nil {
		t.Errorf("the verification was not recorded: %v", err)
	}

	must(t, c.Restore(ctx, operate.RestoreOptions{Target: target, Confirm: func(p operate.RestorePlan) error {
		if p.Copy.Member != "b" || len(p.Standbys) != 2 || p.Copy.LastCommit.After(target.Time) {
			t.Errorf("the plan is %+v", p)
		}
		return nil
	}}))
	checkRows(t, nodes, 1, 4)
	must(t, c.RollBackRestore(ctx, operate.RollBackRestoreOptions{}))
	checkRows(t, nodes, 1, 2, 3, 5)
	must(t, c.FinishRestore(ctx, nil, nil))
	if rows := nodes.Host("c").Rows(); !slices.Equal(rows, []int{1, 2, 3, 5}) {
		t.Errorf("a standby has the rows %v", rows)
	}
}

func TestUpgradeOfSimulatedServers(t *testing.T) {
	t.Parallel()
	nodes, fleet := start(t)
	c, ctx := fleet.Cluster("main"), t.Context()
	checkRows(t, nodes, 1)
	_, err := c.PlanUpgrade(ctx, operate.UpgradeOptions{Major: 15})
	if _, isRefused := errors.AsType[*operate.Refusal](err); !isRefused {
		t.Fatalf("to the same version: %v", err)
	}
	must(t, c.Upgrade(ctx, operate.UpgradeOptions{Major: 17}))
	checkRows(t, nodes, 1, 2)
	must(t, c.RollBackUpgrade(ctx, operate.RollBackUpgradeOptions{}))
	checkRows(t, nodes, 1, 3)
	must(t, c.FinishUpgrade(ctx, nil, nil))

	_, err = nodes.WaitForLeader(ctx)
	must(t, err)
	must(t, c.Upgrade(ctx, operate.UpgradeOptions{Major: 16}))
	must(t, c.FinishUpgrade(ctx, nil, nil))
	checkRows(t, nodes, 1, 3, 4)
	plan, err := c.PlanUpgrade(ctx, operate.UpgradeOptions{Major: 18})
	if plan.From != 16 || err != nil {
		t.Errorf("the next plan is %+v, %v", plan, err)
	}
}

func TestOverviewHasSites(t *testing.T) {
	t.Parallel()
	inSeoul := func(c *ha.Config) {
		settings := ha.DefaultSettings()
		settings.Site = "seoul"
		c.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) }
	}
	nodes, err := nodetest.StartCluster(t.Context(), nodetest.Options{Members: []string{"a"}, Adjust: inSeoul})
	must(t, err)
	defer func() { must(t, nodes.Close()) }()
	o := overviewOf(t, operate.New(nodes.Backend(), operate.Options{}).Cluster("main"))
	if o.Members[0].Site != "seoul" {
		t.Errorf("the member is %+v", o.Members[0])
	}
}

// withRunningJob shows its reader a job of the schedule. In the DCS, the leader would clear it.
type withRunningJob struct {
	dcs.Backend
	kind dcs.BackupKind
}

func (b withRunningJob) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	record, errEncode := dcs.Marshal(dcs.Backups{Data: "any", Running: dcs.BackupRun{ID: "1", Kind: b.kind}})
	s, err := b.Backend.Read(ctx, prefix)
	s.Entries = append(s.Entries, dcs.Entry{Key: prefix + "backups", Value: record})
	return s, errors.Join(err, errEncode)
}

func TestFailedVerificationNamesConcurrentBackup(t *testing.T) {
	t.Parallel()
	nodes, _ := start(t)
	checkRows(t, nodes, 1)
	o := operate.VerifyRestoreOptions{Target: operate.RecoveryTarget{Time: time.Now()}} // no commit follows
	for running, isNamed := range map[dcs.BackupKind]bool{dcs.BackupFull: true, dcs.BackupVerify: false} {
		c := operate.New(withRunningJob{nodes.Backend(), running}, operate.Options{}).Cluster("main")
		_, err := c.VerifyRestore(t.Context(), o)
		if err == nil || strings.Contains(err.Error(), "may have expired") != isNamed {
			t.Errorf("beside a %s: %v", running.Noun(), err)
		}
	}
}
