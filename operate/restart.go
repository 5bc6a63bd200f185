package operate

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// RestartOptions say which servers are restarted, and how. The zero value restarts all of them now,
// each in its role, so writes stop while the leader's is down: most callers want Rolling.
type RestartOptions struct {
	// Members are the names of the members to consider. If empty, all are.
	Members []string
	// IncludePaused also restarts members that are in maintenance, although an operator may be
	// working on their files.
	IncludePaused bool
	// Pending keeps only the members with settings that wait for a restart, however recent the
	// change. The call fails on a member that cannot confirm whether it has any. Patroni and
	// releases before 0.4.0 never can: they are judged by their member keys, with a [Warning].
	Pending bool
	// Below keeps only the members whose PostgreSQL is older than this release, such as "17.6".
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

	Progress func(Progress)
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
		phases, _ := planPhases(plan.keys, plan.members)
		err = c.restartRolling(ctx, plan.keys, phases, o)
	default:
		restart := func(m dcs.Member) (result, error) { return c.restartOne(ctx, m, o) }
		err = memberWork{name: "restart", report: o.Progress, do: restart}.run(ctx, plan.members)
	}
	return c.checkUnconfirmed(ctx, plan, err, o.Progress)
}

// PlanRestart returns the members that [Cluster.Restart] would consider now, sorted by name, and
// reports the same notices. It changes nothing. Below is judged only at each member's turn. With
// Pending, the result includes the members on which Restart would fail for lack of a confirmation.
func (c *Cluster) PlanRestart(ctx context.Context, o RestartOptions) ([]string, error) {
	plan, err := c.planRestart(ctx, o)
	return slices.Compact(slices.Sorted(slices.Values(append(namesOf(plan.members), plan.undecided...)))), err
}

// restartPlan says which members a restart concerns.
type restartPlan struct {
	keys    dcs.Cluster
	members []dcs.Member // to be restarted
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
	plan := restartPlan{keys: keys, members: members}
	if !o.At.IsZero() || len(members) == 0 { // a scheduled restart checks Pending when it runs
		return plan, nil
	}
	if o.Pending || o.Rolling {
		if plan, err = c.planByLatestSettings(ctx, plan, o); err != nil {
			return restartPlan{}, err
		}
	}
	switch _, why := planPhases(plan.keys, plan.members); {
	case why == "" || len(plan.members) == 0:
	case o.Rolling:
		report.printf(Notice, "", "%s", why)
	default:
		report.printf(Notice, "",
			"standbys apply a lowered value only after their leader runs with it: --rolling follows that order")
	}
	return plan, nil
}

func (o RestartOptions) check(keys dcs.Cluster) error {
	switch {
	case o.Timeout < 0:
		return refuse(InvalidOptions, "the timeout of a restart cannot be negative")
	case o.At.IsZero():
	case o.Rolling:
		return refuse(InvalidOptions, "a rolling restart cannot be scheduled")
	case overview.SettingsOf(keys.Config).Paused:
		return refuse(WrongState, "Can't schedule restart in the paused state")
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
	return result{Done, message + m.Name}, op.Restart(ctx, m.Data.APIURL, req)
}
