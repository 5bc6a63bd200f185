package operate

import (
	"cmp"
	"context"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/tags"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restjson"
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
	Name      string
	Objection Objection    // why it would not take over; zero if it could
	LSN       postgres.LSN // the end of its WAL; zero if unknown
	Behind    uint64       // the bytes from there to the end of all known WAL
	// CannotArchive says that the leader archives its WAL, and this member could not. That does not
	// stop a change of leader.
	CannotArchive bool
	// LacksLocale says that it lacks the locale of a database, and rejects connections to it. That
	// does not stop a change of leader either.
	LacksLocale bool
	// LastChoice says why other members are preferred to it, as a phrase that follows its name. It
	// is empty if the member is fit. That does not stop a change of leader either.
	LastChoice string
}

// PlanSwitchover is the dry run of [Cluster.Switchover]. It polls the members as the leader would,
// has them try their logins to each other and their access to the WAL archive, and changes nothing.
// Like the leader, it waits up to twice handover_timeout for a candidate that is about to be ready.
// It ignores At and Confirm.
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
		err = cmp.Or(c.checkSite(), c.checkLeader(keys))
	}
	if err != nil {
		return HandoverPlan{}, err
	}
	a, err := c.assess(ctx, c.withoutDeadKey(keys))
	if err != nil {
		return HandoverPlan{}, err
	}
	a.ExcludeUnfollowable(c.tryLogins(ctx, a.Cluster))
	cannotArchive := c.tryArchive(ctx, a.Cluster)
	c.excludeCascading(ctx, &a)
	plan := HandoverPlan{Successors: successors(a), Standbys: standbysOf(a)}
	for i, s := range plan.Standbys {
		plan.Standbys[i].CannotArchive = slices.Contains(cannotArchive, s.Name)
	}
	if choice := a.Choice(); c.Site != "" && choice != "" {
		plan.Successors = []string{choice}
	}
	for _, f := range a.CommitsAfter(c.action, new(overview.InForce(a.Cluster)), plan.Successors) {
		c.report().printf(Warning, "", "%v", f)
	}
	switch required := c.whyCandidateRequired(a.Cluster); {
	case required != "":
		plan.Refusal = refuse(InvalidOptions, "%s", required)
	case len(plan.Successors) == 0:
		plan.Refusal = refuse(NoCandidate, "%s", cmp.Or(a.Refusal, "no member is eligible for "+
			"promotion")).against(a.Objections())
	default:
		plan.Refusal = c.predictRefusal(ctx, a.Cluster)
	}
	return plan, ctx.Err()
}

// predictRefusal returns the refusal of a change whose candidate is eligible, or nil.
func (c leaderChange) predictRefusal(ctx context.Context, keys dcs.Cluster) *Refusal {
	why := handover.WhyCannotAssume(keys, c.action, c.Candidate, c.AssumeStopped)
	if why == "" && c.action == handover.Failover {
		why = handover.WhyFailsafeRefuses(ctx, c.client, keys, c.Candidate, c.AssumeStopped)
	}
	if why == "" {
		return nil
	}
	return refuse(WrongState, "%s", why)
}

// assess finds out what the leader would say about each member.
func (c leaderChange) assess(ctx context.Context, keys dcs.Cluster) (handover.Assessment, error) {
	return handover.Assessor{
		Request: handover.Request{
			Action: c.action, Candidate: c.Candidate, Site: c.Site, AllowSlotLoss: c.AllowSlotLoss,
		},
		Peers: c.client, Load: c.Keys, Settings: new(overview.InForce(keys)), Everybody: true,
	}.Assess(ctx, keys)
}

// excludeCascading objects to an asynchronous candidate that streams from another standby. The
// leader would have to make it synchronous first, and cannot.
func (c leaderChange) excludeCascading(ctx context.Context, a *handover.Assessment) {
	leader, ok := memberNamed(a.Cluster, a.Cluster.LeaderName())
	if !ok || c.action != handover.Switchover {
		return
	}
	for i := range a.Prospects {
		p := &a.Prospects[i]
		name, from := p.Member.Name, tags.ReplicateFrom(p.Member.Data.Tags)
		if from == "" || p.Objection.Stands() || !handover.IsAsynchronous(a.Cluster, name) {
			continue
		}
		// The member ignores its tag while that standby is down, so only the leader knows.
		st, err := c.statusOf(ctx, leader)
		isSender := func(r restjson.Replication) bool { return postgres.IsApplicationOf(r.Application, name) }
		if err == nil && !slices.ContainsFunc(st.Replication, isSender) {
			p.Objection = takeover.Objection{
				Kind: takeover.NotSynchronous, Text: "is asynchronous, and streams from " + from + " (replicatefrom)",
			}
		}
	}
}

// whyCandidateRequired returns why the change is refused for want of a candidate, or "".
func (c leaderChange) whyCandidateRequired(keys dcs.Cluster) string {
	switch {
	case c.Candidate != "" || c.Site != "":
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
			c.report().printf(Notice, r.Member.Name, "authentication of %s was not tested: "+
				"%s", r.Member.Name, r.Problem)
		}
	}
	c.warnOfSelfChecks(keys, finding.ReplicationLoginFails)
	if c.action != handover.Switchover {
		return nil
	}
	return unfollowable
}

// tryArchive reports and returns the standbys that could not archive WAL after their promotion.
func (c leaderChange) tryArchive(ctx context.Context, keys dcs.Cluster) (unable []string) {
	asked := slices.DeleteFunc(slices.Clone(keys.Members), func(m dcs.Member) bool {
		return c.Candidate != "" && m.Name != c.Candidate && m.Name != keys.LeaderName()
	})
	checks := doctor.CheckArchiveAccess(ctx, c.get, keys.LeaderName(), asked, doctor.SlowArchiveTimeout)
	for _, f := range doctor.ArchiveFindings(checks) {
		kind := Notice
		if f.Severity != finding.Info {
			kind, unable = Warning, append(unable, f.Member)
		}
		c.report().printf(kind, f.Member, "%v", f)
	}
	for _, check := range checks {
		if check.Outcome == doctor.Unknown {
			c.report().printf(Warning, check.Member, "it is unknown whether %s could archive WAL: %s",
				check.Member, check.Detail)
		}
	}
	return unable
}

// successors returns those of the fit members that the leader would prefer.
func successors(a handover.Assessment) []string {
	var names []string
	for _, p := range a.Fit() {
		names = append(names, p.Member.Name)
	}
	return handover.Preferred(&a.Cluster, names)
}

func standbysOf(a handover.Assessment) []Standby {
	end := postgres.LSN(a.Cluster.Status.Optime)
	for _, p := range a.Prospects {
		end = max(end, p.Answer.Position.LSN)
	}
	var all []Standby
	for _, p := range a.Prospects {
		if name, lsn := p.Member.Name, p.Answer.Position.LSN; name != a.Cluster.LeaderName() {
			unfit := takeover.UnfitnessOf(&p.Member)
			_, handicap := unfit.Handicap()
			all = append(all, Standby{
				Name: name, Objection: objectionOf(p.Objection), LSN: lsn, Behind: uint64(end - lsn),
				LacksLocale: unfit.Has(takeover.LocaleMissing), LastChoice: handicap,
			})
		}
	}
	slices.SortStableFunc(all, func(x, y Standby) int { return cmp.Compare(y.LSN, x.LSN) })
	return all
}
