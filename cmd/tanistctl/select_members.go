package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/operate"
)

// role is the option -r, which selects members by role. It is a pflag.Value.
type role string

const (
	anyRole     role = "any"
	replicaRole role = "replica"
)

var roles = []string{"leader", "primary", "standby-leader", "replica", "standby", "any"}

func (r *role) String() string { return string(*r) }

// Type implements pflag.Value.
func (r *role) Type() string { return "role" }

// Set implements pflag.Value.
func (r *role) Set(text string) error { return setOneOf((*string)(r), text, roles) }

// addFlag registers r as an option of cmd.
func (r *role) addFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().VarP(r, "role", "r", usage+": "+strings.Join(roles, ", "))
	// the flag exists
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
}

// filter lists the members of c with that role. The leader key names the leader, and the leader's
// member key shows whether it is a primary or a standby leader.
func (r role) filter(c dcs.Cluster) []dcs.Member {
	leader := c.LeaderName()
	return slices.DeleteFunc(slices.Clone(c.Members), func(m dcs.Member) bool {
		leads := m.Name == leader
		switch r {
		case "leader":
			return !leads
		case "primary":
			return !leads || m.Data.Role == dcs.RoleStandbyLeader
		case "standby-leader":
			return !leads || m.Data.Role == dcs.RolePrimary
		case "replica", "standby":
			return leads
		}
		return false
	})
}

// selection holds the options that select the members for a command.
type selection struct {
	action string // the verb in messages, such as "restart"
	role   role
	force  bool // do not prompt
}

// selectMembers prints the cluster and returns the named members that have the role. Without names
// it returns all that have the role.
func (a *app) selectMembers(scope string, c dcs.Cluster, names []string, want selection) ([]dcs.Member, error) {
	if !want.force || want.role != anyRole {
		if err := a.printCluster(scope, c, table.Pretty, false); err != nil {
			return nil, err
		}
	}
	for _, n := range names {
		if !isMember(c, n) {
			return nil, unknownMemberError(c, scope, n)
		}
	}
	if len(c.Members) == 0 {
		return nil, refuse("%s cluster doesn't have any members", scope)
	}
	members := want.role.filter(c)
	if len(members) == 0 {
		return nil, refuse("No %s in cluster %s", want.role, scope)
	}
	if len(names) == 0 {
		return members, nil
	}
	members = slices.DeleteFunc(members, func(m dcs.Member) bool { return !slices.Contains(names, m.Name) })
	if len(members) == 0 {
		return nil, refuse("No %s among provided members", want.role)
	}
	return members, nil
}

// loadAndConfirmMembers starts a command on members: it resolves [CLUSTER] [MEMBER]... and prompts
// for confirmation.
func (a *app) loadAndConfirmMembers(
	ctx context.Context, args []string, want selection,
) (*operate.Cluster, []string, error) {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return nil, nil, err
	}
	members, err := a.selectMembers(scope, c, names, want)
	if err != nil {
		return nil, nil, err
	}
	if err := a.confirmMembers(ctx, nameList(members), want); err != nil {
		return nil, nil, err
	}
	cluster, err := a.cluster(ctx, scope)
	return cluster, nameList(members), err
}

// confirmMembers prompts for confirmation of the action on these members.
func (a *app) confirmMembers(ctx context.Context, names []string, want selection) error {
	if want.force {
		return nil
	}
	question := fmt.Sprintf("Are you sure you want to %s members %s?", want.action, strings.Join(names, ", "))
	return a.confirmOrAbort(ctx, question, "Aborted "+want.action)
}

// namesOf joins the names of members with commas.
func namesOf(members []dcs.Member) string { return strings.Join(nameList(members), ", ") }

func nameList(members []dcs.Member) []string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}
	return names
}
