package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
)

// lister is a store that can name the clusters beside the one that it was opened for.
type lister interface {
	Clusters(ctx context.Context) ([]string, error)
}

// exists reports whether the store knows anything of a cluster.
func exists(c dcs.Cluster) bool {
	return c.Initialize != nil || c.Config != nil || c.Leader != nil || c.Failover != nil || len(c.Members) > 0
}

// meant reads the one cluster that a command is about. It must be there.
func (a *app) meant(ctx context.Context, args []string) (scope string, c dcs.Cluster, err error) {
	if scope, err = a.scope(args); err == nil {
		c, err = a.existing(ctx, scope)
	}
	return scope, c, err
}

// existing reads a cluster that must be there.
func (a *app) existing(ctx context.Context, scope string) (dcs.Cluster, error) {
	c, err := a.load(ctx, scope)
	if err == nil && !exists(c) {
		err = a.noCluster(ctx, scope)
	}
	return c, err
}

// noCluster says that there is no such cluster, and which there are.
func (a *app) noCluster(ctx context.Context, scope string) error {
	hint := "check the name, and the namespace in the configuration; a new cluster appears when its first agent starts"
	names := a.clusters(ctx, scope)
	if slices.Contains(names, scope) {
		return &hinted{fmt.Errorf("cluster %s has not been bootstrapped yet", scope), "its first agent does that; if it has ended or failed, its log says why"}
	}
	if len(names) > 0 {
		hint = "there are: " + strings.Join(names, ", ")
		if near := nearest(scope, names); near != "" {
			hint = "did you mean " + near + "? " + hint
		}
	}
	if member := a.memberOfOurs(ctx, scope); member != "" {
		hint = fmt.Sprintf("%s is a member of cluster %s", scope, member)
	}
	return &hinted{fmt.Errorf("there is no cluster %s in namespace %s", scope, cmp.Or(a.loaded.Namespace, dcs.DefaultNamespace)), hint}
}

// clusters names the clusters of the namespace; none if they cannot be read.
func (a *app) clusters(ctx context.Context, scope string) []string {
	s, err := a.store(ctx, scope)
	if err != nil {
		return nil
	}
	l, ok := s.(lister)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	names, err := l.Clusters(ctx)
	if err != nil {
		return nil // a user of the store who may read one cluster only
	}
	return names
}

// memberOfOurs is the configuration's cluster if name is a member of it, else "".
func (a *app) memberOfOurs(ctx context.Context, name string) string {
	ours := a.loaded.Scope
	if ours == "" || ours == name {
		return ""
	}
	if c, err := a.load(ctx, ours); err == nil && isMember(c, name) {
		return ours
	}
	return ""
}

// noMember says that a cluster has no such member, and which it has.
func noMember(c dcs.Cluster, scope, name string) error {
	names := memberNames(c)
	hint := "its members are: " + strings.Join(names, ", ")
	if near := nearest(name, names); near != "" {
		hint = "did you mean " + near + "? " + hint
	}
	return &hinted{fmt.Errorf("%s is not a member of cluster %s", name, scope), hint}
}

func memberNames(c dcs.Cluster) []string {
	var names []string
	for _, m := range c.Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

// nearest is the candidate that name was probably meant to be, "" for none.
func nearest(name string, candidates []string) string {
	probe := &cobra.Command{SuggestionsMinimumDistance: min(2, len(name)/3)}
	for _, c := range candidates {
		probe.AddCommand(&cobra.Command{Use: c, Run: func(*cobra.Command, []string) {}})
	}
	if found := probe.SuggestionsFor(name); len(found) > 0 {
		return found[0]
	}
	return ""
}

// noCommand is the error for a command that does not exist.
func noCommand(cmd *cobra.Command, name string) error {
	if cmd.SuggestionsMinimumDistance == 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	if found := cmd.SuggestionsFor(name); len(found) > 0 {
		return fmt.Errorf("no such command %q: did you mean %s?", name, strings.Join(found, " or "))
	}
	return fmt.Errorf("no such command %q", name)
}
