package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/postgres"
)

// dryRun prints which member would lead after a change, and why no other would. It polls the
// members as the leader would, and changes nothing.
func (a *app) dryRun(ctx context.Context, c leaderChange, cluster dcs.Cluster) error {
	client, err := a.restClient()
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(cluster.Members), func(m dcs.Member) bool {
		return m.Name == leaderOf(cluster)
	})
	allowed, refused := handover.Candidates(cluster, handover.Request{Action: c.action, Candidate: c.candidate})
	if c.candidate == "" {
		refused = cmp.Or(whyCandidateRequired(c, cluster), refused)
	}
	prospects := handover.PollCandidates(ctx, client, cluster, others)
	highestLSN := highestKnownLSN(cluster, prospects)
	unfollowable := a.tryLogins(ctx, client, c, cluster)
	for i := range prospects {
		if p := &prospects[i]; p.Why == "" {
			p.Why = cmp.Or(c.whyExcluded(cluster, *p, allowed, highestLSN), unfollowable[p.Name])
		}
	}
	successors := c.successors(others, prospects)
	switch {
	case refused != "":
		fmt.Fprintf(a.out, "The %s would be refused: %s\n", c.action, refused)
	case len(successors) == 0:
		fmt.Fprintf(a.out, "The %s would be refused: nobody can take over\n", c.action)
	case len(successors) == 1:
		fmt.Fprintf(a.out, "%s would lead\n", successors[0])
	default:
		fmt.Fprintf(a.out, "%s would lead, whichever receives all WAL first\n", strings.Join(successors, " or "))
	}
	a.printProspects(prospects, highestLSN)
	if refused != "" || len(successors) == 0 {
		return errReported
	}
	return nil
}

// whyCandidateRequired returns why a change without a candidate is refused, or "" if it is allowed.
func whyCandidateRequired(c leaderChange, cluster dcs.Cluster) string {
	switch {
	case c.action == handover.Failover:
		return "a failover needs a candidate"
	case overview.Of(c.scope, cluster).Pause:
		return "in maintenance mode a switchover needs a candidate"
	}
	return ""
}

// highestKnownLSN returns the highest WAL position that the store or a member has reported.
func highestKnownLSN(cluster dcs.Cluster, prospects []handover.CandidateStatus) postgres.LSN {
	highestLSN := postgres.LSN(cluster.Status.Optime)
	for _, p := range prospects {
		highestLSN = max(highestLSN, p.Answer.Position.LSN)
	}
	return highestLSN
}

// whyExcluded returns why a member that could take over would not, as a phrase that follows its
// name. It returns "" if the member may take over.
func (c leaderChange) whyExcluded(
	cluster dcs.Cluster, p handover.CandidateStatus, allowed []dcs.Member, highestLSN postgres.LSN,
) string {
	var raw []byte
	if cluster.Config != nil {
		raw = cluster.Config.Raw
	}
	s, err := ha.Merge(ha.DefaultSettings(), raw)
	switch lacks := int64(highestLSN - p.Answer.Position.LSN); {
	case c.candidate != "" && c.candidate != p.Name:
		return "is not the candidate"
	case !slices.ContainsFunc(allowed, func(m dcs.Member) bool { return m.Name == p.Name }):
		return "is not a synchronous standby"
	case err == nil && c.action == handover.Switchover && lacks > s.MaximumLagOnFailover:
		return fmt.Sprintf("is %d bytes behind, more than maximum_lag_on_failover", lacks)
	case !c.mayLoseSlots():
		return handover.LacksSlots(cluster, p.Answer)
	}
	return ""
}

// successors returns the eligible members with the highest failover_priority.
func (c leaderChange) successors(members []dcs.Member, prospects []handover.CandidateStatus) []string {
	var names []string
	highest := 0
	for i, p := range prospects {
		switch n := ha.FailoverPriority(&members[i]); {
		case p.Why != "" || n < highest:
		case n > highest:
			highest, names = n, []string{p.Name}
		default:
			names = append(names, p.Name)
		}
	}
	return names
}

// printProspects lists the members, those with the most WAL first. highestLSN is the highest known
// WAL position.
func (a *app) printProspects(prospects []handover.CandidateStatus, highestLSN postgres.LSN) {
	slices.SortStableFunc(prospects, func(x, y handover.CandidateStatus) int {
		return cmp.Compare(y.Answer.Position.LSN, x.Answer.Position.LSN)
	})
	for _, p := range prospects {
		if p.Why != "" {
			fmt.Fprintf(a.out, "  %s would not: it %s\n", p.Name, p.Why)
			continue
		}
		behind := ""
		if lacks := highestLSN - p.Answer.Position.LSN; lacks > 0 {
			behind = fmt.Sprintf(", %d bytes behind", lacks)
		}
		fmt.Fprintf(a.out, "  %s could: it has WAL up to %s%s\n", p.Name, p.Answer.Position.LSN, behind)
	}
}
