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

// change is a switchover (From is set) or a failover that was asked for.
type change struct {
	action    string // switchover or failover
	scope     string
	leader    string // as given by the user, "" if not
	candidate string
	scheduled string
	force     bool
	dry       bool // say what would happen, and do nothing
	slotLoss  bool // the candidate may lack logical slots
}

func (a *app) switchoverCommand() *cobra.Command {
	c := change{action: "switchover"}
	var master string
	cmd := &cobra.Command{
		Use:   "switchover [OPTIONS] [CLUSTER]",
		Short: "Hand the leader's role to another member, as a planned change",
		Example: `  tanistctl switchover                                  # asks for what it needs
  tanistctl switchover --dry-run                        # who would lead, and why nobody else
  tanistctl switchover batman --candidate node2 --force
  tanistctl switchover --scheduled 2026-12-24T03:00 --force`,
		Args:              usage(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if master != "" {
				fmt.Fprintln(a.err, "Notice: --master is an old name of --leader")
				c.leader = master
			}
			return a.change(cmd.Context(), args, c)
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
	f.BoolVar(&c.slotLoss, "allow-slot-loss", false, "accept a candidate that lacks logical slots of the leader")
	f.BoolVar(&c.dry, "dry-run", false, "show who would lead, and why no other member would, and do nothing")
	for _, flag := range []string{"leader", "primary", "candidate"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, a.completeMembers) // the flag exists
	}
	return cmd
}

func (a *app) failoverCommand() *cobra.Command {
	c := change{action: "failover"}
	cmd := &cobra.Command{
		Use:   "failover [OPTIONS] [CLUSTER]",
		Short: "Promote a member, even if there is no leader",
		Example: `  tanistctl failover --candidate node2
  tanistctl failover batman --candidate node2 --force`,
		Args:              usage(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE:              func(cmd *cobra.Command, args []string) error { return a.change(cmd.Context(), args, c) },
	}
	cmd.Flags().StringVar(&c.candidate, "candidate", "", "name of the member to promote")
	cmd.Flags().BoolVar(&c.force, "force", false, "ask nothing")
	cmd.Flags().BoolVar(&c.dry, "dry-run", false, "show whether that member could lead, and why no other would, and do nothing")
	_ = cmd.RegisterFlagCompletionFunc("candidate", a.completeMembers) // the flag exists
	return cmd
}

// change asks for what is not given, then asks the cluster for the change.
func (a *app) change(ctx context.Context, args []string, c change) error {
	scope, cluster, err := a.meant(ctx, args)
	if err != nil {
		return err
	}
	c.scope = scope
	fmt.Fprintln(a.out, "Current cluster topology")
	if err := a.printCluster(scope, cluster, table.Pretty, false); err != nil {
		return err
	}
	c.force = c.force || c.dry
	if err := a.settleLeader(ctx, &c, cluster); err != nil {
		return err
	}
	if c.dry {
		return a.foretell(ctx, c, cluster)
	}
	if err := a.settleCandidate(ctx, &c, cluster); err != nil {
		return err
	}
	if err := a.warnOfSlotLoss(ctx, c, cluster); err != nil {
		return err
	}
	when, err := a.settleTime(ctx, &c, cluster)
	if err != nil {
		return err
	}
	if err := a.confirmChange(ctx, c, leaderOf(cluster), when); err != nil {
		return err
	}
	return a.request(ctx, c, cluster, when)
}

func leaderOf(c dcs.Cluster) string {
	if c.Leader == nil {
		return ""
	}
	return c.Leader.Name
}

// settleLeader makes sure that the leader of a switchover is meant.
func (a *app) settleLeader(ctx context.Context, c *change, cluster dcs.Cluster) (err error) {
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
			if c.leader, err = a.ask(ctx, question, leader); err != nil {
				return err
			}
		}
	}
	if c.leader != leader {
		return refuse("Member %s is not the leader of cluster %s", c.leader, c.scope)
	}
	return nil
}

// settleCandidate makes sure that there is somebody to promote, and that the one who is named can
// be.
func (a *app) settleCandidate(ctx context.Context, c *change, cluster dcs.Cluster) (err error) {
	leader := leaderOf(cluster)
	var candidates []string
	hint := ""
	for _, m := range cluster.Members {
		why := ha.CandidateIn(&cluster, &m, nil).Barred()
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
		if c.candidate, err = a.ask(ctx, "Candidate ['"+strings.Join(candidates, "', '")+"']", ""); err != nil {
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
		return &hinted{refuse("Member %s does not exist in cluster %s or is tagged as nofailover", c.candidate, c.scope), hint + "candidates are: " + strings.Join(candidates, ", ")}
	}
	if c.action == "failover" {
		loss, err := a.lossOf(ctx, cluster, c.candidate)
		if err != nil {
			return err
		}
		if loss != "" {
			fmt.Fprintln(a.err, "Warning: "+loss)
		}
	}
	if c.action == "failover" && !c.force && asynchronous(cluster, c.candidate) {
		return a.agree(ctx, fmt.Sprintf("Are you sure you want to failover to the asynchronous node %s?", c.candidate), "Aborting failover")
	}
	return nil
}

// asynchronous reports whether the cluster replicates synchronously, and not to the candidate.
func asynchronous(cluster dcs.Cluster, candidate string) bool {
	s := cluster.Sync
	return s != nil && s.Leader != "" && overview.ModeOf(cluster.Config).Synchronous && !synchronous.ParseNames(s.Standby+","+s.Leader).Has(candidate)
}

// settleTime returns when the switchover is to be, nil for now.
func (a *app) settleTime(ctx context.Context, c *change, cluster dcs.Cluster) (*time.Time, error) {
	if c.action != "switchover" {
		return nil, nil
	}
	if c.scheduled == "" && !c.force {
		example := a.now().Add(time.Hour).Format("2006-01-02T15:04")
		answer, err := a.ask(ctx, "When should the switchover take place (e.g. "+example+" ) ", "now")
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

// parseTime reads the forms of ISO 8601 that people type; without a zone the local one is meant.
// Now, or nothing, is nil.
func parseTime(text string, local *time.Location) (*time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" || text == "now" {
		return nil, nil
	}
	t, _, err := moment.Parse(text, local)
	if err != nil {
		return nil, refuse("Unable to parse scheduled timestamp (%s). It should be in an unambiguous format (e.g. ISO 8601)", text)
	}
	return &t, nil
}

func (a *app) confirmChange(ctx context.Context, c change, leader string, when *time.Time) error {
	if c.force {
		return nil
	}
	demoting := ""
	if leader != "" {
		demoting = ", demoting current leader " + leader
	}
	if when != nil {
		return a.agree(ctx, fmt.Sprintf("Are you sure you want to schedule switchover of cluster %s at %s%s?",
			c.scope, isoTime(*when), demoting), "Aborting scheduled "+c.action)
	}
	return a.agree(ctx, fmt.Sprintf("Are you sure you want to %s cluster %s%s?", c.action, c.scope, demoting), "Aborting "+c.action)
}

// agree asks for a yes; a no is an error with the text no.
func (a *app) agree(ctx context.Context, question, no string) error {
	yes, err := a.confirm(ctx, question)
	if err == nil && !yes {
		err = refuse("%s", no)
	}
	return err
}

func isoTime(t time.Time) string { return t.Format("2006-01-02T15:04:05-07:00") }

// request sends the change to the leader, or to the candidate where there is no leader. If nobody
// answers, it is written into the store, where the members find it.
func (a *app) request(ctx context.Context, c change, cluster dcs.Cluster, when *time.Time) error {
	req := restclient.HandoverRequest{Leader: c.leader, Candidate: c.candidate, AllowSlotLoss: c.slotLoss}
	if when != nil {
		req.ScheduledAt = isoTime(*when)
	}
	said, err := a.handOver(ctx, cluster, c, req)
	no := (*restclient.Refusal)(nil)
	switch {
	case ctx.Err() != nil:
		return errAborted
	case errors.As(err, &no):
		fmt.Fprintf(a.out, "%s failed, details: %d, %s\n", table.Title(c.action), no.Code, no.Details())
		return errSaid
	case err != nil:
		fmt.Fprintf(a.err, "Warning: %v\n", err)
		fmt.Fprintf(a.out, "%s Could not %s using Patroni api, falling back to DCS\n", a.timestamp(), c.action)
		if err := a.writeFailover(ctx, c, cluster, when); err != nil {
			return err
		}
		if when != nil {
			return a.printCluster(c.scope, cluster, table.Pretty, false)
		}
		if said, err = a.awaitChange(ctx, c, cluster); err != nil {
			return err
		}
	}
	fmt.Fprintf(a.out, "%s %s\n", a.timestamp(), said)
	if cluster, err = a.load(ctx, c.scope); err != nil {
		return err
	}
	if err := a.printCluster(c.scope, cluster, table.Pretty, false); err != nil || !handover.WentElsewhere(said) {
		return err
	}
	return &hinted{fmt.Errorf("%s does not lead", c.candidate), "tanistctl events and the log of that member say why"}
}

// awaitChange waits in the store for what becomes of a request that was written there.
func (a *app) awaitChange(ctx context.Context, c change, before dcs.Cluster) (said string, err error) {
	result, limit := handover.Pending, cmp.Or(a.changePatience, 3*handover.Patience(a.loopWait(before)))
	_, _, err = a.awaitCluster(ctx, c.scope, limit, func(now dcs.Cluster) bool {
		result, said = handover.Outcome(before, now, handover.Request{Action: c.action, Candidate: c.candidate})
		return result != handover.Pending
	})
	switch {
	case err != nil:
		return "", err
	case result == handover.Pending:
		return "", &hinted{errors.New(said), "the request may still be carried out: check with list"}
	case result == handover.Failed:
		return "", &hinted{errors.New(said), "tanistctl explain and the log of the leader say why"}
	}
	return said, nil
}

// handOver asks the leader, or the candidate where there is none, and nobody else: what the others
// would do, the store makes them do.
func (a *app) handOver(ctx context.Context, cluster dcs.Cluster, c change, req restclient.HandoverRequest) (string, error) {
	name := leaderOf(cluster)
	if name == "" {
		name = c.candidate
	}
	at := slices.IndexFunc(cluster.Members, func(m dcs.Member) bool { return m.Name == name })
	if at < 0 {
		return "", fmt.Errorf("member %s has no key in the store, so its address is not known", name)
	}
	client, err := a.members()
	if err != nil {
		return "", err
	}
	op := client.Operator(cluster.Members[at].Data.APIURL)
	if c.action == "switchover" {
		return op.Switchover(ctx, req)
	}
	return op.Failover(ctx, req)
}

func (a *app) writeFailover(ctx context.Context, c change, cluster dcs.Cluster, when *time.Time) error {
	s, err := a.store(ctx, c.scope)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var prev dcs.Version
	if cluster.Failover != nil {
		prev = cluster.Failover.Version
	}
	wish := dcs.Failover{Leader: c.leader, Candidate: c.candidate, ScheduledAt: when, AllowSlotLoss: c.slotLoss}
	if err := s.PutFailover(ctx, prev, wish); err != nil {
		return &hinted{fmt.Errorf("write the %s request: %w", c.action, err), "check with list whether it was carried out before asking again"}
	}
	return nil
}
