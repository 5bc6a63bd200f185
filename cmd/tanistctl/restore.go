package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/postgres"
)

type restoreOptions struct {
	verify, keep, cancel    bool
	rollback, finish, force bool
	stopped                 []string
	to, backup, member      string
	before                  string
	timeline                uint32
}

func (a *app) restoreCommand() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore [OPTIONS] [CLUSTER]",
		Short: "Test the backup, or restore the cluster to a point in time",
		Long: `--verify restores a backup beside a member's data directory, replays the WAL archive, checks the
copy, and deletes it. The cluster keeps running. doctor, the status page and the metrics show the last success.
--keep leaves the copy running on a private socket instead, until --cancel.

--to without those options restores the whole cluster, and discards all later commits. The members prepare
their copies while the cluster runs. The command then shows the last commit of the copy, and asks. Only then
does the primary stop. The former data are kept: --rollback returns to them, and --finish deletes them.

The agents need postgresql.backup_tool and a restore_command. docs/backups.md describes both.`,
		Example: `  tanistctl restore --verify
  tanistctl restore --keep --to '2027-01-05 14:30:00+01'
  tanistctl restore --to name:before_migration
  tanistctl restore --rollback`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(cmd); err != nil {
				return &usageError{cmd, err}
			}
			return a.restore(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.verify, "verify", false, "restore into a copy, check it, and delete it")
	f.BoolVar(&o.keep, "keep", false, "restore into a copy, and leave it running on a private socket")
	f.BoolVar(&o.cancel, "cancel", false, "end all restores in progress, and delete their copies")
	f.BoolVar(&o.rollback, "rollback", false, "return to the data from before the last restore")
	f.StringVar(&o.before, "before", "", "with --rollback, return to the data from before the earlier restore `ID`")
	f.BoolVar(&o.finish, "finish", false, "delete the data from before each restore")
	f.BoolVar(&o.force, "force", false, "do not ask for confirmation; the checks still apply")
	f.StringSliceVar(&o.stopped, "assume-stopped", nil,
		"assume that PostgreSQL on member `NAME` is stopped, although its agent does not answer; verify that first")
	f.StringVar(&o.to, "to", "", "recovery `TARGET`: a time, an LSN, name:RESTORE_POINT, or latest")
	f.StringVar(&o.backup, "backup", "", "`NAME` of the base backup; by default the newest one that fits")
	f.Uint32Var(&o.timeline, "timeline", 0, "follow the timeline `N` instead of the cluster's current one")
	f.StringVar(&o.member, "member", "",
		"`NAME` of the member that restores the copy, or that becomes the leader if there is none; "+
			"with --rollback, the member whose former data are used, even if they lack commits")
	_ = cmd.RegisterFlagCompletionFunc("member", a.completeMembers) // the flag exists
	return cmd
}

// check rejects options that do not go together.
func (o restoreOptions) check(cmd *cobra.Command) error {
	mode, allowed := "--to", "to backup timeline member force assume-stopped"
	switch {
	case cmd.Flags().Changed("to") && o.to == "":
		return errors.New("--to is empty")
	case cmd.Flags().Changed("before") && o.before == "":
		return errors.New("--before is empty")
	case o.cancel:
		mode, allowed = "--cancel", "cancel"
	case o.finish:
		mode, allowed = "--finish", "finish force"
	case o.rollback:
		mode, allowed = "--rollback", "rollback before force assume-stopped member"
	case o.verify || o.keep:
		mode, allowed = "--verify or --keep", "verify keep to backup timeline member"
	case o.to == "":
		return errors.New("give --verify, --keep, --to, --rollback, --finish or --cancel")
	}
	return onlyFlags(cmd, mode, allowed)
}

// onlyFlags rejects the options of cmd that are not among the words of allowed.
func onlyFlags(cmd *cobra.Command, mode, allowed string) (err error) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(strings.Fields(allowed), f.Name) {
			err = fmt.Errorf("--%s cannot be used with %s", f.Name, mode)
		}
	})
	return err
}

func (a *app) restore(ctx context.Context, args []string, o restoreOptions) error {
	target, err := a.recoveryTarget(o)
	if err != nil {
		return err
	}
	cluster, err := a.existingCluster(ctx, args)
	if err != nil {
		return err
	}
	if o.to != "" {
		a.printTarget(target)
	}
	switch {
	case o.cancel:
		return reported(cluster.CancelRestore(ctx, a.printUnmarked))
	case o.finish:
		const question = "Delete the data from before each restore on all members? A rollback is impossible afterwards."
		return reported(cluster.FinishRestore(ctx, a.confirmation(ctx, o.force, question), func(p operate.Progress) {
			if p.Kind == operate.Step {
				a.printUnstamped(p)
			} else {
				a.printUnmarked(p)
			}
		}))
	case o.rollback:
		return a.reportRefusals(a.rollBackRestore(ctx, cluster, o))
	case o.verify || o.keep:
		return a.verifyRestore(ctx, cluster, target, o)
	}
	return a.restoreCluster(ctx, cluster, target, o)
}

// recoveryTarget reads the options that say what to restore.
func (a *app) recoveryTarget(o restoreOptions) (operate.RecoveryTarget, error) {
	t, err := restore.ParseTarget(o.to, a.now().Location())
	return operate.RecoveryTarget{
		Time: t.Time, LSN: t.LSN, Name: t.Name, Backup: o.backup, Timeline: postgres.Timeline(o.timeline),
	}, err
}

// printTarget shows how --to was understood. A time is also shown on the local clock, by which one
// without a zone is read.
func (a *app) printTarget(t operate.RecoveryTarget) {
	text := "the end of the archive"
	switch local := t.Time.In(a.now().Location()); {
	case !t.Time.IsZero():
		text = restore.FormatTime(t.Time) + local.Format(" (local time: 2006-01-02 15:04:05.999999 MST)")
	case t.LSN != 0:
		text = "the LSN " + t.LSN.String()
	case t.Name != "":
		text = fmt.Sprintf("the restore point %q", t.Name)
	}
	fmt.Fprintln(a.out, "Recovery target:", text)
}

func (a *app) verifyRestore(
	ctx context.Context, cluster *operate.Cluster, target operate.RecoveryTarget, o restoreOptions,
) error {
	if keys, err := cluster.Keys(ctx); err == nil && o.member == "" && a.cfg.Scope == cluster.Name() &&
		keys.Member(a.cfg.Name) != nil {
		o.member = a.cfg.Name
	}
	restored, err := cluster.VerifyRestore(ctx, operate.VerifyRestoreOptions{
		Target: target, Member: o.member, Keep: o.keep, Progress: a.printProgress,
	})
	if err != nil {
		return err
	}
	a.printRestored(restored)
	if o.keep {
		fmt.Fprintf(a.out, "The copy is running. Connect on %s, as the user that runs the agent:\n  psql %q\n"+
			"Delete it afterwards: tanistctl restore --cancel\n", restored.Member, restored.Conninfo)
		return nil
	}
	fmt.Fprintln(a.out, "Success: the backup can be restored. The copy was deleted.")
	return nil
}

func (a *app) printRestored(c operate.RestoredCopy) {
	last := "none since the backup"
	if !c.LastCommit.IsZero() {
		last = restore.FormatTime(c.LastCommit)
	}
	fmt.Fprintf(a.out, "Restored on %s in %v\n  last commit: %s\n  end of WAL:  %s on timeline %d\n",
		c.Member, c.Took.Round(100*time.Millisecond), last, c.End.LSN, c.End.Timeline)
	for _, check := range c.Checks {
		fmt.Fprintf(a.out, "  checks:      %s\n", check)
	}
	for _, warning := range slices.Concat(c.ToolWarnings, c.Warnings) {
		fmt.Fprintf(a.out, "Warning: %s\n", warning)
	}
}
