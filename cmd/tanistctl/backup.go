package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/operate"
)

type backupOptions struct {
	operate.SetUpBackupsOptions
	kind                 string
	status, setup, force bool
	format               format
}

func (a *app) backupCommand() *cobra.Command {
	o := backupOptions{format: table.Pretty}
	cmd := &cobra.Command{
		Use:   "backup [OPTIONS] [CLUSTER]",
		Short: "Take a backup, show the last and next ones, or set up backups",
		Long: `Asks the leader to take a backup now, with postgresql.backup_tool. Ctrl-C cancels it.

--setup needs pgBackRest and its configuration file on each member. It creates the stanza, turns archiving on,
sets the schedule, takes a full backup, and tests a restore. You can repeat it after a failure. To change the
schedule later, set tanist.backups with edit-config.`,
		Example: `  tanistctl backup --setup --timezone Europe/Berlin
  tanistctl backup --type incremental
  tanistctl backup --status`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(cmd); err != nil {
				return &usageError{cmd, err}
			}
			return a.backup(cmd.Context(), args, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.kind, "type", string(dcs.BackupFull), "`TYPE` of the backup: full or incremental")
	f.BoolVar(&o.status, "status", false, "show what can be restored, and the last and the next runs")
	o.format.addFlag(cmd, "f")
	f.BoolVar(&o.setup, "setup", false, "set up archiving and the schedule for pgBackRest")
	f.StringVar(&o.Command, "command", "", "with --setup, the `COMMAND` to use for 'pgbackrest --stanza=CLUSTER'")
	f.StringVar(&o.Full, "full", "", "with --setup, the `CRON` times of full backups (default '0 1 * * 0')")
	f.StringVar(&o.Incremental, "incremental", "",
		"with --setup, the `CRON` times of incremental backups (default '0 1 * * 1-6')")
	f.StringVar(&o.Verify, "verify", "", "with --setup, the `CRON` times of test restores (default '0 4 * * 0')")
	f.StringVar(&o.Timezone, "timezone", "", "with --setup, the time `ZONE` of the schedule (default UTC)")
	f.BoolVar(&o.force, "force", false, "do not ask for confirmation")
	return cmd
}

func (o backupOptions) check(cmd *cobra.Command) error {
	switch {
	case o.status:
		return onlyFlags(cmd, "--status", "status format")
	case o.setup:
		return onlyFlags(cmd, "--setup", "setup command full incremental verify timezone force")
	case o.kind != string(dcs.BackupFull) && o.kind != string(dcs.BackupIncremental):
		return fmt.Errorf("--type %q is neither full nor incremental", o.kind)
	}
	return onlyFlags(cmd, "a single backup, which takes --type", "type force")
}

func (a *app) backup(ctx context.Context, args []string, o backupOptions) error {
	cluster, err := a.existingCluster(ctx, args)
	switch {
	case err != nil:
	case o.setup:
		err = a.setUpBackups(ctx, cluster, o)
	case !o.status:
		var run dcs.BackupRun
		run, err = cluster.BackUp(ctx, operate.BackUpOptions{
			Incremental: o.kind == string(dcs.BackupIncremental), Progress: a.printProgress,
		})
		if err == nil {
			fmt.Fprintf(a.out, "Success: %s on %s\n", strings.TrimSpace(run.Kind.Noun()+" "+run.Label), run.Member)
		}
	}
	if err != nil {
		return err
	}
	return a.printBackups(ctx, cluster, o)
}

func (a *app) setUpBackups(ctx context.Context, cluster *operate.Cluster, o backupOptions) error {
	o.Progress = a.printProgress
	o.Confirm = func(patch []byte) error {
		text, err := asYAML(patch)
		fmt.Fprintf(a.out, "%sIf archive_mode is off, the members are restarted. Writes pause for a switchover, or "+
			"for the restart if no standby can take over.\n", text)
		if ask := a.confirmation(ctx, o.force, "Apply these settings?"); err == nil && ask != nil {
			return ask()
		}
		return err
	}
	restored, err := cluster.SetUpBackups(ctx, o.SetUpBackupsOptions)
	if err == nil {
		a.printRestored(restored)
		fmt.Fprintf(a.out, "Success: cluster %s has a backup that can be restored, and a schedule.\n", cluster.Name())
	}
	return err
}

func (a *app) printBackups(ctx context.Context, cluster *operate.Cluster, o backupOptions) error {
	all, err := cluster.Backups(ctx)
	if err != nil {
		return err
	}
	shown := string(o.format)
	if !table.ForPeople(shown) {
		return table.Backups(all, shown, time.UTC).Print(a.out, shown)
	}
	window, err := cluster.CheckRecoveryWindow(ctx)
	if err != nil {
		return err
	}
	zone := window.From.Location()
	if err := table.Backups(all, shown, zone).Print(a.out, shown); err != nil {
		return err
	}
	a.printRecoveryWindow(window)
	for _, s := range all {
		if r := s.Running; r.ID != "" {
			fmt.Fprintf(a.out, "The %s has been running on %s since %s%s\n", s.Kind.Noun(), r.Member,
				isotime.ForPeople(r.Began.In(zone)), strings.TrimSuffix(": "+r.Progress, ": "))
		}
		if r := s.Failure; r.Complete {
			fmt.Fprintf(a.out, "The last %s is complete, but the tool then failed: %s\n", s.Kind.Noun(), r.Error)
		} else if r.ID != "" {
			fmt.Fprintf(a.out, "The %s failed on %s at %s: %s\n", s.Kind.Noun(), r.Member,
				isotime.ForPeople(r.Ended.In(zone)), r.Error)
		}
		for warning := range strings.Lines(s.Success.Warnings) {
			isGap := slices.ContainsFunc(window.Gaps, func(gap string) bool { return strings.Contains(warning, gap) })
			if o.status && !isGap { // otherwise they were just printed
				fmt.Fprintf(a.out, "The last %s warned: %s\n", s.Kind.Noun(), strings.TrimSpace(warning))
			}
		}
	}
	return nil
}

func (a *app) printRecoveryWindow(w operate.RecoveryWindow) {
	// These times can be typed after --to, which needs the seconds, and takes no other zone's name.
	show := func(t time.Time) string {
		if name, _ := t.Zone(); name == "UTC" {
			return t.Format("Mon 2006-01-02 15:04:05 MST")
		}
		return t.Format("Mon 2006-01-02 15:04:05-07:00")
	}
	switch from, to := show(w.From), show(w.To); {
	case w.From.IsZero() && len(w.Gaps) > 0:
		fmt.Fprintln(a.out, "No backup can be restored, because the archive does not have its WAL. Take a new backup.")
	case w.From.IsZero():
		fmt.Fprintln(a.out, "The range of time that can be restored is unknown until the cluster has taken a "+
			"backup with pgBackRest or Barman.")
	case w.EndsAtGap:
		fmt.Fprintf(a.out, "Restorable from %s only up to a gap, and at most to %s. Take a new backup.\n", from, to)
	case w.To.IsZero():
		fmt.Fprintf(a.out, "Restorable from %s to the last archived WAL, whose time is unknown\n", from)
	default:
		fmt.Fprintf(a.out, "Restorable from %s to %s\n", from, to)
	}
	for _, gap := range w.Gaps {
		fmt.Fprintf(a.out, "The archive has a gap: %s\n", gap)
	}
	if w.Unchecked != "" && !w.From.IsZero() {
		fmt.Fprintf(a.out, "The archive was not completely checked for gaps: %s\n", w.Unchecked)
	}
	for _, f := range w.Findings {
		fmt.Fprintf(a.out, "The archive may be incomplete: %s\n", f.Message)
	}
}
