package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

func (a *app) reinitCommand() *cobra.Command {
	want := selection{action: "reinitialize", role: replicaRole}
	var wait, fromLeader bool
	cmd := &cobra.Command{
		Use:   "reinit [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Discard the data of standbys and clone them again",
		Long: "For a standby whose data are damaged, or that cannot follow any more. " +
			"The leader is never overwritten. With --wait it shows the progress,\n" +
			"and returns when each standby replicates. " +
			"It fails after three failed copies, or if the server does not start.",
		Example: `  tanistctl reinit node2 --wait
  tanistctl reinit batman node2 node3 --from-leader --force`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.reinit(cmd.Context(), args, want, fromLeader, wait)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&want.force, "force", false, "do not ask for confirmation, and cancel the member's running task")
	f.BoolVar(&fromLeader, "from-leader", false, "copy from the leader, even if another member is a clone source")
	f.BoolVar(&wait, "wait", false, "wait until the copy is complete")
	return cmd
}

func (a *app) reinit(ctx context.Context, args []string, want selection, fromLeader, wait bool) error {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return err
	}
	members, err := a.selectMembers(scope, c, names, want)
	if err != nil {
		return err
	}
	if len(names) == 0 { // omitting the names must not reinitialize every member
		if members, err = a.promptForMember(ctx, scope, c, members, want); err != nil {
			return err
		}
	}
	if err := a.confirmMembers(ctx, members, want); err != nil {
		return err
	}
	client, err := a.restClient()
	if err != nil {
		return err
	}
	failed := false
	var begun []*runningCopy
	for _, m := range members {
		before, _ := statusOf(ctx, client.ForMember(m.Name), m.Data.APIURL) // an unreachable member fails below
		req := restclient.ReinitializeRequest{Force: want.force, FromLeader: fromLeader}
		if err := a.reinitOne(ctx, client.ForMember(m.Name).Operator(), m, req); err != nil {
			a.reportFailure("reinitialize", m.Name, err)
			failed = true
			continue
		}
		fmt.Fprintf(a.out, "Success: reinitialize for member %s\n", m.Name)
		begun = append(begun, &runningCopy{member: m, before: before, since: time.Now()})
	}
	if wait && len(begun) > 0 {
		if err := a.awaitCopies(ctx, client, begun); err != nil {
			return err
		}
	}
	if failed {
		return errReported
	}
	return nil
}

// promptForMember asks the user which member to reinitialize.
func (a *app) promptForMember(
	ctx context.Context, scope string, c dcs.Cluster, members []dcs.Member, want selection,
) ([]dcs.Member, error) {
	if want.force {
		return nil, &hintedError{
			errors.New("no member is named"), "name the members to reinitialize: " + namesOf(members),
		}
	}
	name, err := a.prompt(ctx, fmt.Sprintf("Which member do you want to reinitialize [%s]?", namesOf(members)), "")
	if err != nil {
		return nil, err
	}
	for _, m := range members {
		if m.Name == name {
			return []dcs.Member{m}, nil
		}
	}
	if isMember(c, name) {
		return nil, refuse("%s is the leader of cluster %s", name, scope)
	}
	return nil, unknownMemberError(c, scope, name)
}

// reinitOne sends the request to the member. If another task is running there and the user agrees
// to cancel it, it sends the request again with Force.
func (a *app) reinitOne(
	ctx context.Context, op *restclient.Operator, m dcs.Member, req restclient.ReinitializeRequest,
) error {
	err := op.Reinitialize(ctx, m.Data.APIURL, req)
	refused := (*restclient.Refusal)(nil)
	if req.Force || !errors.As(err, &refused) || !strings.HasSuffix(refused.Reason, " already in progress") {
		return err
	}
	fmt.Fprintf(a.out, "%s: %s\n", m.Name, refused.Reason)
	if yes, promptErr := a.confirm(ctx, "Do you want to cancel it and reinitialize anyway?"); promptErr != nil || !yes {
		return err
	}
	req.Force = true
	return op.Reinitialize(ctx, m.Data.APIURL, req)
}

// runningCopy tracks a member that is being reinitialized.
type runningCopy struct {
	member       dcs.Member
	before       restclient.Status
	since        time.Time
	lastProgress string // the progress that was printed last
}

// maxFailedCopies is the number of failed copies after which the command stops waiting.
const maxFailedCopies = 3

// failure returns why the copy is not expected to complete, or "" if it is.
func (c *runningCopy) failure(now restclient.Status) string {
	earlier := c.before.TanistCloneFailures
	if now.TanistStart != c.before.TanistStart { // a new agent counts from zero
		earlier = 0
	}
	switch {
	case now.TanistCloneFailures-earlier >= maxFailedCopies:
		return fmt.Sprintf("%d copies have failed: %s", now.TanistCloneFailures-earlier, now.TanistCloneProblem)
	case now.State == dcs.StateStartFailed:
		return "the server does not start on the new copy: " + cmp.Or(now.TanistReason, "see its log")
	}
	return ""
}

// copyPollInterval is how often a member is polled for the progress of its copy.
const copyPollInterval = 2 * time.Second

// awaitCopies waits until all members run on their new data, and prints their progress.
func (a *app) awaitCopies(ctx context.Context, client *restclient.Client, left []*runningCopy) error {
	names := make([]string, len(left))
	for i, c := range left {
		names[i] = c.member.Name
	}
	fmt.Fprintf(a.out, "Waiting for reinitialize to complete on: %s\n", strings.Join(names, ", "))
	ticks := time.NewTicker(copyPollInterval)
	defer ticks.Stop()
	var failed error
	for {
		var still []*runningCopy
		for _, c := range left {
			now, err := statusOf(ctx, client.ForMember(c.member.Name), c.member.Data.APIURL)
			works := now.ReplicationState != "" || isLeader(now) || now.TanistDelayed
			if err == nil && hasRestarted(c.before, now) && works {
				fmt.Fprintf(a.out, "Reinitialize is completed on: %s\n", c.member.Name)
				continue
			}
			if why := c.failure(now); err == nil && why != "" {
				fmt.Fprintf(a.out, "Failed: reinitialize for member %s: %s; its agent keeps trying\n",
					c.member.Name, why)
				failed = errReported
				continue
			}
			still = append(still, c)
			if progress := progressOf(now, err); progress != c.lastProgress {
				c.lastProgress = progress
				elapsed := time.Since(c.since).Round(time.Second)
				fmt.Fprintf(a.out, "%s: %s, after %s\n", c.member.Name, progress, elapsed)
			}
		}
		if left = still; len(left) == 0 {
			return failed
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticks.C:
		}
	}
}

// progressOf describes the progress of a copy.
func progressOf(s restclient.Status, err error) string {
	switch {
	case err != nil:
		return "does not answer (" + err.Error() + ")"
	case s.TanistProgress != "":
		return string(s.State) + ", " + s.TanistProgress
	}
	return string(s.State)
}
