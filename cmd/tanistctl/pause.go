package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/resume"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func (a *app) pauseCommand() *cobra.Command {
	var wait bool
	var lasts time.Duration
	var member string
	cmd := &cobra.Command{
		Use:   "pause [OPTIONS] [CLUSTER]",
		Short: "Switch maintenance mode on: no automatic failover, and servers are left alone",
		Long: "For work on servers or on the store that would look like a failure. " +
			"With --for the pause ends by itself, so that it is not forgotten; repeat\n" +
			"the command to change the end time.",
		Example: `  tanistctl pause --for 2h --wait
  tanistctl pause batman --member node2`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("member") && cmd.Flags().Changed("for") {
				err := errors.New("--for cannot be used with --member: a member stays paused until it is resumed")
				return &usageError{cmd, err}
			}
			if cmd.Flags().Changed("member") {
				return a.pauseMember(cmd.Context(), args, member)
			}
			if cmd.Flags().Changed("for") && lasts < time.Second {
				return &usageError{cmd, errors.New("invalid value for --for: a pause must last at least one second")}
			}
			return a.pause(cmd.Context(), args, lasts, wait)
		},
	}
	cmd.Flags().StringVar(&member, "member", "", "pause only the standby `NAME`; the others still fail over")
	cmd.Flags().Var((*duration)(&lasts), "for", "how long it lasts, as 30min, 2h or 1d; by default until resume")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until all members know")
	_ = cmd.RegisterFlagCompletionFunc("member", a.completeMembers) // the flag exists
	return cmd
}

func (a *app) resumeCommand() *cobra.Command {
	var wait, force bool
	var member string
	cmd := &cobra.Command{
		Use:   "resume [OPTIONS] [CLUSTER]",
		Short: "Switch maintenance mode off",
		Long: "It is refused unless the last leader has confirmed the pause, and its agent answers: " +
			"the others could take its place while its\nserver still accepts writes.",
		Example:           `  tanistctl resume --wait`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("member") {
				return a.resumeMember(cmd.Context(), args, member)
			}
			return a.resume(cmd.Context(), args, wait, force)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until all members know")
	cmd.Flags().StringVar(&member, "member", "", "resume only the member `NAME`")
	cmd.Flags().BoolVar(&force, "force", false, "resume even if the last leader has not confirmed the pause")
	_ = cmd.RegisterFlagCompletionFunc("member", a.completeMembers) // the flag exists
	return cmd
}

func (a *app) pause(ctx context.Context, args []string, lasts time.Duration, wait bool) error {
	scope, c, op, err := a.loadWithOperator(ctx, args)
	if err != nil {
		return err
	}
	var until time.Time
	if lasts > 0 {
		until = a.now().Add(lasts).Truncate(time.Second)
	}
	if overview.ModeOf(c.Config).Paused && until.IsZero() {
		return refuse("Cluster is already paused")
	}
	done := "paused"
	if !until.IsZero() {
		done += " until " + isoTime(until)
	}
	change := pauseChange{action: "pause", paused: true, done: done}
	return a.reportPauseChange(ctx, scope, c, wait, change, op.Pause(ctx, until))
}

func (a *app) resume(ctx context.Context, args []string, wait, force bool) error {
	scope, c, op, err := a.loadWithOperator(ctx, args)
	if err != nil {
		return err
	}
	if !overview.ModeOf(c.Config).Paused {
		return refuse("Cluster is not paused")
	}
	change := pauseChange{action: "resume", paused: false, done: "resumed"}
	if force {
		return a.reportPauseChange(ctx, scope, c, wait, change, op.Resume(ctx))
	}
	if op, err = a.lastLeadersOperator(ctx, c); err != nil {
		return err
	}
	if err = op.Resume(ctx); err != nil {
		// The agent may have ended after its write, and before it has guarded its server.
		if now, loadErr := a.load(ctx, scope); loadErr == nil && !overview.ModeOf(now.Config).Paused {
			return &hintedError{
				refuse("maintenance mode has ended, but %s has not confirmed that it guards its server: %v",
					resume.LastLeader(c), err),
				"unless its agent runs, stop that server or pause again at once: another member may take its place",
			}
		}
	}
	return a.reportPauseChange(ctx, scope, c, wait, change, err)
}

// lastLeadersOperator returns an Operator for the last leader alone, if the pause may end.
func (a *app) lastLeadersOperator(ctx context.Context, c dcs.Cluster) (*restclient.Operator, error) {
	client, err := a.restClient()
	if err != nil {
		return nil, err
	}
	last, err := resume.Check(c, func(m dcs.Member) bool {
		answer := client.Poll(ctx, []dcs.Member{m})[0]
		return answer.Reachable && !answer.Leaving
	})
	if err != nil {
		return nil, &hintedError{
			err,
			"an agent that runs confirms the pause within a loop_wait; " +
				"if the agent is permanently gone, make sure that its server is down and use --force",
		}
	}
	return client.ForMember(last.Name).Operator(last.Data.APIURL), nil
}

// loadWithOperator reads the command's cluster and returns an Operator for its members.
func (a *app) loadWithOperator(
	ctx context.Context, args []string,
) (scope string, c dcs.Cluster, op *restclient.Operator, err error) {
	if scope, c, err = a.loadFromArgs(ctx, args); err == nil {
		op, err = a.operator(c)
	}
	return scope, c, op, err
}

// pauseChange describes a pause or a resume: the wanted state and the words for messages.
type pauseChange struct {
	action string
	paused bool
	done   string
}

// reportPauseChange prints the outcome of a request that has ended with err.
func (a *app) reportPauseChange(
	ctx context.Context, scope string, c dcs.Cluster, wait bool, change pauseChange, err error,
) error {
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return errAborted
	default:
		if refused := (*restclient.Refusal)(nil); errors.As(err, &refused) {
			fmt.Fprintf(a.out, "Failed: %s cluster management status code=%d, (%s)\n",
				change.action, refused.Code, refused.Reason)
			return errReported
		}
		return &hintedError{refuse("Can not find accessible cluster member"), err.Error()}
	}
	if wait {
		fmt.Fprintf(a.out, "'%s' request sent, waiting until it is recognized by all nodes\n", change.action)
		if err := a.awaitPause(ctx, scope, a.loopWait(c), change.paused); err != nil {
			return err
		}
	}
	fmt.Fprintf(a.out, "Success: cluster management is %s\n", change.done)
	return nil
}

// storePollInterval is how often the store is read while a command waits for a change.
const storePollInterval = 250 * time.Millisecond

// awaitPause waits until all member keys show the new state, for at most loop_wait plus a second.
func (a *app) awaitPause(ctx context.Context, scope string, loopWait time.Duration, paused bool) error {
	behind := func(c dcs.Cluster) []dcs.Member {
		return slices.DeleteFunc(slices.Clone(c.Members), func(m dcs.Member) bool {
			return m.Data.Pause == paused || m.Data.APIURL == ""
		})
	}
	allConfirmed := func(c dcs.Cluster) bool { return len(behind(c)) == 0 }
	c, done, err := a.awaitCluster(ctx, scope, loopWait+time.Second, allConfirmed)
	if err != nil || done {
		return err
	}
	fmt.Fprintf(a.out, "%s members didn't recognized pause state after %.0f seconds\n",
		namesOf(behind(c)), loopWait.Seconds())
	return errReported
}

// awaitCluster polls the cluster until wanted returns true or limit has passed. It returns the last
// state that it read.
func (a *app) awaitCluster(
	ctx context.Context, scope string, limit time.Duration, wanted func(dcs.Cluster) bool,
) (dcs.Cluster, bool, error) {
	over, ticks := time.After(limit), time.Tick(storePollInterval)
	for {
		c, err := a.load(ctx, scope)
		if err != nil || wanted(c) {
			return c, err == nil, err
		}
		select {
		case <-ctx.Done():
			return c, false, errAborted
		case <-ticks:
		case <-over:
			return c, false, nil
		}
	}
}
