package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/operate"
)

// dryRun prints which member would lead after a change, and why no other would.
func (a *app) dryRun(ctx context.Context, cluster *operate.Cluster, action string, o operate.HandoverOptions) error {
	o.Progress = func(p operate.Progress) {
		if p.Kind == operate.Notice {
			fmt.Fprintln(a.err, "Notice:", p.Message)
			return
		}
		a.printProgress(p)
	}
	makePlan := cluster.PlanSwitchover
	if action == handover.Failover {
		makePlan = cluster.PlanFailover
	}
	plan, err := makePlan(ctx, o)
	switch {
	case err != nil:
		return err
	case plan.Refusal != nil:
		fmt.Fprintf(a.out, "The %s would be refused: %s\n", action, plan.Refusal.Reason)
		err = errReported
	case len(plan.Successors) == 1:
		fmt.Fprintf(a.out, "%s would lead\n", plan.Successors[0])
	default:
		fmt.Fprintf(a.out, "%s would become the leader, whichever receives all WAL "+
			"first\n", strings.Join(plan.Successors, " or "))
	}
	for _, s := range plan.Standbys {
		a.printStandby(s)
		if (s.CannotArchive || s.LacksLocale) && slices.Contains(plan.Successors, s.Name) {
			err = errReported // a script must not go on to the real change
		}
	}
	return err
}

func (a *app) printStandby(s operate.Standby) {
	switch {
	case s.Objection.Text != "":
		fmt.Fprintf(a.out, "  %s would not: it %s\n", s.Name, s.Objection.Text)
	case s.LastChoice != "":
		fmt.Fprintf(a.out, "  %s is the last choice: it %s\n", s.Name, s.LastChoice)
	case s.CannotArchive:
		fmt.Fprintf(a.out, "  %s is eligible, but WAL would no longer be archived\n", s.Name)
	case s.Behind > 0:
		fmt.Fprintf(a.out, "  %s is eligible: it has WAL up to %s, %d bytes behind\n", s.Name, s.LSN, s.Behind)
	default:
		fmt.Fprintf(a.out, "  %s is eligible: it has WAL up to %s\n", s.Name, s.LSN)
	}
}
