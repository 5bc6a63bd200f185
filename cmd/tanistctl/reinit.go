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
	want := choice{action: "reinitialize", role: replicaRole}
	var wait, fromLeader bool
	cmd := &cobra.Command{
		Use:   "reinit [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Discard the data of standbys and clone them again",
		Long: "For a standby whose data are damaged, or that cannot follow any more. The leader is never overwritten. With --wait it " +
			"shows the progress,\nand returns when each standby replicates. " +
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

func (a *app) reinit(ctx context.Context, args []string, want choice, fromLeader, wait bool) error {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return err
	}
	members, err := a.choose(scope, c, names, want)
	if err != nil {
		return err
	}
	if len(names) == 0 { // never all at once by omission
		if members, err = a.whichMember(ctx, scope, c, members, want); err != nil {
			return err
		}
	}
	if err := a.confirmMembers(ctx, members, want); err != nil {
		return err
	}
	client, err := a.members()
	if err != nil {
		return err
	}
	failed := false
	var begun []*copying
	for _, m := range members {
		before, _ := statusOf(ctx, client, m.Data.APIURL) // a member that does not answer refuses below
		if err := a.reinitOne(ctx, client.Operator(), m, restclient.ReinitializeRequest{Force: want.force, FromLeader: fromLeader}); err != nil {
			a.reportFailure("reinitialize", m.Name, err)
			failed = true
			continue
		}
		fmt.Fprintf(a.out, "Success: reinitialize for member %s\n", m.Name)
		begun = append(begun, &copying{member: m, before: before, since: time.Now()})
	}
	if wait && len(begun) > 0 {
		if err := a.awaitCopies(ctx, client, begun); err != nil {
			return err
		}
	}
	if failed {
		return errSaid
	}
	return nil
}

// whichMember asks for the one that is meant.
func (a *app) whichMember(ctx context.Context, scope string, c dcs.Cluster, members []dcs.Member, want choice) ([]dcs.Member, error) {
	if want.force {
		return nil, &hinted{errors.New("no member is named"), "name the members to reinitialize: " + namesOf(members)}
	}
	name, err := a.ask(ctx, fmt.Sprintf("Which member do you want to reinitialize [%s]?", namesOf(members)), "")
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
	return nil, noMember(c, scope, name)
}

// reinitOne asks the member, and once more if somebody wants to end what is under way there.
func (a *app) reinitOne(ctx context.Context, op *restclient.Operator, m dcs.Member, req restclient.ReinitializeRequest) error {
	err := op.Reinitialize(ctx, m.Data.APIURL, req)
	no := (*restclient.Refusal)(nil)
	if req.Force || !errors.As(err, &no) || !strings.HasSuffix(no.Reason, " already in progress") {
		return err
	}
	fmt.Fprintf(a.out, "%s: %s\n", m.Name, no.Reason)
	if yes, asked := a.confirm(ctx, "Do you want to cancel it and reinitialize anyway?"); asked != nil || !yes {
		return err
	}
	req.Force = true
	return op.Reinitialize(ctx, m.Data.APIURL, req)
}

// copying is a member whose data are copied anew.
type copying struct {
	member dcs.Member
	before restclient.Status
	since  time.Time
	said   string // what was printed of it last
}

// copyTries is how many copies may fail before nobody waits for the next one.
const copyTries = 3

// failure says why the copy is not expected to complete; "": it is.
func (c *copying) failure(now restclient.Status) string {
	earlier := c.before.TanistCloneFailures
	if now.TanistStart != c.before.TanistStart { // a new agent counts from zero
		earlier = 0
	}
	switch {
	case now.TanistCloneFailures-earlier >= copyTries:
		return fmt.Sprintf("%d copies have failed: %s", now.TanistCloneFailures-earlier, now.TanistCloneProblem)
	case now.State == dcs.StateStartFailed:
		return "the server does not start on the new copy: " + cmp.Or(now.TanistReason, "see its log")
	}
	return ""
}

// copyLook is how often a member is asked how far its copy is.
const copyLook = 2 * time.Second

// awaitCopies waits until all members run on their new data, and prints how far they are.
func (a *app) awaitCopies(ctx context.Context, client *restclient.Client, left []*copying) error {
	names := make([]string, len(left))
	for i, c := range left {
		names[i] = c.member.Name
	}
	fmt.Fprintf(a.out, "Waiting for reinitialize to complete on: %s\n", strings.Join(names, ", "))
	ticks := time.NewTicker(copyLook)
	defer ticks.Stop()
	var failed error
	for {
		var still []*copying
		for _, c := range left {
			now, err := statusOf(ctx, client, c.member.Data.APIURL)
			works := now.ReplicationState != "" || elected(now) || now.TanistDelayed
			if err == nil && restarted(c.before, now) && works {
				fmt.Fprintf(a.out, "Reinitialize is completed on: %s\n", c.member.Name)
				continue
			}
			if why := c.failure(now); err == nil && why != "" {
				fmt.Fprintf(a.out, "Failed: reinitialize for member %s: %s; its agent keeps trying\n",
					c.member.Name, why)
				failed = errSaid
				continue
			}
			still = append(still, c)
			if said := progressOf(now, err); said != c.said {
				c.said = said
				fmt.Fprintf(a.out, "%s: %s, after %s\n", c.member.Name, said, time.Since(c.since).Round(time.Second))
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

// progressOf is how far a copy is, in words.
func progressOf(s restclient.Status, err error) string {
	switch {
	case err != nil:
		return "does not answer (" + err.Error() + ")"
	case s.TanistProgress != "":
		return string(s.State) + ", " + s.TanistProgress
	}
	return string(s.State)
}
