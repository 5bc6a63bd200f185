package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
)

// HandoverPlan says what a switchover or failover would do now.
type HandoverPlan struct {
	// Refusal is why it would be refused, or nil.
	Refusal *Refusal
	// Successors could lead afterwards. Of several, the one that receives all WAL first does.
	Successors []string
	// Standbys are all members but the leader, those with the most WAL first.
	Standbys []Standby
}

// Standby is one member in a [HandoverPlan].
type Standby struct {
	Name string
	// Objection is why it would not take over, as a phrase that follows its name. It is empty if it
	// could.
	Objection string
	LSN       postgres.LSN // the end of its WAL; zero if unknown
	Behind    uint64       // the bytes from there to the end of all known WAL
}

// PlanSwitchover is the dry run of [Cluster.Switchover]. It polls the members as the leader would,
// has them try their logins to each other, and changes nothing. It ignores At and Confirm.
func (c *Cluster) PlanSwitchover(ctx context.Context, o HandoverOptions) (HandoverPlan, error) {
	return leaderChange{c, o, handover.Switchover}.plan(ctx)
}

// PlanFailover is the dry run of [Cluster.Failover], like [Cluster.PlanSwitchover].
func (c *Cluster) PlanFailover(ctx context.Context, o HandoverOptions) (HandoverPlan, error) {
	return leaderChange{c, o, handover.Failover}.plan(ctx)
}

func (c leaderChange) plan(ctx context.Context) (HandoverPlan, error) {
	keys, err := c.load(ctx)
	if err == nil {
		err = c.checkLeader(keys)
	}
	if err != nil {
		return HandoverPlan{}, err
	}
	others := slices.DeleteFunc(slices.Clone(keys.Members), func(m dcs.Member) bool {
		return m.Name == keys.LeaderName()
	})
	allowed, refused := handover.Candidates(keys, handover.Request{Action: c.action, Candidate: c.Candidate})
	prospects := handover.PollCandidates(ctx, c.client, keys, others)
	highestLSN := highestKnownLSN(keys, prospects)
	unfollowable := c.tryLogins(ctx, keys)
	for i := range prospects {
		if p := &prospects[i]; p.Why == "" {
			p.Why = cmp.Or(c.whyExcluded(keys, *p, allowed, highestLSN), unfollowable[p.Name])
		}
	}
	plan := HandoverPlan{Successors: successors(others, prospects), Standbys: standbysOf(prospects, highestLSN)}
	switch required := c.whyCandidateRequired(keys); {
	case required != "":
		plan.Refusal = refuse(InvalidOptions, "%s", required)
	case refused != "":
		plan.Refusal = refuse(NoCandidate, "%s", refused)
	case len(plan.Successors) == 0:
		plan.Refusal = refuse(NoCandidate, "nobody can take over")
	}
	return plan, ctx.Err()
}

// whyCandidateRequired returns why the change is refused for want of a candidate, or "".
func (c leaderChange) whyCandidateRequired(keys dcs.Cluster) string {
	switch {
	case c.Candidate != "":
	case c.action == handover.Failover:
		return "a failover needs a candidate"
	case overview.SettingsOf(keys.Config).Paused:
		return "in maintenance mode a switchover needs a candidate"
	}
	return ""
}

// tryLogins has the members log in to each other, and reports what fails. It returns why the leader
// would refuse a switchover to each member that nobody could follow.
func (c leaderChange) tryLogins(ctx context.Context, keys dcs.Cluster) map[string]string {
	replies := doctor.Ask(ctx, c.get, keys.Members, doctor.Replication)
	unfollowable, findings := doctor.Unfollowable(keys.LeaderName(), replies)
	for _, f := range findings {
		if f.Severity != finding.Info {
			c.report().printf(Warning, f.Member, "%v", f)
		}
	}
	for _, r := range replies {
		if r.Problem != "" {
			c.report().printf(Notice, r.Member.Name, "the logins of %s were not tried: %s", r.Member.Name, r.Problem)
		}
	}
	c.warnOfSelfChecks(keys, finding.ReplicationLoginFails)
	if c.action != handover.Switchover {
		return nil
	}
	return unfollowable
}

// highestKnownLSN returns the highest WAL position that the store or a member has reported.
func highestKnownLSN(keys dcs.Cluster, prospects []handover.CandidateStatus) postgres.LSN {
	highestLSN := postgres.LSN(keys.Status.Optime)
	for _, p := range prospects {
		highestLSN = max(highestLSN, p.Answer.Position.LSN)
	}
	return highestLSN
}

// whyExcluded returns why a member that could take over would not, as a phrase that follows its
// name. It returns "" if the member may take over.
func (c leaderChange) whyExcluded(
	keys dcs.Cluster, p handover.CandidateStatus, allowed []dcs.Member, highestLSN postgres.LSN,
) string {
	switch lacks := int64(highestLSN - p.Answer.Position.LSN); {
	case c.Candidate != "" && c.Candidate != p.Name:
		return "is not the candidate"
	case !slices.ContainsFunc(allowed, func(m dcs.Member) bool { return m.Name == p.Name }):
		return "is not a synchronous standby"
	case c.action == handover.Switchover && lacks > overview.SettingsOf(keys.Config).MaximumLagOnFailover:
		return fmt.Sprintf("is %d bytes behind, more than maximum_lag_on_failover", lacks)
	case !c.mayLoseSlots():
		return handover.LacksSlots(keys, p.Answer)
	}
	return ""
}

// successors returns the eligible members with the highest failover_priority.
func successors(members []dcs.Member, prospects []handover.CandidateStatus) []string {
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

func standbysOf(prospects []handover.CandidateStatus, highestLSN postgres.LSN) []Standby {
	var all []Standby
	for _, p := range prospects {
		lsn := p.Answer.Position.LSN
		all = append(all, Standby{Name: p.Name, Objection: p.Why, LSN: lsn, Behind: uint64(highestLSN - lsn)})
	}
	slices.SortStableFunc(all, func(x, y Standby) int { return cmp.Compare(y.LSN, x.LSN) })
	return all
}
