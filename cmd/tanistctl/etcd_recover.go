package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/server/etcdsocket"
)

// recoveryRisks is what the operator accepts.
const recoveryRisks = `Lost for good: commits that this member's server has not received, and changes of settings that
had not reached it. If it was cut off before the others were lost, that holds in synchronous mode too.
The others must be off, and stay off until they can reach this machine. If they run without a link
to it, they elect a second primary, and what that one acknowledges is lost when the link is back.`

// recoveryTimeout is longer than the member's own limits, so that its reply says what has failed.
const recoveryTimeout = 2 * time.Minute

func (a *app) etcdRecoverCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue with this machine alone, after a majority of the members is lost",
		Long: "Run it on the survivor, while its agent runs. The store continues with this member alone, " +
			"and keeps its keys.\nNo database is touched. It refuses while another member answers. " +
			"Members that return join by themselves.\n\n" + recoveryRisks,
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
	lost, err := askForRecovery(ctx, dir, etcdsocket.Request{})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "These members do not answer, and will be dropped from the store:\n  %s\n%s\n",
		strings.Join(lost, "\n  "), recoveryRisks)
	if !force {
		switch isOff, err := a.confirm(ctx, "Are these machines off?"); {
		case err != nil:
			return err
		case !isOff:
			return errors.New("aborted: nothing was changed")
		}
	}
	if _, err := askForRecovery(ctx, dir, etcdsocket.Request{Confirmed: true}); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "The store runs again, on %s alone. An election follows, which can take several ttl.\n"+
		"If nobody leads then, tanistctl explain says why. A standby that may lack commits leads only after\n"+
		"  tanistctl failover --candidate NAME\n", cfg.EmbedEtcd.Name)
	return nil
}

func askForRecovery(ctx context.Context, dir string, r etcdsocket.Request) (lost []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	lost, err = etcdsocket.Ask(ctx, dir, r)
	if errors.Is(err, etcdsocket.ErrNoMember) {
		return nil, &hintedError{err, "run this on the survivor, as the agent's user or root, while the agent runs; " +
			"its log says if its etcd member does not"}
	}
	return lost, err
}
