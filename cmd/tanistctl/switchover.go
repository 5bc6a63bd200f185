package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/input/moment"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// leaderChange is a switchover or failover that the user requested.
type leaderChange struct {
	action        string // switchover or failover
	scope         string
	leader        string // as given by the user, or empty
	candidate     string
	scheduled     string
	force         bool
	dryRun        bool // print what would happen, and do nothing
	allowSlotLoss bool // the candidate may lack logical slots
}

func (a *app) switchoverCommand() *cobra.Command {
	c := leaderChange{action: "switchover"}
	var master string
	cmd := &cobra.Command{
		Use:   "switchover [OPTIONS] [CLUSTER]",
		Short: "Hand the leader's role to another member, as a planned change",
		Example: `  tanistctl switchover                                  # asks for what it needs
  tanistctl switchover --dry-run                        # who would lead, and why nobody else
  tanistctl switchover batman --candidate node2 --force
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
	f.StringVar(&c.scheduled, "scheduled", "", "when, unambiguously (ISO 8601), or now")
	f.BoolVar(&c.force, "force", false, "ask nothing")
	f.BoolVar(&c.allowSlotLoss, "allow-slot-loss", false, "accept a candidate that lacks logical slots of the leader")
	f.BoolVar(&c.dryRun, "dry-run", false, "show who would lead, and why no other member would, and do nothing")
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
  tanistctl failover batman --candidate node2 --force`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.changeLeader(cmd.Context(), args, c)
		},
	}
	cmd.Flags().StringVar(&c.candidate, "candidate", "", "name of the member to promote")
	cmd.Flags().BoolVar(&c.force, "force", false, "ask nothing")
	cmd.Flags().BoolVar(&c.dryRun, "dry-run", false,
		"show whether that member could lead, and why no other would, and do nothing")
	_ = cmd.RegisterFlagCompletionFunc("candidate", a.completeMembers) // the flag exists
	return cmd
}

// changeLeader prompts for missing options, then requests the switchover or failover.
func (a *app) changeLeader(ctx context.Context, args []string, c leaderChange) error {
	scope, cluster, err := a.loadFromArgs(ctx, args)
	if err != nil {
		return err
	}
	c.scope = scope
	fmt.Fprintln(a.out, "Current cluster topology")
	if err := a.printCluster(scope, cluster, table.Pretty, false); err != nil {
		return err
	}
	c.force = c.force || c.dryRun
	if err := a.resolveLeader(ctx, &c, cluster); err != nil {
		return err
	}
	if c.dryRun {
		return a.dryRun(ctx, c, cluster)
	}
	if err := a.resolveCandidate(ctx, &c, cluster); err != nil {
		return err
	}
	if err := a.warnOfSlotLoss(ctx, c, cluster); err != nil {
		return err
	}
	a.warnOfSelfChecks(cluster)
	when, err := a.resolveSwitchoverTime(ctx, &c, cluster)
	if err != nil {
		return err
	}
	if err := a.confirmChange(ctx, c, leaderOf(cluster), when); err != nil {
		return err
	}
	return a.requestChange(ctx, c, cluster, when)
}

func leaderOf(c dcs.Cluster) string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.Name
}

// resolveLeader determines the leader that a switchover names, and checks that it is the current
// one.
func (a *app) resolveLeader(ctx context.Context, c *leaderChange, cluster dcs.Cluster) (err error) {
	if c.action != "switchover" {
		return nil
	}
	leader := leaderOf(cluster)
	if leader == "" {
		return refuse("This cluster has no leader")
	}
	if c.leader == "" {
		c.leader = leader
		if !c.force {
			question := "Primary"
			if overview.ModeOf(cluster.Config).StandbyCluster {
				question = "Standby Leader"
			}
			if c.leader, err = a.prompt(ctx, question, leader); err != nil {
				return err
			}
		}
	}
	if c.leader != leader {
		return refuse("Member %s is not the leader of cluster %s", c.leader, c.scope)
	}
	return nil
}

// resolveCandidate checks that a member can be promoted, and that the named candidate is eligible.
func (a *app) resolveCandidate(ctx context.Context, c *leaderChange, cluster dcs.Cluster) (err error) {
	leader := leaderOf(cluster)
	var candidates []string
	hint := ""
	for _, m := range cluster.Members {
		why := (ha.Candidate{Member: &m}).Barred()
		if m.Name != leader && why == "" {
			candidates = append(candidates, m.Name)
		}
		if m.Name == c.candidate && why != "" {
			hint = m.Name + " " + why + "; "
		}
	}
	slices.Sort(candidates)
	if len(candidates) == 0 {
		return refuse("No candidates found to %s to", c.action)
	}
	if c.candidate == "" && !c.force {
		if c.candidate, err = a.prompt(ctx, "Candidate ['"+strings.Join(candidates, "', '")+"']", ""); err != nil {
			return err
		}
	}
	switch {
	case c.candidate == "" && c.action == "failover":
		return refuse("Failover could be performed only to a specific candidate")
	case c.candidate == "" || slices.Contains(candidates, c.candidate):
	case c.candidate == leader:
		return refuse("Member %s is already the leader of cluster %s", c.candidate, c.scope)
	default:
		return &hintedError{
			refuse("Member %s does not exist in cluster %s or is tagged as nofailover", c.candidate, c.scope),
			hint + "candidates are: " + strings.Join(candidates, ", "),
		}
	}
	if c.action == "failover" {
		loss, err := a.dataLossWarning(ctx, cluster, c.candidate)
		if err != nil {
			return err
		}
		if loss != "" {
			fmt.Fprintln(a.err, "Warning: "+loss)
		}
	}
	if c.action == "failover" && !c.force && isAsyncCandidate(cluster, c.candidate) {
		question := fmt.Sprintf("Are you sure you want to failover to the asynchronous node %s?", c.candidate)
		return a.confirmOrAbort(ctx, question, "Aborting failover")
	}
	return nil
}

// isAsyncCandidate reports whether the cluster replicates synchronously, but not to the candidate.
func isAsyncCandidate(cluster dcs.Cluster, candidate string) bool {
	s := cluster.Sync
	return s != nil && s.Leader != "" &&
		overview.ModeOf(cluster.Config).Synchronous &&
		!synchronous.ParseNames(s.Standby+","+s.Leader).Has(candidate)
}

// resolveSwitchoverTime returns the time of the switchover, or nil for now.
func (a *app) resolveSwitchoverTime(ctx context.Context, c *leaderChange, cluster dcs.Cluster) (*time.Time, error) {
	if c.action != "switchover" {
		return nil, nil
	}
	if c.scheduled == "" && !c.force {
		example := a.now().Add(time.Hour).Format("2006-01-02T15:04")
		answer, err := a.prompt(ctx, "When should the switchover take place (e.g. "+example+" ) ", "now")
		if err != nil {
			return nil, err
		}
		c.scheduled = answer
	}
	when, err := parseTime(c.scheduled, a.now().Location())
	if err != nil {
		return nil, err
	}
	if when != nil && overview.ModeOf(cluster.Config).Paused {
		return nil, refuse("Can't schedule switchover in the paused state")
	}
	return when, nil
}

// parseTime parses the common forms of ISO 8601. A time without a zone is local. It returns nil for
// "now" and for empty text.
func parseTime(text string, local *time.Location) (*time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" || text == "now" {
		return nil, nil
	}
	t, _, err := moment.Parse(text, local)
	if err != nil {
		return nil, refuse("Unable to parse scheduled timestamp (%s). "+
			"It should be in an unambiguous format (e.g. ISO 8601)", text)
	}
	return &t, nil
}

func (a *app) confirmChange(ctx context.Context, c leaderChange, leader string, when *time.Time) error {
	if c.force {
		return nil
	}
	demoting := ""
	if leader != "" {
		demoting = ", demoting current leader " + leader
	}
	if when != nil {
		return a.confirmOrAbort(ctx, fmt.Sprintf("Are you sure you want to schedule switchover of cluster %s at %s%s?",
			c.scope, isoTime(*when), demoting), "Aborting scheduled "+c.action)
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

// requestChange sends the change to the leader, or to the candidate if there is no leader. If that
// member does not respond, it writes the request to the store, where the members find it.
func (a *app) requestChange(ctx context.Context, c leaderChange, cluster dcs.Cluster, when *time.Time) error {
	req := restclient.HandoverRequest{Leader: c.leader, Candidate: c.candidate, AllowSlotLoss: c.allowSlotLoss}
	if when != nil {
		req.ScheduledAt = isoTime(*when)
	}
	message, err := a.sendHandover(ctx, cluster, c, req)
	refused := (*restclient.Refusal)(nil)
	switch {
	case ctx.Err() != nil:
		return errAborted
	case errors.As(err, &refused):
		fmt.Fprintf(a.out, "%s failed, details: %d, %s\n", table.Title(c.action), refused.Code, refused.Details())
		return errReported
	case err != nil:
		fmt.Fprintf(a.err, "Warning: %v\n", err)
		fmt.Fprintf(a.out, "%s Could not %s using Patroni api, falling back to DCS\n", a.timestamp(), c.action)
		if err := a.writeFailover(ctx, c, cluster, when); err != nil {
			return err
		}
		if when != nil {
			return a.printCluster(c.scope, cluster, table.Pretty, false)
		}
		if message, err = a.awaitChange(ctx, c, cluster); err != nil {
			return err
		}
	}
	fmt.Fprintf(a.out, "%s %s\n", a.timestamp(), message)
	if cluster, err = a.load(ctx, c.scope); err != nil {
		return err
	}
	if err := a.printCluster(c.scope, cluster, table.Pretty, false); err != nil || !handover.WentElsewhere(message) {
		return err
	}
	return &hintedError{
		fmt.Errorf("%s does not lead", c.candidate), "tanistctl events and the log of that member say why",
	}
}

// awaitChange polls the store for the outcome of a request that was written there.
func (a *app) awaitChange(ctx context.Context, c leaderChange, before dcs.Cluster) (message string, err error) {
	result, limit := handover.Pending, cmp.Or(a.changeTimeout, 3*handover.Timeout(a.loopWait(before)))
	_, _, err = a.awaitCluster(ctx, c.scope, limit, func(now dcs.Cluster) bool {
		result, message = handover.Outcome(before, now, handover.Request{Action: c.action, Candidate: c.candidate})
		return result != handover.Pending
	})
	switch {
	case err != nil:
		return "", err
	case result == handover.Pending:
		return "", &hintedError{errors.New(message), "the request may still be carried out: check with list"}
	case result == handover.Failed:
		return "", &hintedError{errors.New(message), "tanistctl explain and the log of the leader say why"}
	}
	return message, nil
}

// sendHandover sends the request to the leader, or to the candidate if there is none. It tries no
// other member, because writing to the store has the same effect.
func (a *app) sendHandover(
	ctx context.Context, cluster dcs.Cluster, c leaderChange, req restclient.HandoverRequest,
) (string, error) {
	name := leaderOf(cluster)
	if name == "" {
		name = c.candidate
	}
	at := slices.IndexFunc(cluster.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return "", fmt.Errorf("member %s has no key in the store, so its address is not known", name)
	}
	client, err := a.restClient()
	if err != nil {
		return "", err
	}
	op := client.Operator(cluster.Members[at].Data.APIURL)
	if c.action == "switchover" {
		return op.Switchover(ctx, req)
	}
	return op.Failover(ctx, req)
}

func (a *app) writeFailover(ctx context.Context, c leaderChange, cluster dcs.Cluster, when *time.Time) error {
	s, err := a.keys(ctx, c.scope)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var prev dcs.Version
	if cluster.Failover != nil {
		prev = cluster.Failover.Version
	}
	failover := dcs.Failover{
		Leader:        c.leader,
		Candidate:     c.candidate,
		ScheduledAt:   when,
		AllowSlotLoss: c.allowSlotLoss,
	}
	if err := s.PutFailover(ctx, prev, failover); err != nil {
		return &hintedError{
			fmt.Errorf("write the %s request: %w", c.action, err),
			"check with list whether it was carried out before asking again",
		}
	}
	return nil
}
