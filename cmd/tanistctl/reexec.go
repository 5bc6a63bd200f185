package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	etcd "github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func (a *app) reexecCommand() *cobra.Command {
	want := selection{action: "reexec", role: anyRole}
	cmd := &cobra.Command{
		Use:   "reexec [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Move agents to the installed program, while their servers keep running",
		Long: "Use it after an upgrade of tanist. Each agent checks the new program, runs it in its own process,\n" +
			"and keeps its role. The standbys go first, each when the one before it is back. The command stops\n" +
			"at the first member that refuses. It skips agents whose program was not replaced.",
		Example: `  tanistctl reexec
  tanistctl reexec batman node2 --force`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.reexec(cmd.Context(), args, want) },
	}
	want.role.addFlag(cmd, "only members with this role")
	cmd.Flags().BoolVar(&want.force, "force", false, "ask nothing")
	return cmd
}

func (a *app) reexec(ctx context.Context, args []string, want selection) error {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return err
	}
	members, err := a.selectMembers(scope, c, names, want)
	if err != nil {
		return err
	}
	if err := a.confirmMembers(ctx, members, want); err != nil {
		return err
	}
	// A program that does not work then shows on a standby, where it causes no failover.
	if i := slices.IndexFunc(members, func(m dcs.Member) bool { return m.Name == leaderOf(c) }); i >= 0 {
		members = slices.Concat(members[:i], members[i+1:], members[i:i+1])
	}
	for i, m := range members {
		done, err := a.reexecMember(ctx, scope, m.Name)
		if ctx.Err() != nil {
			return errAborted
		}
		if err != nil {
			a.reportFailure("reexec", m.Name, err)
			if rest := members[i+1:]; len(rest) > 0 {
				fmt.Fprintf(a.out, "Not tried: %s\n", namesOf(rest))
			}
			return errReported
		}
		fmt.Fprintln(a.out, done)
	}
	return nil
}

// errNoReexec is the failure of an agent from before the command existed.
var errNoReexec = errors.New("its agent is older than 0.3.0, and cannot replace itself (hint: on its machine, run " +
	"`systemctl kill --kill-who=main -s KILL tanist`: the new agent takes the running server over)")

// reexecMember moves one agent, and waits until it is back. It returns the message to print.
func (a *app) reexecMember(ctx context.Context, scope, name string) (string, error) {
	client, err := a.restClient()
	if err != nil {
		return "", err
	}
	client = client.ForMember(name)
	before, err := a.lookAtAgent(ctx, client, scope, name)
	if err != nil {
		return "", err
	}
	if before.status.Tanist == "" {
		return "Skipped member " + name + ": it does not run tanist", nil
	}
	url := before.key.Data.APIURL
	release, err := client.Operator(url).Reexec(ctx, url)
	var no *restclient.Refusal
	switch {
	case errors.As(err, &no) && no.Code == http.StatusNotImplemented && isBeforeRelease030(before.status.Tanist):
		return "", errNoReexec
	case err != nil:
		return "", err
	case release == "":
		return fmt.Sprintf("Nothing to do on member %s: it runs its installed program, tanist %s",
			name, before.status.Tanist), nil
	}
	now, err := a.awaitNewAgent(ctx, client, scope, before)
	return fmt.Sprintf("Success: member %s runs the installed program, tanist %s, as %s",
		name, now.status.Tanist, now.status.Role), err
}

// isBeforeRelease030 reports whether a release lacks POST /reexec and the key /upgrade.
func isBeforeRelease030(release string) bool { return release == "0.1.0" || release == "0.2.0" }

// agentState is what a move must preserve.
type agentState struct {
	key         dcs.Member
	status      restclient.Status
	healthyEtcd int // members of the embedded etcd that answer; 0 with another store
}

func (a *app) lookAtAgent(ctx context.Context, client *restclient.Client, scope, name string) (agentState, error) {
	c, err := a.load(ctx, scope)
	if err != nil {
		return agentState{}, err
	}
	at := slices.IndexFunc(c.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return agentState{}, errors.New("it has no member key")
	}
	s := agentState{key: c.Members[at]}
	if s.status, err = statusOf(ctx, client, s.key.Data.APIURL); err != nil || a.cfg.EmbedEtcd == nil {
		return s, err
	}
	err = a.withEtcd(ctx, func(ctx context.Context, c *etcd.Cluster, files *etcd.TLS) error {
		list, err := c.List(ctx)
		etcd.Look(ctx, list, files)
		s.healthyEtcd = len(slices.DeleteFunc(list, func(m etcd.Member) bool { return !m.Healthy }))
		return err
	})
	return s, err
}

const (
	newAgentTimeout      = time.Minute
	newAgentPollInterval = 100 * time.Millisecond
)

// awaitNewAgent waits until another run of the agent has all that the one before had.
func (a *app) awaitNewAgent(
	ctx context.Context, client *restclient.Client, scope string, before agentState,
) (agentState, error) {
	limit := time.NewTimer(cmp.Or(a.changeTimeout, newAgentTimeout))
	defer limit.Stop()
	ticks := time.NewTicker(newAgentPollInterval)
	defer ticks.Stop()
	for {
		now, err := a.lookAtAgent(ctx, client, scope, before.key.Name)
		if err == nil {
			err = now.lacks(before)
		}
		if err == nil {
			return now, nil
		}
		select {
		case <-ctx.Done():
			return now, errAborted
		case <-limit.C:
			return now, fmt.Errorf("it has not come back: %w (hint: read its log)", err)
		case <-ticks.C:
		}
	}
}

// lacks says what the agent does not have yet of the state before its move.
func (s agentState) lacks(before agentState) error {
	was, is := before.status, s.status
	switch {
	case is.TanistStart == was.TanistStart:
		return errors.New("the old program still runs")
	case s.key.Meta.Session == before.key.Meta.Session:
		return errors.New("the new program has not taken over the member key")
	case was.TanistLeads && !is.TanistLeads:
		return errors.New("it no longer leads")
	case was.State == dcs.StateRunning && (is.State != was.State || is.Role != was.Role):
		return fmt.Errorf("it was running as %s, and is %s as %s", was.Role, is.State, is.Role)
	case was.PostmasterStartTime != "" && is.PostmasterStartTime != was.PostmasterStartTime:
		return errors.New("its server does not answer, or was restarted")
	case before.key.Data.TanistWatchdog == dcs.WatchdogArmed && s.key.Data.TanistWatchdog != dcs.WatchdogArmed:
		return errors.New("its watchdog is not armed")
	case s.healthyEtcd < before.healthyEtcd:
		return errors.New("a member of the embedded etcd does not answer")
	}
	return nil
}
