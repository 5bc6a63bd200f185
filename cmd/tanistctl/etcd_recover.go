package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
	"github.com/tanist-ha/tanist/internal/hinted"
)

// recoveryRisks is what the operator accepts.
const recoveryRisks = `You will permanently lose the commits that this member's server has not received,
and the configuration changes that had not reached it. If this member was cut off before the others were lost,
that applies in synchronous mode too.
The other members must be off, and stay off until they can reach this machine. If they run without a connection
to it, they elect a second primary (split brain), whose commits are lost when the connection is restored.
Run this command on one host only: two that cannot reach each other would both recover.`

// emptyRecoveryNote precedes the question if the member has no data.
const emptyRecoveryNote = `This member has no etcd data, and no member that it knows is running etcd.
If a disk is only not mounted, mount it and restart the agent instead. Otherwise an empty DCS is created here,
and the other members join it. The agents then write the dynamic configuration back.`

// recoveryTimeout is longer than the member's own limits, so that its reply says what has failed.
const recoveryTimeout = 2 * time.Minute

func (a *app) etcdRecoverCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover the embedded etcd on this machine alone, after a majority of its members is lost",
		Long: "Run it on the surviving machine, while its agent is running. The embedded etcd continues with this " +
			"member alone, and keeps its keys.\n" +
			"No database is touched. The command refuses to run while another member answers. Members that come back " +
			"rejoin automatically.\n" +
			"If all members have lost their etcd data, run it on one of them: it creates an empty DCS.\n\n" +
			recoveryRisks,
		Args: asUsageError(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return a.recoverEtcd(cmd.Context(), force) },
	}
	cmd.Flags().BoolVar(&force, "force", false, "do not ask for confirmation that the other members are off")
	return cmd
}

func (a *app) recoverEtcd(ctx context.Context, force bool) error {
	cfg, err := a.configuration()
	if err != nil {
		return err
	}
	if cfg.EmbedEtcd == nil {
		return errNoEmbeddedEtcd
	}
	dir := cfg.EmbedEtcd.DataDir
	plan, err := askForRecovery(ctx, dir, etcdsocket.Request{})
	if err != nil {
		return err
	}
	question := a.describeRecovery(plan)
	if !force {
		switch isOff, err := a.confirm(ctx, question); {
		case err != nil:
			return err
		case !isOff:
			return errors.New("aborted: nothing was changed")
		}
	}
	if _, err := askForRecovery(ctx, dir, etcdsocket.Request{Confirmed: true, IsEmpty: plan.IsEmpty}); err != nil {
		return err
	}
	fmt.Fprint(a.out, "The DCS is running again. A leader election follows, which can take several times ttl.\n"+
		"If there is still no leader then, tanistctl explain says why. A standby that may be missing commits is "+
		"promoted only after\n"+
		"  tanistctl failover --candidate NAME\n")
	return nil
}

// describeRecovery prints what the operator accepts, and returns the question.
func (a *app) describeRecovery(plan etcdsocket.Plan) (question string) {
	if plan.IsEmpty {
		fmt.Fprintln(a.out, emptyRecoveryNote)
	}
	if len(plan.Lost) == 0 {
		return "Is no other host running this cluster's etcd?"
	}
	fmt.Fprintf(a.out, "These members do not answer, and will be removed from the embedded etcd:\n  %s\n%s\n",
		strings.Join(plan.Lost, "\n  "), recoveryRisks)
	return "Are these machines off?"
}

func askForRecovery(ctx context.Context, dir string, r etcdsocket.Request) (etcdsocket.Plan, error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	plan, err := etcdsocket.Ask(ctx, dir, r)
	if errors.Is(err, etcdsocket.ErrNoMember) {
		return plan, hinted.Wrap(err, "run this on the surviving machine, as the agent's user or root, while the "+
			"agent is running; if its etcd member is not running, the agent's log says so")
	}
	return plan, err
}
