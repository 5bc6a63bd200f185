package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// restartRolling restarts the members one after the other, phase by phase. It stops at the first
// member that does not come back.
func (a *app) restartRolling(ctx context.Context, scope string, phases []restartPhase, r restartOptions) error {
	client, err := a.restClient()
	if err != nil {
		return err
	}
	if err := a.checkSuccessor(ctx, scope, phases); err != nil { // before anything is restarted
		return err
	}
	roll := &rollingRestart{app: a, client: client, scope: scope, options: r, timeout: defaultRestartTimeout}
	if r.request.Timeout > 0 {
		roll.timeout = r.request.Timeout
	}
	for len(phases) > 0 {
		members := phases[0].members
		if len(members) == 0 {
			phases = phases[1:]
			continue
		}
		c, err := a.load(ctx, scope) // the leader may have changed
		if err != nil {
			roll.printRemaining(phases, "Fix the cause, then continue")
			return err
		}
		next := max(slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name != leaderOf(c) }), 0)
		done, err := roll.restartMember(ctx, c, members[next].Name, phases[0].inPlace)
		if ctx.Err() != nil {
			roll.printRemaining(phases, "Continue")
			return errAborted
		}
		if err != nil {
			a.reportFailure("restart", members[next].Name, err)
			roll.printRemaining(phases, "Fix the cause, then continue")
			return errReported
		}
		fmt.Fprintln(a.out, done)
		phases[0].members = slices.Concat(members[:next], members[next+1:])
	}
	return nil
}

// checkSuccessor fails if the leader has to hand over and no member can take its place.
func (a *app) checkSuccessor(ctx context.Context, scope string, phases []restartPhase) error {
	c, err := a.load(ctx, scope)
	if err != nil {
		return err
	}
	leads := func(m dcs.Member) bool { return m.Name == leaderOf(c) }
	handsOver := func(p restartPhase) bool { return !p.inPlace && slices.ContainsFunc(p.members, leads) }
	if slices.ContainsFunc(phases, handsOver) {
		_, err = successor(c)
	}
	return err
}

// namesAsArgs joins the names of members with spaces, for a command line.
func namesAsArgs(members []dcs.Member) string {
	text := ""
	for i, m := range members {
		if i > 0 {
			text += " "
		}
		text += m.Name
	}
	return text
}

// defaultRestartTimeout is how long a member may take to stream again, unless --timeout is given.
const defaultRestartTimeout = 5 * time.Minute

// rollingRestart is the state of a rolling restart.
type rollingRestart struct {
	*app
	client       *restclient.Client // for the member whose turn it is
	scope        string
	options      restartOptions
	timeout      time.Duration
	minReplayLSN uint64 // WAL position that a standby must replay before its restart, 0 for any
}

// printRemaining prints the command that restarts the remaining members with the same options.
func (t *rollingRestart) printRemaining(phases []restartPhase, advice string) {
	left, when := remainingMembers(phases), t.options.request
	command := "tanistctl restart " + t.scope + " " + namesAsArgs(left) + " --rolling"
	if when.Pending {
		command += " --pending"
	}
	if when.Below != "" {
		command += " --pg-version " + when.Below
	}
	if when.Timeout > 0 {
		command += " --timeout " + strconv.FormatFloat(when.Timeout.Seconds(), 'f', -1, 64)
	}
	fmt.Fprintf(t.out, "Not restarted: %s. %s with: %s\n", namesOf(left), advice, command)
}

// restartMember restarts the member and waits until it has its role again, or is a standby if it
// handed over. It returns the message to print.
func (t *rollingRestart) restartMember(ctx context.Context, c dcs.Cluster, name string, inPlace bool) (string, error) {
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return "", errors.New("it is no longer a member")
	}
	url := c.Members[at].Data.APIURL
	t.client = t.client.ForMember(name)
	before, err := statusOf(ctx, t.client, url)
	if err != nil {
		return "", err
	}
	if below, _ := restapi.ParseRelease(t.options.request.Below); below != 0 && before.ServerVersion >= int(below) {
		return fmt.Sprintf("No restart needed on member %s: it runs PostgreSQL %s or newer",
			name, t.options.request.Below), nil
	}
	if name != leaderOf(c) || inPlace {
		return "Success: restart on member " + name, t.restartInPlace(ctx, url, before)
	}
	if c, err = t.awaitSynchronousSuccessor(ctx, c); err != nil {
		return "", err
	}
	candidate, err := successor(c)
	if err != nil {
		return "", err
	}
	if !overview.ModeOf(c.Config).Paused {
		candidate = "" // let the member with the most WAL win
	}
	req := restclient.HandoverRequest{Leader: name, Candidate: candidate}
	message, err := t.client.Operator(url).Switchover(ctx, req)
	if err != nil {
		return "", fmt.Errorf("switchover before its restart: %w", err)
	}
	fmt.Fprintf(t.out, "%s %s\n", t.timestamp(), message)
	done := "Success: restart on member " + name + ", which is a standby now"
	if before.Role == dcs.RoleStandbyLeader { // it hands over without a stop
		return done, t.restartInPlace(ctx, url, before)
	}
	return done, t.awaitStandby(ctx, url, before)
}

// syncStandbyTimeout is how long a restarted standby may take to become synchronous again.
const syncStandbyTimeout = time.Minute

// awaitSynchronousSuccessor waits until /sync lists a standby that may lead, since a switchover
// accepts no other. A timeout is not an error here: the leader then refuses and gives the reason.
func (t *rollingRestart) awaitSynchronousSuccessor(ctx context.Context, c dcs.Cluster) (_ dcs.Cluster, err error) {
	limit := time.NewTimer(min(t.timeout, syncStandbyTimeout))
	defer limit.Stop()
	ticks := time.NewTicker(memberPollInterval)
	defer ticks.Stop()
	for err == nil && lacksSynchronousSuccessor(c) {
		select {
		case <-ctx.Done():
			return c, errAborted
		case <-limit.C:
			return c, nil
		case <-ticks.C:
			c, err = t.load(ctx, t.scope)
		}
	}
	return c, err
}

func lacksSynchronousSuccessor(c dcs.Cluster) bool {
	if c.Sync == nil || c.Sync.Leader == "" {
		return false
	}
	voters := synchronous.ParseNames(c.Sync.Standby)
	return !slices.ContainsFunc(c.Members, func(m dcs.Member) bool {
		return voters.Has(m.Name) && (ha.Candidate{Member: &m}).Barred() == ""
	})
}

// restartInPlace restarts the member without a change of role.
func (t *rollingRestart) restartInPlace(ctx context.Context, url string, before restclient.Status) error {
	leads := before.Role == dcs.RolePrimary
	if !leads && t.minReplayLSN > 0 {
		caughtUp := func(now restclient.Status) bool {
			leads = now.Role == dcs.RolePrimary
			return leads || now.XLog != nil && now.XLog.Replayed >= t.minReplayLSN
		}
		const problem = "it has not applied what the leader has written since its restart"
		if err := t.await(ctx, url, problem, caughtUp); err != nil {
			return err
		}
		if leads {
			return errors.New("it was elected meanwhile, so its restart would stop all writes")
		}
	}
	req := restclient.RestartRequest{Timeout: t.options.request.Timeout}
	if err := t.client.Operator(url).Restart(ctx, url, req); err != nil {
		return err
	}
	if !leads {
		return t.awaitStandby(ctx, url, before)
	}
	return t.await(ctx, url, "it has not come back", func(now restclient.Status) bool {
		if !hasRestarted(before, now) || now.XLog == nil {
			return false
		}
		if now.XLog.Location != nil { // else another member leads now, and this one follows it
			t.minReplayLSN = *now.XLog.Location
		}
		return true
	})
}

// successor is a member that may take the leader's place.
func successor(c dcs.Cluster) (string, error) {
	for _, m := range c.Members {
		if m.Name != leaderOf(c) && (ha.Candidate{Member: &m}).Barred() == "" {
			return m.Name, nil
		}
	}
	return "", fmt.Errorf("no other member may take the place of the leader %s, "+
		"so writes would be unavailable: restart it without --rolling", leaderOf(c))
}

// awaitStandby waits until the member runs a new server process. If it was streaming or was the
// primary, it must also stream. Exceptions are a member that was elected meanwhile, which has no
// upstream, and a delayed standby, which may not stream for hours.
func (t *rollingRestart) awaitStandby(ctx context.Context, url string, before restclient.Status) error {
	streams := before.ReplicationState == "streaming" || before.Role == dcs.RolePrimary
	return t.await(ctx, url, "it has not come back", func(now restclient.Status) bool {
		return hasRestarted(before, now) &&
			(now.ReplicationState == "streaming" || !streams || isLeader(now) || now.TanistDelayed)
	})
}

// await polls the member until done returns true. otherwise describes the problem on a timeout.
func (t *rollingRestart) await(
	ctx context.Context, url, otherwise string, done func(now restclient.Status) bool,
) error {
	limit := time.NewTimer(t.timeout)
	defer limit.Stop()
	ticks := time.NewTicker(memberPollInterval)
	defer ticks.Stop()
	for {
		now, err := statusOf(ctx, t.client, url)
		if err == nil && done(now) {
			return nil
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-limit.C:
			if err == nil {
				err = fmt.Errorf("it is %s, and replicates: %s", now.State, describeReplication(now.ReplicationState))
			}
			return fmt.Errorf("%s within %s: %w", otherwise, t.timeout, err)
		case <-ticks.C:
		}
	}
}

// statusOf requests a member's status, with a timeout in case the member is frozen.
func statusOf(ctx context.Context, client *restclient.Client, apiURL string) (restclient.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	return client.Status(ctx, apiURL)
}

func describeReplication(replication string) string {
	if replication == "" {
		return "not at all"
	}
	return replication
}

// memberPollInterval is how often a restarting member is polled.
const memberPollInterval = 500 * time.Millisecond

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
