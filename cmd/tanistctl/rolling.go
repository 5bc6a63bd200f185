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

// restartInTurn restarts the members one after the other, leg by leg, and ends at the first that
// does not come back.
func (a *app) restartInTurn(ctx context.Context, scope string, legs []leg, r restart) error {
	client, err := a.members()
	if err != nil {
		return err
	}
	if err := a.canHandOver(ctx, scope, legs); err != nil { // before anything is restarted
		return err
	}
	turn := &turn{app: a, client: client, scope: scope, restart: r, patience: turnPatience}
	if r.when.Timeout > 0 {
		turn.patience = r.when.Timeout
	}
	for len(legs) > 0 {
		members := legs[0].members
		if len(members) == 0 {
			legs = legs[1:]
			continue
		}
		c, err := a.load(ctx, scope) // who leads may have changed
		if err != nil {
			turn.sayRest(legs, "Fix the cause, then continue")
			return err
		}
		next := max(slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name != leaderOf(c) }), 0)
		done, err := turn.take(ctx, c, members[next].Name, legs[0].inPlace)
		if ctx.Err() != nil {
			turn.sayRest(legs, "Continue")
			return errAborted
		}
		if err != nil {
			a.reportFailure("restart", members[next].Name, err)
			turn.sayRest(legs, "Fix the cause, then continue")
			return errSaid
		}
		fmt.Fprintln(a.out, done)
		legs[0].members = slices.Concat(members[:next], members[next+1:])
	}
	return nil
}

// canHandOver makes sure that somebody can take the leader's place, if that is wanted.
func (a *app) canHandOver(ctx context.Context, scope string, legs []leg) error {
	c, err := a.load(ctx, scope)
	if err != nil {
		return err
	}
	leads := func(m dcs.Member) bool { return m.Name == leaderOf(c) }
	if slices.ContainsFunc(legs, func(l leg) bool { return !l.inPlace && slices.ContainsFunc(l.members, leads) }) {
		_, err = successor(c)
	}
	return err
}

// spaced lists the names of members for a command line.
func spaced(members []dcs.Member) string {
	text := ""
	for i, m := range members {
		if i > 0 {
			text += " "
		}
		text += m.Name
	}
	return text
}

// turnPatience is how long a member may take until it streams again, unless the command line says.
const turnPatience = 5 * time.Minute

// turn restarts one member of several.
type turn struct {
	*app
	client   *restclient.Client
	scope    string
	restart  restart
	patience time.Duration
	applied  uint64 // a position in the log that a standby has to have applied before its restart; 0: any
}

// sayRest prints the command that restarts the members that are left, under the same conditions.
func (t *turn) sayRest(legs []leg, advice string) {
	left, when := membersOf(legs), t.restart.when
	command := "tanistctl restart " + t.scope + " " + spaced(left) + " --rolling"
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

// take restarts the member, and returns when it is again what it was, or what a leader that hands
// over becomes. It says what was done.
func (t *turn) take(ctx context.Context, c dcs.Cluster, name string, inPlace bool) (string, error) {
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return "", errors.New("it is no longer a member")
	}
	url := c.Members[at].Data.APIURL
	before, err := statusOf(ctx, t.client, url)
	if err != nil {
		return "", err
	}
	if below, _ := restapi.ParseRelease(t.restart.when.Below); below != 0 && before.ServerVersion >= int(below) {
		return fmt.Sprintf("No restart needed on member %s: it runs PostgreSQL %s or newer", name, t.restart.when.Below), nil
	}
	if name != leaderOf(c) || inPlace {
		return "Success: restart on member " + name, t.again(ctx, url, before)
	}
	if c, err = t.awaitSynchronousSuccessor(ctx, c); err != nil {
		return "", err
	}
	candidate, err := successor(c)
	if err != nil {
		return "", err
	}
	if !overview.ModeOf(c.Config).Paused {
		candidate = "" // the one that has most of the log
	}
	said, err := t.client.Operator(url).Switchover(ctx, restclient.HandoverRequest{Leader: name, Candidate: candidate})
	if err != nil {
		return "", fmt.Errorf("switchover before its restart: %w", err)
	}
	fmt.Fprintf(t.out, "%s %s\n", t.timestamp(), said)
	done := "Success: restart on member " + name + ", which is a standby now"
	if before.Role == dcs.RoleStandbyLeader { // it hands over without a stop
		return done, t.again(ctx, url, before)
	}
	return done, t.awaitStandby(ctx, url, before)
}

// syncPatience is how long a standby that was restarted may take to be synchronous again.
const syncPatience = time.Minute

// awaitSynchronousSuccessor waits until /sync lists a standby that may lead, as a switchover goes
// to no other. If none comes, the leader's refusal says why.
func (t *turn) awaitSynchronousSuccessor(ctx context.Context, c dcs.Cluster) (_ dcs.Cluster, err error) {
	limit := time.NewTimer(min(t.patience, syncPatience))
	defer limit.Stop()
	ticks := time.NewTicker(memberLook)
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
		return voters.Has(m.Name) && ha.CandidateIn(&c, &m, nil).Barred() == ""
	})
}

// again restarts the member, which stays what it is.
func (t *turn) again(ctx context.Context, url string, before restclient.Status) error {
	leads := before.Role == dcs.RolePrimary
	if !leads && t.applied > 0 {
		if err := t.await(ctx, url, "it has not applied what the leader has written since its restart", func(now restclient.Status) bool {
			leads = now.Role == dcs.RolePrimary
			return leads || now.XLog != nil && now.XLog.Replayed >= t.applied
		}); err != nil {
			return err
		}
		if leads {
			return errors.New("it was elected meanwhile, so its restart would stop all writes")
		}
	}
	if err := t.client.Operator(url).Restart(ctx, url, restclient.RestartRequest{Timeout: t.restart.when.Timeout}); err != nil {
		return err
	}
	if !leads {
		return t.awaitStandby(ctx, url, before)
	}
	return t.await(ctx, url, "it has not come back", func(now restclient.Status) bool {
		if !restarted(before, now) || now.XLog == nil {
			return false
		}
		if now.XLog.Location != nil { // else another member leads now, and this one follows it
			t.applied = *now.XLog.Location
		}
		return true
	})
}

// successor is a member that may take the leader's place.
func successor(c dcs.Cluster) (string, error) {
	for _, m := range c.Members {
		if m.Name != leaderOf(c) && ha.CandidateIn(&c, &m, nil).Barred() == "" {
			return m.Name, nil
		}
	}
	return "", fmt.Errorf("no other member may take the place of the leader %s, so writes would be unavailable: restart it without --rolling", leaderOf(c))
}

// awaitStandby waits until the member runs a server that was started after before was asked, and
// that streams if it did so, or led. A member that was elected meanwhile has nobody to stream from,
// and a delayed one may not for hours.
func (t *turn) awaitStandby(ctx context.Context, url string, before restclient.Status) error {
	streams := before.ReplicationState == "streaming" || before.Role == dcs.RolePrimary
	return t.await(ctx, url, "it has not come back", func(now restclient.Status) bool {
		return restarted(before, now) &&
			(now.ReplicationState == "streaming" || !streams || elected(now) || now.TanistDelayed)
	})
}

// await asks the member until it is as it shall be. otherwise is what is wrong if it never is.
func (t *turn) await(ctx context.Context, url, otherwise string, done func(now restclient.Status) bool) error {
	limit := time.NewTimer(t.patience)
	defer limit.Stop()
	ticks := time.NewTicker(memberLook)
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
				err = fmt.Errorf("it is %s, and replicates: %s", now.State, orNot(now.ReplicationState))
			}
			return fmt.Errorf("%s within %s: %w", otherwise, t.patience, err)
		case <-ticks.C:
		}
	}
}

// statusOf asks a member how it is. One that is frozen is not waited for.
func statusOf(ctx context.Context, client *restclient.Client, apiURL string) (restclient.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return client.Status(ctx, apiURL)
}

func orNot(replication string) string {
	if replication == "" {
		return "not at all"
	}
	return replication
}

// memberLook is how often a member is asked how far it is.
const memberLook = 500 * time.Millisecond

// restarted reports whether the member runs another server than before.
func restarted(before, now restclient.Status) bool {
	return now.State == dcs.StateRunning && now.PostmasterStartTime != "" && now.PostmasterStartTime != before.PostmasterStartTime
}

// elected reports whether the member leads.
func elected(s restclient.Status) bool {
	return s.Role == dcs.RolePrimary || s.Role == dcs.RoleStandbyLeader
}
