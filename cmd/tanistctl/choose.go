package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// role is the option -r: which members are meant. It is a pflag.Value.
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
func (r *role) Set(text string) error { return oneOf((*string)(r), text, roles) }

// add makes r an option of cmd.
func (r *role) add(cmd *cobra.Command, usage string) {
	cmd.Flags().VarP(r, "role", "r", usage+": "+strings.Join(roles, ", "))
	// the flag exists
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
}

// of lists the members of c with that role. Who leads is whom the leader key names; what kind of
// leader it is, its member key says.
func (r role) of(c dcs.Cluster) []dcs.Member {
	leader := leaderOf(c)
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

// choice says which members a command is for, as the command line has it.
type choice struct {
	action string // as sentences spell it: "restart"
	role   role
	force  bool // ask nothing
}

// choose shows the cluster and returns the members that are meant: the named ones, or all, as far
// as they have the role.
func (a *app) choose(scope string, c dcs.Cluster, names []string, want choice) ([]dcs.Member, error) {
	if !want.force || want.role != anyRole {
		if err := a.printCluster(scope, c, table.Pretty, false); err != nil {
			return nil, err
		}
	}
	for _, n := range names {
		if !isMember(c, n) {
			return nil, noMember(c, scope, n)
		}
	}
	if len(c.Members) == 0 {
		return nil, refuse("%s cluster doesn't have any members", scope)
	}
	members := want.role.of(c)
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

// chosen does what a command on members begins with: it reads [CLUSTER] [MEMBER]..., and asks
// whether the action is meant for them.
func (a *app) chosen(ctx context.Context, args []string, want choice) (dcs.Cluster, []dcs.Member, *restclient.Operator, error) {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return c, nil, nil, err
	}
	members, err := a.choose(scope, c, names, want)
	if err != nil {
		return c, nil, nil, err
	}
	if err := a.confirmMembers(ctx, members, want); err != nil {
		return c, nil, nil, err
	}
	op, err := a.operator(c)
	return c, members, op, err
}

// each asks one member after the other, prints what was done, or why it was not, and goes on after
// a failure.
func (a *app) each(ctx context.Context, members []dcs.Member, action string, ask func(m dcs.Member) (done string, err error)) error {
	failed := false
	for _, m := range members {
		done, err := ask(m)
		switch {
		case ctx.Err() != nil:
			return errAborted
		case err == nil:
			fmt.Fprintln(a.out, done)
			continue
		case !errors.Is(err, errSaid):
			a.reportFailure(action, m.Name, err)
		}
		failed = true
	}
	if failed {
		return errSaid
	}
	return nil
}

// confirmMembers asks whether the action is meant for them.
func (a *app) confirmMembers(ctx context.Context, members []dcs.Member, want choice) error {
	if want.force {
		return nil
	}
	return a.agree(ctx, fmt.Sprintf("Are you sure you want to %s members %s?", want.action, namesOf(members)), "Aborted "+want.action)
}

// namesOf lists the names of members in a sentence.
func namesOf(members []dcs.Member) string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}
	return strings.Join(names, ", ")
}
