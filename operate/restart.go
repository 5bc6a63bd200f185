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
	// Pending keeps only the members with settings that wait for a restart.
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

	Progress func(Progress)
}

// Restart restarts the PostgreSQL of members, one after the other. It returns when each accepts
// connections again, or has scheduled its restart. It is no error if no member matches the options.
// After a failure on a member the error is a [*MembersError].
func (c *Cluster) Restart(ctx context.Context, o RestartOptions) error {
	keys, members, err := c.planRestart(ctx, o)
	if err != nil || len(members) == 0 {
		return err
	}
	if o.Rolling {
		phases, _ := planPhases(keys, members)
		return c.restartRolling(ctx, keys, phases, o)
	}
	restart := func(m dcs.Member) (result, error) { return c.restartOne(ctx, m, o) }
	return memberWork{name: "restart", report: o.Progress, do: restart}.run(ctx, members)
}

// PlanRestart returns the members that [Cluster.Restart] would consider now, sorted by name, and
// reports the same notices. It changes nothing. Below is judged only at each member's turn.
func (c *Cluster) PlanRestart(ctx context.Context, o RestartOptions) ([]string, error) {
	_, members, err := c.planRestart(ctx, o)
	return namesOf(members), err
}

func (c *Cluster) planRestart(ctx context.Context, o RestartOptions) (dcs.Cluster, []dcs.Member, error) {
	keys, members, err := c.loadMembers(ctx, o.Members)
	if err == nil {
		err = o.check(keys)
	}
	if err != nil {
		return keys, nil, err
	}
	report, isNow := reporter(o.Progress), o.At.IsZero()
	if !o.IncludePaused {
		members = withoutPaused(keys, members, report)
	}
	if o.Pending && isNow && len(members) > 0 { // a scheduled restart checks this when it runs
		members = slices.DeleteFunc(members, func(m dcs.Member) bool { return !m.Data.PendingRestart })
		if len(members) == 0 {
			report.printf(Skipped, "", "No member has settings that wait for a restart")
		}
	}
	switch _, why := planPhases(keys, members); {
	case why == "" || !isNow || len(members) == 0:
	case o.Rolling:
		report.printf(Notice, "", "%s", why)
	default:
		report.printf(Notice, "",
			"standbys apply a lowered value only after their leader runs with it: --rolling follows that order")
	}
	return keys, members, nil
}

func (o RestartOptions) check(keys dcs.Cluster) error {
	switch {
	case o.Timeout < 0:
		return refuse(InvalidOptions, "the timeout of a restart cannot be negative")
	case o.At.IsZero():
	case o.Rolling:
		return refuse(InvalidOptions, "a rolling restart cannot be scheduled")
	case overview.ModeOf(keys.Config).Paused:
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
	paused := overview.PausedMembers(keys.Config)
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
		if o.ReplaceScheduled && len(m.Data.ScheduledRestart) > 0 {
			if err := op.CancelRestart(ctx, m.Data.APIURL); err != nil {
				reporter(o.Progress).failed(m.Name, cancelRestartWork, err)
			}
		}
	}
	req := restclient.RestartRequest{At: o.At, Below: o.Below, Pending: o.Pending, Timeout: o.Timeout}
	return result{Done, message + m.Name}, op.Restart(ctx, m.Data.APIURL, req)
}
