package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/moment"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// leaderChange is a switchover or failover that the user requested.
type leaderChange struct {
	action        string // switchover or failover
	scope         string
	leader        string // as given by the user, or empty
	candidate     string
	site          string
	scheduled     string
	force         bool
	dryRun        bool // print what would happen, and do nothing
	allowSlotLoss bool // the candidate may lack logical slots
	assumeStopped []string
}

func (a *app) switchoverCommand() *cobra.Command {
	c := leaderChange{action: "switchover"}
	var master string
	cmd := &cobra.Command{
		Use:   "switchover [OPTIONS] [CLUSTER]",
		Short: "Switch over to another member, as a planned change of leader",
		Example: `  tanistctl switchover                                  # asks for what it needs
  tanistctl switchover --dry-run                        # shows who would be promoted, and why
  tanistctl switchover batman --candidate node2 --force
  tanistctl switchover --site tokyo --force             # to the best member there
  tanistctl switchover --scheduled 2026-12-24T03:00 --force`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if master != "" {
				fmt.Fprintln(a.err, "Notice: --master is an old name of --leader")
				c.leader = master
			}
			return a.changeLeader(cmd.Context(), args, c)
		},
	}
	f := cmd.Flags()
	f.StringVar(&c.leader, "leader", "", "name of the current leader")
	f.StringVar(&c.leader, "primary", "", "the same as --leader")
	f.StringVar(&master, "master", "", "the same as --leader")
	_ = f.MarkHidden("master") // the flag exists
	f.StringVar(&c.candidate, "candidate", "", "name of the member to promote")
	f.StringVar(&c.site, "site", "", "promote the best member in this site, instead of a named candidate")
	f.StringVar(&c.scheduled, "scheduled", "", "time of the switchover, in an unambiguous format (ISO 8601), or now")
	f.BoolVar(&c.force, "force", false, "ask nothing")
	f.BoolVar(&c.allowSlotLoss, "allow-slot-loss", false, "accept a candidate that is missing logical slots of the "+
		"leader")
	f.BoolVar(&c.dryRun, "dry-run", false, "only show which member would be promoted, and why the others would not")
	for _, flag := range []string{"leader", "primary", "candidate"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, a.completeMembers) // the flag exists
	}
	return cmd
}

func (a *app) failoverCommand() *cobra.Command {
	c := leaderChange{action: "failover"}
	cmd := &cobra.Command{
		Use:   "failover [OPTIONS] [CLUSTER]",
		Short: "Promote a member, even if there is no leader",
		Example: `  tanistctl failover --candidate node2
  tanistctl failover batman --candidate node2 --force
  tanistctl failover --candidate node2 --assume-stopped node1   # only if node1 is powered off`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeLeader(cmd.Context(), args, c)
		},
	}
	cmd.Flags().StringVar(&c.candidate, "candidate", "", "name of the member to promote")
	cmd.Flags().BoolVar(&c.force, "force", false, "ask nothing")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false,
		"only show whether that member could be promoted, and why the others would not be")
	cmd.Flags().StringSliceVar(&c.assumeStopped, "assume-stopped", nil, "assert that PostgreSQL and the agent of "+
		"the member `NAME` are down (may be repeated); if it still runs as the primary, this causes split brain")
	_ = cmd.RegisterFlagCompletionFunc("candidate", a.completeMembers) // the flag exists
	return cmd
}

// changeLeader prompts for missing options, then requests the switchover or failover.
func (a *app) changeLeader(ctx context.Context, args []string, c leaderChange) error {
	scope, keys, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return err
	}
	c.scope = scope
	fmt.Fprintln(a.out, "Current cluster topology")
	if err := a.printCluster(scope, keys, table.Pretty, false); err != nil {
		return err
	}
	if !c.force && !c.dryRun {
		if err := a.promptForChange(ctx, &c, keys); err != nil {
			return err
		}
	}
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	o := operate.HandoverOptions{
		Leader: c.leader, Candidate: c.candidate, Site: c.site, AllowSlotLoss: c.allowSlotLoss,
		AssumeStopped: c.assumeStopped, Timeout: a.changeTimeout, Progress: a.printProgress,
	}
	if c.dryRun {
		return a.dryRun(ctx, cluster, c.action, o)
	}
	if o.At, err = parseTime(c.scheduled, a.now().Location()); err != nil {
		return err
	}
	if !c.force {
		o.Confirm = func() error { return a.confirmChange(ctx, c, keys, o.At) }
	}
	if c.action == handover.Failover {
		return a.reportChange(ctx, c, cluster.Failover(ctx, o))
	}
	return a.reportChange(ctx, c, cluster.Switchover(ctx, o))
}

// promptForChange asks for what the options leave open. It asks no more once it is clear that the
// change will be refused.
func (a *app) promptForChange(ctx context.Context, c *leaderChange, keys dcs.Cluster) (err error) {
	leader, isSwitchover := keys.LeaderName(), c.action == handover.Switchover
	if isSwitchover && leader != "" && c.leader == "" {
		question := "Primary"
		if overview.SettingsOf(keys.Config).StandbyCluster {
			question = "Standby Leader"
		}
		if c.leader, err = a.prompt(ctx, question, leader); err != nil {
			return err
		}
	}
	candidates := handover.Eligible(keys)
	if isSwitchover && (leader == "" || c.leader != leader) || len(candidates) == 0 {
		return nil
	}
	if c.candidate == "" && c.site == "" {
		if c.candidate, err = a.prompt(ctx, "Candidate ['"+strings.Join(candidates, "', '")+"']", ""); err != nil {
			return err
		}
	}
	if isSwitchover && c.scheduled == "" && (c.candidate == "" || slices.Contains(candidates, c.candidate)) {
		example := a.now().Add(time.Hour).Format("2006-01-02T15:04")
		c.scheduled, err = a.prompt(ctx, "When should the switchover take place (e.g. "+example+" ) ", "now")
	}
	return err
}

// parseTime parses the common forms of ISO 8601. A time without a zone is local. It returns zero
// for "now" and for empty text.
func parseTime(text string, local *time.Location) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" || text == "now" {
		return time.Time{}, nil
	}
	t, _, err := moment.Parse(text, local)
	if err != nil || t.IsZero() {
		return time.Time{}, refuse("Unable to parse scheduled timestamp (%s). "+
			"It should be in an unambiguous format (e.g. ISO 8601)", text)
	}
	return t, nil
}

func (a *app) confirmChange(ctx context.Context, c leaderChange, keys dcs.Cluster, at time.Time) error {
	if c.action == handover.Failover && handover.IsAsynchronous(keys, c.candidate) {
		question := fmt.Sprintf("Are you sure you want to failover to the asynchronous node %s?", c.candidate)
		if err := a.confirmOrAbort(ctx, question, "Aborting failover"); err != nil {
			return err
		}
	}
	demoting := ""
	if leader := keys.LeaderName(); leader != "" {
		demoting = ", demoting current leader " + leader
	}
	if !at.IsZero() {
		return a.confirmOrAbort(ctx, fmt.Sprintf("Are you sure you want to schedule switchover of cluster %s at %s%s?",
			c.scope, isoTime(at), demoting), "Aborting scheduled "+c.action)
	}
	question := fmt.Sprintf("Are you sure you want to %s cluster %s%s?", c.action, c.scope, demoting)
	return a.confirmOrAbort(ctx, question, "Aborting "+c.action)
}

// confirmOrAbort prompts for confirmation. If the user declines, it returns an error with the text
// no.
func (a *app) confirmOrAbort(ctx context.Context, question, no string) error {
	yes, err := a.confirm(ctx, question)
	if err == nil && !yes {
		err = refuse("%s", no)
	}
	return err
}

func isoTime(t time.Time) string { return t.Format("2006-01-02T15:04:05-07:00") }

// reportChange prints a member's refusal, or the cluster after a change that has ended with err.
func (a *app) reportChange(ctx context.Context, c leaderChange, err error) error {
	if no, ok := errors.AsType[*restclient.Refusal](err); ok {
		fmt.Fprintf(a.out, "%s failed, details: %d, %s\n", table.Title(c.action), no.Code, no.Details())
		return errReported
	}
	if err != nil && !errors.Is(err, operate.ErrOtherLeader) {
		return err
	}
	keys, loadErr := a.load(ctx, c.scope)
	if loadErr != nil {
		return errors.Join(err, loadErr)
	}
	return errors.Join(err, a.printCluster(c.scope, keys, table.Pretty, false))
}
