package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/operate"
)

// clusterExists reports whether the store has any state for the cluster.
func clusterExists(c dcs.Cluster) bool {
	return c.Initialize != nil || c.Config != nil || c.Leader != nil || c.Failover != nil || len(c.Members) > 0
}

// loadFromArgs reads the cluster that the arguments or the configuration name. It must exist.
func (a *app) loadFromArgs(ctx context.Context, args []string) (scope string, c dcs.Cluster, err error) {
	if scope, err = a.scope(args); err == nil {
		c, err = a.loadExisting(ctx, scope)
	}
	return scope, c, err
}

// clusterInStore is existingCluster for a command that asks no member, and needs no certificates.
func (a *app) clusterInStore(ctx context.Context, args []string) (*operate.Cluster, error) {
	scope, _, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return nil, err
	}
	return a.clusterWith(ctx, scope, nil)
}

// loadExisting reads a cluster that must exist.
func (a *app) loadExisting(ctx context.Context, scope string) (dcs.Cluster, error) {
	c, err := a.load(ctx, scope)
	if err == nil && !clusterExists(c) {
		err = a.unknownClusterError(ctx, scope)
	}
	return c, err
}

// maxNamesInHint is how many clusters the error for a missing one may list.
const maxNamesInHint = 20

// unknownClusterError returns the error for a missing cluster, with the existing ones as a hint.
func (a *app) unknownClusterError(ctx context.Context, scope string) error {
	hint := "check the name, and the namespace in the configuration; a new cluster appears when its first agent starts"
	names := a.clusterNames(ctx)
	if slices.Contains(names, scope) {
		return hinted.Wrap(
			fmt.Errorf("cluster %s has not been bootstrapped yet", scope),
			"the first agent bootstraps it; if that agent has exited or failed, its log says why",
		)
	}
	if len(names) > 0 {
		hint = "there are: " + strings.Join(names, ", ")
		if len(names) > maxNamesInHint {
			hint = fmt.Sprintf("there are %d clusters, which `tanistctl list --all` shows", len(names))
		}
		if near := closestName(scope, names); near != "" {
			hint = "did you mean " + near + "? " + hint
		}
	}
	if member := a.clusterOfMember(ctx, scope); member != "" {
		hint = fmt.Sprintf("%s is a member of cluster %s", scope, member)
	}
	return hinted.Wrap(fmt.Errorf("there is no cluster %s in namespace %s", scope, a.namespace()), hint)
}

// namespace says where clusters are looked for. The configuration has been read.
func (a *app) namespace() string {
	if k := a.cfg.Kubernetes; k != nil {
		return k.Namespace + " that has all of kubernetes.labels"
	}
	return cmp.Or(a.cfg.Namespace, dcs.DefaultNamespace)
}

// clusterNames lists the clusters of the namespace for hints, or nothing if they cannot be read.
func (a *app) clusterNames(ctx context.Context) []string {
	if a.names == nil {
		a.names = []string{}
		if fleet, err := a.fleet(ctx, nil); err == nil {
			names, _ := fleet.Names(ctx) // the store user may be limited to one cluster
			a.names = append(a.names, names...)
		}
	}
	return a.names
}

// clusterOfMember returns the name of the configured cluster if name is a member of it, or else "".
func (a *app) clusterOfMember(ctx context.Context, name string) string {
	ours := a.cfg.Scope
	if ours == "" || ours == name {
		return ""
	}
	if c, err := a.load(ctx, ours); err == nil && isMember(c, name) {
		return ours
	}
	return ""
}

// unknownMemberError returns the error for a missing member, with the existing ones as a hint.
func unknownMemberError(c dcs.Cluster, scope, name string) error {
	names := memberNames(c)
	hint := "its members are: " + strings.Join(names, ", ")
	if near := closestName(name, names); near != "" {
		hint = "did you mean " + near + "? " + hint
	}
	return hinted.Wrap(fmt.Errorf("%s is not a member of cluster %s", name, scope), hint)
}

func memberNames(c dcs.Cluster) []string {
	var names []string
	for _, m := range c.Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

// closestName returns the candidate of which name is probably a misspelling, or "" if there is
// none.
func closestName(name string, candidates []string) string {
	probe := &cobra.Command{}
	for _, c := range candidates {
		probe.AddCommand(&cobra.Command{Use: c, Run: func(*cobra.Command, []string) {}})
	}
	for distance := range min(2, len(name)/3) + 1 { // the names of a fleet are much alike
		probe.SuggestionsMinimumDistance = distance
		if found := probe.SuggestionsFor(name); len(found) > 0 {
			return found[0]
		}
	}
	return ""
}

// unknownCommandError is the error for a command that does not exist.
func unknownCommandError(cmd *cobra.Command, name string) error {
	if cmd.SuggestionsMinimumDistance == 0 {
		cmd.SuggestionsMinimumDistance = 2
	}
	if found := cmd.SuggestionsFor(name); len(found) > 0 {
		return fmt.Errorf("no such command %q: did you mean %s?", name, strings.Join(found, " or "))
	}
	return fmt.Errorf("no such command %q", name)
}
