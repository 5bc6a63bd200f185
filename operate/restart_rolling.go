package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/rest/restclient"
)

const (
	// defaultRestartTimeout is how long a member may take to stream again.
	defaultRestartTimeout = 5 * time.Minute
	// syncStandbyTimeout is how long a restarted standby may take to become synchronous again.
	syncStandbyTimeout = time.Minute
	// memberPollInterval is how often a restarting member is polled.
	memberPollInterval = 500 * time.Millisecond
)

// rollingRestart is the state of a rolling restart.
type rollingRestart struct {
	*Cluster
	options      RestartOptions
	report       reporter
	timeout      time.Duration
	minReplayLSN uint64 // WAL position that a standby must replay before its restart, 0 for any
}

// restartRolling restarts the members one after the other, phase by phase. It stops at the first
// member that does not come back, or only with its previous settings or an older release.
func (c *Cluster) restartRolling(ctx context.Context, phases []restartPhase, o RestartOptions) error {
	t := &rollingRestart{Cluster: c, options: o, report: o.Progress, timeout: cmp.Or(o.Timeout, defaultRestartTimeout)}
	for len(phases) > 0 {
		members := phases[0].members
		if len(members) == 0 {
			phases = phases[1:]
			continue
		}
		keys, next, err := t.nextMember(ctx, members)
		if err != nil {
			return &MembersError{NotTried: namesOf(remainingMembers(phases)), cause: err}
		}
		name := members[next].Name
		r, err := t.restartMember(ctx, keys, name, phases[0].inPlace)
		if err != nil {
			return t.stop(ctx, phases, name, fromMember(err))
		}
		t.report.send(Progress{Kind: r.kind, Member: name, Message: r.message})
		phases[0].members = slices.Concat(members[:next], members[next+1:])
	}
	return nil
}

// nextMember returns the index of the member whose turn it is, and the keys from just before it.
// The leader is the last, and may have changed, also while BeforeMember ran.
func (t *rollingRestart) nextMember(ctx context.Context, members []dcs.Member) (dcs.Cluster, int, error) {
	for allowed := -1; ; {
		keys, err := t.Keys(ctx)
		next := max(slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name != keys.LeaderName() }), 0)
		if err == nil {
			next = stalledFirst(keys, members, next)
		}
		if err != nil || next == allowed {
			return keys, next, err
		}
		if err := t.beforeRestart(ctx, members[next].Name, t.options); err != nil {
			return keys, next, err
		}
		allowed = next
	}
}

// stop returns the error for a restart that ends at the member name.
func (t *rollingRestart) stop(ctx context.Context, phases []restartPhase, name string, err error) error {
	if ctx.Err() == nil {
		t.report.failed(name, "restart", err)
	}
	others := slices.DeleteFunc(namesOf(remainingMembers(phases)), func(n string) bool { return n == name })
	return &MembersError{Failed: map[string]error{name: err}, NotTried: others, cause: ctx.Err()}
}

// handsOver reports whether the leader has to hand over in one of the phases.
func handsOver(keys dcs.Cluster, phases []restartPhase) bool {
	leads := func(m dcs.Member) bool { return m.Name == keys.LeaderName() }
	return slices.ContainsFunc(phases, func(p restartPhase) bool {
		return !p.inPlace && slices.ContainsFunc(p.members, leads)
	})
}

// checkSuccessor fails if no member can take the leader's place. Only lasting reasons count: a
// standby's own restart may mend the others.
func checkSuccessor(keys dcs.Cluster) error {
	if len(handover.Eligible(keys)) == 0 {
		return noSuccessor(keys, handover.Exclusions(keys))
	}
	return nil
}

func noSuccessor(keys dcs.Cluster, objections map[string]takeover.Objection) error {
	delete(objections, keys.LeaderName())
	return refuse(NoCandidate, "no other member is eligible to replace the leader %s, so writes would be "+
		"unavailable: restart it without --rolling", keys.LeaderName()).against(objections)
}

// restartMember restarts the member and waits until it has its role again, or is a standby if it
// handed over.
func (t *rollingRestart) restartMember(
	ctx context.Context, keys dcs.Cluster, name string, inPlace bool,
) (result, error) {
	m, ok := memberNamed(keys, name)
	if !ok {
		return result{}, errors.New("it is no longer a member")
	}
	before, err := t.statusOf(ctx, m)
	if err != nil {
		return result{}, err
	}
	below, _ := restapi.ParseRelease(t.options.Below) // checked before; 0 if there is none
	if below != 0 && before.ServerVersion >= int(below) {
		const format = "No restart needed on member %s: it runs PostgreSQL %s or newer"
		return result{Skipped, fmt.Sprintf(format, name, t.options.Below)}, nil
	}
	if name != keys.LeaderName() || !inPlace {
		if err := t.awaitOtherStandbys(ctx, keys, name); err != nil {
			return result{}, err
		}
	}
	done := result{Done, "restart on member " + name}
	if name != keys.LeaderName() || inPlace {
		err = t.restartInPlace(ctx, m, before)
	} else {
		done.message += ", which is a standby now"
		err = t.restartAsStandby(ctx, m, before)
	}
	if err == nil && below != 0 {
		err = t.checkRelease(ctx, m, int(below))
	}
	if err != nil {
		return result{}, err
	}
	return done, t.checkSettings(ctx, m, before)
}

// checkRelease fails if the member has come back with a release that is older than wanted.
func (t *rollingRestart) checkRelease(ctx context.Context, m dcs.Member, wanted int) error {
	var runs int
	err := t.await(ctx, m, "it has not reported its PostgreSQL version", func(now restclient.Status) bool {
		runs = now.ServerVersion
		return runs != 0
	})
	if err != nil || runs >= wanted {
		return err
	}
	return fmt.Errorf("it runs PostgreSQL %s after its restart: install %s on its host, in postgresql.bin_dir",
		postgres.Version(runs), t.options.Below)
}

// restartAsStandby lets the leader m hand over, and waits until it runs a new server process.
func (t *rollingRestart) restartAsStandby(ctx context.Context, m dcs.Member, before restclient.Status) error {
	if err := t.handOver(ctx, m); err != nil {
		return err
	}
	if before.Role == dcs.RoleStandbyLeader { // it hands over without a stop
		return t.restartInPlace(ctx, m, before)
	}
	return t.awaitStandby(ctx, m, before)
}

// checkSettings fails if the member has come back with its previous settings. One that ran with
// them before is accepted, unless the restart is meant to apply settings.
func (t *rollingRestart) checkSettings(ctx context.Context, m dcs.Member, before restclient.Status) error {
	if fallbackOf(before) != "" && !t.options.Pending {
		return nil
	}
	t.observeAgain(ctx, m)
	var why string
	err := t.await(ctx, m, "it has not reported its active settings", func(now restclient.Status) bool {
		why = fallbackOf(now)
		return true
	})
	if err != nil || why == "" {
		return err
	}
	return errors.New(why)
}

// handOver lets another member take the place of the leader m. It first waits until /sync lists a
// standby that may lead. A timeout is not an error there: the leader then refuses, and says why.
func (t *rollingRestart) handOver(ctx context.Context, m dcs.Member) error {
	keys, _, err := t.awaitKeys(ctx, min(t.timeout, syncStandbyTimeout), hasSynchronousSuccessor)
	if err != nil {
		return err
	}
	candidate, err := t.successor(ctx, keys)
	if err != nil {
		return err
	}
	message, err := t.operatorOf(m).Switchover(ctx, restclient.HandoverRequest{Leader: m.Name, Candidate: candidate})
	if err != nil {
		return fmt.Errorf("switchover before its restart: %w", err)
	}
	t.report.printf(Step, m.Name, "%s", message)
	return nil
}

// successor returns the member to name in the switchover. Only maintenance mode demands one.
// Otherwise the leader chooses.
func (t *rollingRestart) successor(ctx context.Context, keys dcs.Cluster) (string, error) {
	if len(handover.Eligible(keys)) == 0 {
		return "", noSuccessor(keys, handover.Exclusions(keys))
	}
	if !isPaused(keys) {
		return "", nil
	}
	a, err := leaderChange{Cluster: t.Cluster, action: handover.Switchover}.assess(ctx, keys)
	switch fit := a.Fit(); {
	case err != nil:
		return "", err
	case len(fit) > 0:
		return handover.Best(fit).Member.Name, nil
	}
	return "", noSuccessor(keys, a.Objections())
}

// hasSynchronousSuccessor is also true if the cluster needs none.
func hasSynchronousSuccessor(keys dcs.Cluster) bool {
	return keys.Sync == nil || keys.Sync.Leader == "" ||
		slices.ContainsFunc(handover.Eligible(keys), synchronous.ParseNames(keys.Sync.Standby).Has)
}

// restartInPlace restarts the member without a change of role.
func (t *rollingRestart) restartInPlace(ctx context.Context, m dcs.Member, before restclient.Status) error {
	leads := before.Role == dcs.RolePrimary
	if !leads && t.minReplayLSN > 0 {
		caughtUp := func(now restclient.Status) bool {
			leads = now.Role == dcs.RolePrimary
			return leads || now.XLog != nil && now.XLog.Replayed >= t.minReplayLSN
		}
		const problem = "it has not replayed the WAL that the leader has written since its restart"
		if err := t.await(ctx, m, problem, caughtUp); err != nil {
			return err
		}
		if leads {
			return errors.New("it was elected meanwhile, so its restart would stop all writes")
		}
	}
	req := restclient.RestartRequest{Timeout: t.options.Timeout}
	if err := t.operatorOf(m).Restart(ctx, m.Data.APIURL, req); err != nil {
		return err
	}
	if !leads {
		return t.awaitStandby(ctx, m, before)
	}
	return t.await(ctx, m, "it has not come back", func(now restclient.Status) bool {
		if !hasRestarted(before, now) || now.XLog == nil {
			return false
		}
		if now.XLog.Location != nil { // else another member leads now, and this one follows it
			t.minReplayLSN = *now.XLog.Location
		}
		return true
	})
}

// awaitStandby waits until the member runs a new server process. If it was streaming or was the
// primary, it must also stream. Exceptions are a member that was elected meanwhile, which has no
// upstream, and a delayed standby, which may not stream for hours.
func (t *rollingRestart) awaitStandby(ctx context.Context, m dcs.Member, before restclient.Status) error {
	streams := before.ReplicationState == "streaming" || before.Role == dcs.RolePrimary
	return t.await(ctx, m, "it has not come back", func(now restclient.Status) bool {
		return hasRestarted(before, now) &&
			(now.ReplicationState == "streaming" || !streams || isLeader(now) || now.TanistDelayed)
	})
}

// await polls the member until wanted returns true. otherwise describes the problem on a timeout.
func (t *rollingRestart) await(
	ctx context.Context, m dcs.Member, otherwise string, wanted func(now restclient.Status) bool,
) error {
	var now restclient.Status
	var problem error
	done, err := poll(ctx, memberPollInterval, t.timeout, func() (bool, error) {
		now, problem = t.statusOf(ctx, m)
		return problem == nil && wanted(now), nil
	})
	if done || err != nil {
		return err
	}
	if problem == nil {
		problem = fmt.Errorf("it is %s, and replicates: %s", now.State, cmp.Or(now.ReplicationState, "not at all"))
	}
	return fmt.Errorf("%s within %s: %w", otherwise, t.timeout, problem)
}

// hasRestarted reports whether the member runs a different server process than before.
func hasRestarted(before, now restclient.Status) bool {
	return now.State == dcs.StateRunning &&
		now.PostmasterStartTime != "" &&
		now.PostmasterStartTime != before.PostmasterStartTime
}

// isLeader reports whether the member is a primary or a standby leader.
func isLeader(s restclient.Status) bool {
	return s.Role == dcs.RolePrimary || s.Role == dcs.RoleStandbyLeader
}
