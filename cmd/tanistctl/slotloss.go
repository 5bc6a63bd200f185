package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/slotloss"
)

// mayLoseSlots reports whether the change goes ahead although the candidate lacks logical slots.
func (c leaderChange) mayLoseSlots() bool { return c.action == handover.Failover || c.allowSlotLoss }

// warnOfSlotLoss prints the logical slots that the change would lose.
func (a *app) warnOfSlotLoss(ctx context.Context, c leaderChange, cluster dcs.Cluster) error {
	at := slices.IndexFunc(cluster.Members, func(m dcs.Member) bool { return m.Name == c.candidate })
	if at < 0 || !c.mayLoseSlots() || len(cluster.Status.Slots) == 0 {
		return nil
	}
	client, err := a.restClient()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	answer := client.Poll(ctx, cluster.Members[at:at+1])[0]
	if lack := slotloss.Lack(ha.CandidateIn(&cluster, &cluster.Members[at], &answer).MissingSlots()); lack != "" {
		fmt.Fprintln(a.err, "Warning:", c.candidate, lack)
	}
	return nil
}
