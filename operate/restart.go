package operate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// RestartOptions say which servers are restarted, and how. The zero value restarts all of them now,
// each in its role, so writes stop while the leader's is down: most callers want Rolling.
type RestartOptions struct {
	// Members are the names of the members to consider. If empty, all are.
	Members []string
	// IncludePaused also restarts single members that are paused, although an operator may be
	// working on their files. Without it they are skipped.
	IncludePaused bool
	// InMaintenance allows the restart while the whole cluster is paused. Without it that is
	// refused, and a pause that begins later stops the restart before the next member.
	InMaintenance bool
	// Pending keeps only the members with settings that wait for a restart, however recent the
	// change. The call fails on a member that cannot confirm whether it has any. Patroni and
	// releases before 0.4.0 never can: they are judged by their member keys, with a [Warning].
	// The call also fails on a member that comes back with its previous settings.
	Pending bool
	// Below keeps only the members whose PostgreSQL is older than this release, such as "17.6".
	// A rolling restart stops at a member that is still older afterwards.
	Below string

	// Rolling lets writes pause only for a switchover: the standbys are restarted one after the
	// other, then the leader hands over and comes back as a standby. It stops at the first member
	// that does not come back. Where a size of shared memory, such as max_connections, is lowered,
	// the leader is restarted first and in place, as standbys must not have less than it.
	Rolling bool
	// At schedules the restart, which then cannot be Rolling. If zero, it takes place now.
	At time.Time
	// ReplaceScheduled lets a restart for At take the place of one that is scheduled already.
	ReplaceScheduled bool
	// Timeout is how long a member may take; another may take a leader's place then. If zero, that
	// is primary_start_timeout, and a rolling restart waits five minutes for each member.
	Timeout time.Duration
	// ApplyTimeout is how long members get to apply the latest settings before a restart that is
	// Pending or Rolling judges them. If zero, it is loop_wait and five seconds.
	ApplyTimeout time.Duration

	// BeforeMember, if not nil, is called before each member's turn. Its error stops the restart
	// there, with no member half done, and is wrapped by the [*MembersError].
	BeforeMember func(name string) error
	Progress     func(Progress)
}

// Restart restarts the PostgreSQL of members, one after the other. It returns when each accepts
// connections again, or has scheduled its restart. It is no error if no member matches the options.
// After a failure on a member the error is a [*MembersError].
func (c *Cluster) Restart(ctx context.Context, o RestartOptions) error {
	plan, err := c.planRestart(ctx, o)
	switch {
	case err != nil:
		return err
	case len(plan.members) == 0:
	case o.Rolling:
		err = c.restartRolling(ctx, plan.phases, o)
	default:
		err = memberWork{
			name: "restart", report: o.Progress,
			before: func(m dcs.Member) error { return c.beforeRestart(ctx, m.Name, o) },
			do:     func(m dcs.Member) (result, error) { return c.restartOne(ctx, m, o) },
		}.run(ctx, plan.members)
	}
	return c.checkUnconfirmed(ctx, plan, err, o.Progress)
}

// RestartPlan says what [Cluster.Restart] would do now.
type RestartPlan struct {
	// Order has the members in the order of their restarts; one may be there twice. It is empty if
	// none matches. The option Below is judged only at each member's turn. With Pending, the last
	// are those that have not confirmed whether they have settings that wait.
	Order []string
	// HandsOver is true if the leader would hand over, so that writes pause for a switchover.
	HandsOver bool
	// StopsWrites is true if the leader would be restarted in its role.
	StopsWrites bool
}

// PlanRestart is the dry run of [Cluster.Restart], with the same notices and the same [*Refusal].
// It changes nothing, so it cannot show whether the members accept the login of [Options.Client].
func (c *Cluster) PlanRestart(ctx context.Context, o RestartOptions) (RestartPlan, error) {
	plan, err := c.planRestart(ctx, o)
	if err != nil {
		return RestartPlan{}, err
	}
	var shown RestartPlan
	for _, phase := range plan.phases {
		leader, others := splitLeader(plan.keys, phase.members)
		shown.Order = append(shown.Order, namesOf(slices.Concat(others, leader))...)
		shown.HandsOver = shown.HandsOver || len(leader) > 0 && !phase.inPlace
		shown.StopsWrites = shown.StopsWrites || len(leader) > 0 && phase.inPlace
	}
	if !o.Rolling {
		shown.Order = namesOf(plan.members)
		shown.StopsWrites = slices.Contains(shown.Order, plan.keys.LeaderName())
	}
	for _, name := range plan.undecided {
		if !slices.Contains(shown.Order, name) {
			shown.Order = append(shown.Order, name)
		}
	}
	return shown, nil
}

// restartPlan says which members a restart concerns.
type restartPlan struct {
	keys    dcs.Cluster
	members []dcs.Member   // to be restarted
	phases  []restartPhase // only of a rolling restart
	// undecided have not confirmed their pending restarts, and unable never can and are skipped.
	// Both are looked at again at the end.
	undecided, unable []string
}

func (c *Cluster) planRestart(ctx context.Context, o RestartOptions) (restartPlan, error) {
	keys, members, err := c.loadMembers(ctx, o.Members)
	if err == nil {
		err = o.check(keys)
	}
	if err != nil {
		return restartPlan{}, err
	}
	report := reporter(o.Progress)
	if !o.IncludePaused {
		members = withoutPaused(keys, members, report)
	}
	if o.Rolling {
		members = withoutKeeper(members, report)
	}
	if isPaused(keys) && keys.LeaderName() == "" {
		report.printf(Warning, "", "the cluster has no leader, and there is no election in maintenance mode, so a "+
			"former primary may start as a standby; to elect a primary then, run tanistctl resume")
	}
	plan := restartPlan{keys: keys, members: members}
	if !o.At.IsZero() || len(members) == 0 { // a scheduled restart checks Pending when it runs
		return plan, nil
	}
	if o.Pending || o.Rolling {
		if plan, err = c.planByLatestSettings(ctx, plan, o); err != nil {
			return restartPlan{}, err
		}
	}
	phases, why := planPhases(plan.keys, plan.members)
	if o.Rolling {
		plan.phases = phases
	} else if why != "" {
		why = "standbys apply a lowered value only after their leader runs with it: --rolling follows that order"
	} else if _, raised := sharedMemoryChanges(plan.keys, plan.keys.LeaderName()); len(raised) > 0 {
		// After the leader, standbys would restart by themselves, and refuse our request.
		leader, others := splitLeader(plan.keys, plan.members)
		plan.members = slices.Concat(others, leader)
	}
	if why != "" && len(plan.members) > 0 {
		report.printf(Notice, "", "%s", why)
	}
	if !handsOver(plan.keys, plan.phases) {
		return plan, nil
	}
	warnOfScheduledSwitchover(plan.keys, report)
	return plan, checkSuccessor(plan.keys)
}

// beforeRestart returns why the restart must stop before the member's turn, or nil.
func (c *Cluster) beforeRestart(ctx context.Context, name string, o RestartOptions) error {
	if o.BeforeMember != nil {
		if err := o.BeforeMember(name); err != nil {
			return err
		}
	}
	if o.InMaintenance && o.IncludePaused {
		return nil
	}
	keys, err := c.Keys(ctx)
	switch s := overview.InForce(keys); {
	case err != nil:
		return err
	case s.Paused && !o.InMaintenance:
		return errors.New("the cluster was paused meanwhile")
	case slices.Contains(s.PausedMembers, name) && !o.IncludePaused:
		return errors.New(name + " was paused meanwhile")
	}
	return nil
}

func (o RestartOptions) check(keys dcs.Cluster) error {
	switch {
	case o.Timeout < 0:
		return refuse(InvalidOptions, "the timeout of a restart cannot be negative")
	case o.Rolling && !o.At.IsZero():
		return refuse(InvalidOptions, "a rolling restart cannot be scheduled")
	case !overview.SettingsOf(keys.Config).Paused:
	case !o.At.IsZero():
		return refuse(WrongState, "Can't schedule restart in the paused state")
	case !o.InMaintenance:
		return refuse(WrongState, "the cluster is paused").hinted("resume it first, or set InMaintenance")
	}
	if o.Below != "" {
		if _, err := restapi.ParseRelease(o.Below); err != nil {
			return refuseFor(InvalidOptions, err)
		}
	}
	return nil
}

func withoutPaused(keys dcs.Cluster, members []dcs.Member, report reporter) []dcs.Member {
	paused := overview.SettingsOf(keys.Config).PausedMembers
	return slices.DeleteFunc(members, func(m dcs.Member) bool {
		skipped := slices.Contains(paused, m.Name)
		if skipped {
			report.printf(Notice, m.Name, "%s is paused and is skipped; name it to include it", m.Name)
		}
		return skipped
	})
}

// withoutKeeper leaves out a member whose server stays stopped for the rollback of an upgrade.
func withoutKeeper(members []dcs.Member, report reporter) []dcs.Member {
	isKept := func(f finding.Finding) bool { return f.Kind == finding.UpgradeKept }
	return slices.DeleteFunc(members, func(m dcs.Member) bool {
		skipped := slices.ContainsFunc(m.Data.TanistFindings, isKept)
		if skipped {
			report.printf(Notice, m.Name, "%s is skipped: it keeps its old data for a rollback of the upgrade", m.Name)
		}
		return skipped
	})
}

// restartOne sends the request to a member, which checks its conditions.
func (c *Cluster) restartOne(ctx context.Context, m dcs.Member, o RestartOptions) (result, error) {
	op, message := c.operatorOf(m), "restart on member "
	if !o.At.IsZero() {
		message = "restart scheduled on member "
		if o.ReplaceScheduled {
			if _, err := c.cancelRestartOn(ctx, m); err != nil {
				reporter(o.Progress).failed(m.Name, cancelRestartWork, err)
			}
		}
	}
	req := restclient.RestartRequest{At: o.At, Below: o.Below, Pending: o.Pending, Timeout: o.Timeout}
	err := op.Restart(ctx, m.Data.APIURL, req)
	if err == nil && o.At.IsZero() {
		err = c.checkFallback(ctx, m, o)
	}
	return result{Done, message + m.Name}, err
}
