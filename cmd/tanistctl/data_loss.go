package main

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
)

// dataLossWarning describes what a failover to the candidate may lose, as far as the members and
// the store know. It returns "" if nothing is lost: a running leader hands over cleanly, and a
// synchronous standby has all acknowledged commits, unless its data were replaced.
func (a *app) dataLossWarning(ctx context.Context, cluster dcs.Cluster, candidate string) (string, error) {
	s := cluster.Sync
	synchronous := s != nil && s.Leader != "" && overview.ModeOf(cluster.Config).Synchronous
	client, err := a.restClient()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	known, has := postgres.LSN(cluster.Status.Optime), postgres.LSN(0)
	exact, isVoter := false, synchronous && !isAsyncCandidate(cluster, candidate)
	for i, answer := range client.Poll(ctx, cluster.Members) {
		m := &cluster.Members[i]
		if m.Name == leaderOf(cluster) && answer.Writable {
			return "", nil
		}
		position := answer.Position.LSN
		if position == 0 { // no response: use the position in its member key
			position = postgres.LSN(m.Data.XLogLocation)
		}
		known = max(known, position)
		if m.Name == candidate && answer.Replaced && cluster.Leader == nil {
			return fmt.Sprintf("the data directory of %s was copied, restored or rolled back: "+
				"the acknowledged rows that it lacks are lost", candidate), nil
		}
		if m.Name == candidate {
			has, exact = position, answer.Position.LSN != 0 && !answer.LowerBound
		}
	}
	if isVoter {
		return "", nil
	}
	return formatDataLoss(candidate, has, known, exact, synchronous), nil
}

// formatDataLoss compares the candidate's WAL position with the known end of WAL. Unless exact is
// set, the candidate may have more: it is still replaying its own WAL, or the position comes from
// its member key.
func formatDataLoss(candidate string, has, known postgres.LSN, exact, synchronous bool) string {
	acknowledged := ""
	if synchronous {
		acknowledged = ". It is not a synchronous standby: acknowledged rows may be lost"
	}
	switch {
	case has == 0:
		return fmt.Sprintf("it is unknown how much WAL %s has: what it lacks is lost%s", candidate, acknowledged)
	case !exact && (has < known || synchronous):
		return fmt.Sprintf("%s has WAL up to %s at least, and the known WAL ends at %s: what it lacks is lost%s",
			candidate, has, known, acknowledged)
	case has < known:
		return fmt.Sprintf("%s lacks the last %d bytes of the known WAL (%s to %s), and they are lost%s",
			candidate, known-has, has, known, acknowledged)
	case synchronous:
		return fmt.Sprintf("%s has WAL up to %s; what the last leader has written since is lost%s",
			candidate, has, acknowledged)
	}
	return ""
}
