package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/operate"
)

func (a *app) restoreCluster(
	ctx context.Context, cluster *operate.Cluster, target operate.RecoveryTarget, o restoreOptions,
) error {
	question := "Switch cluster " + cluster.Name() + " to this copy, and discard all later commits?"
	ask := a.confirmation(ctx, o.force, question)
	err := cluster.Restore(ctx, operate.RestoreOptions{
		Target: target, Member: o.member, AssumeStopped: o.stopped, Progress: a.printProgress,
		Confirm: func(p operate.RestorePlan) error {
			a.printRestorePlan(p)
			if ask != nil {
				return ask()
			}
			return p.CheckComplete()
		},
	})
	if err == nil {
		fmt.Fprintf(a.out, "Success: cluster %s runs on the restored data.\n"+
			"The former data are kept: tanistctl restore --rollback returns to them, and --finish deletes them.\n",
			cluster.Name())
	}
	return err
}

func (a *app) printRestorePlan(p operate.RestorePlan) {
	a.printRestored(p.Copy)
	if len(p.Standbys) > 0 {
		fmt.Fprintf(a.out, "Standbys that have a copy too: %s\n", strings.Join(p.Standbys, ", "))
	}
	if len(p.Cloned) > 0 {
		fmt.Fprintf(a.out, "Standbys that will be cloned: %s\n", strings.Join(p.Cloned, ", "))
	}
}

func (a *app) rollBackRestore(ctx context.Context, cluster *operate.Cluster, o restoreOptions) error {
	err := cluster.RollBackRestore(ctx, operate.RollBackRestoreOptions{
		Before: o.before, Member: o.member, AssumeStopped: o.stopped, Progress: a.printUnstamped,
		Confirm: a.confirmation(ctx, o.force, "Continue?"),
	})
	if err == nil {
		fmt.Fprintf(a.out, "Success: cluster %s runs on its former data.\n"+
			"The restored data are kept until tanistctl restore --finish.\n",
			cluster.Name())
	}
	return err
}
