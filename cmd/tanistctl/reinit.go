package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

func (a *app) reinitCommand() *cobra.Command {
	want := selection{action: "reinitialize", role: replicaRole}
	var wait, fromLeader bool
	cmd := &cobra.Command{
		Use:   "reinit [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Discard the data of standbys and clone them again",
		Long: "Use it for a standby whose data is damaged, or that can no longer follow the leader. The leader is " +
			"never overwritten. With --wait it shows\n" +
			"the progress, and returns when each standby is replicating. It fails after three failed clones, or if " +
			"the server does not start.",
		Example: `  tanistctl reinit node2 --wait
  tanistctl reinit batman node2 node3 --from-leader --force`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.reinit(cmd.Context(), args, want, fromLeader, wait)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&want.force, "force", false, "do not ask for confirmation, and cancel the member's running task")
	f.BoolVar(&fromLeader, "from-leader", false, "clone from the leader, even if another member is a clone source")
	f.BoolVar(&wait, "wait", false, "wait until the clone is complete")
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
	if err := a.confirmMembers(ctx, nameList(members), want); err != nil {
		return err
	}
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	return reported(cluster.Reinit(ctx, operate.ReinitOptions{
		Members: nameList(members), FromLeader: fromLeader, Force: want.force, NoWait: !wait,
		Progress: a.printUnstamped,
		ShouldForce: func(member, reason string) bool {
			fmt.Fprintf(a.out, "%s: %s\n", member, reason)
			yes, err := a.confirm(ctx, "Do you want to cancel it and reinitialize anyway?")
			return err == nil && yes
		},
	}))
}

// promptForMember asks the user which member to reinitialize.
func (a *app) promptForMember(
	ctx context.Context, scope string, c dcs.Cluster, members []dcs.Member, want selection,
) ([]dcs.Member, error) {
	if want.force {
		return nil, hinted.Wrap(
			errors.New("no member is named"), "name the members to reinitialize: "+namesOf(members),
		)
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
