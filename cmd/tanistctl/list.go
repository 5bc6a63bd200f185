package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/log/printable"
)

// watchFlags are -W and -w of the commands that can repeat.
type watchFlags struct {
	seconds float64 // seconds
	refresh bool
}

func (f *watchFlags) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&f.refresh, "refresh", "W", false, "update the screen every 2 seconds")
	cmd.Flags().Float64VarP(&f.seconds, "watch", "w", 0, "update the screen every SECONDS")
	_ = cmd.Flags().MarkHidden("refresh") // -W has no long form in patronictl
}

// interval is the time between two updates, 0 for "print once".
func (f *watchFlags) interval() time.Duration {
	if f.refresh && f.seconds == 0 {
		return 2 * time.Second
	}
	return time.Duration(f.seconds * float64(time.Second))
}

func (a *app) listCommand() *cobra.Command {
	var watch watchFlags
	var extended, timestamp, all bool
	format := format(table.Pretty)
	cmd := &cobra.Command{
		Use:   "list [OPTIONS] [CLUSTER]...",
		Short: "List the members of clusters",
		Example: `  tanistctl list                 # the cluster of the configuration
  tanistctl list batman robin -e
  tanistctl list --all           # each cluster of the namespace
  tanistctl list -f json -w 5`,
		ValidArgsFunction: a.completeClusters(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 0 {
				return &usageError{cmd, errors.New("--all cannot be combined with cluster names")}
			}
			return a.repeat(cmd.Context(), watch.interval(), true, func() error {
				if timestamp {
					fmt.Fprintln(a.out, a.now().Format(time.DateTime))
				}
				if all {
					return a.printAllClusters(cmd.Context(), string(format), extended)
				}
				return a.printClusters(cmd.Context(), args, string(format), extended)
			})
		},
	}
	watch.addFlags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "show each cluster of the namespace")
	cmd.Flags().BoolVar(&all, allClustersFlag, false, "the same as --all")
	cmd.Flags().BoolVarP(&extended, "extended", "e", false, "show every column")
	cmd.Flags().BoolVarP(&timestamp, "timestamp", "t", false, "print the time")
	format.addFlag(cmd, "f")
	return cmd
}

func (a *app) topologyCommand() *cobra.Command {
	var watch watchFlags
	cmd := &cobra.Command{
		Use:               "topology [OPTIONS] [CLUSTER]...",
		Short:             "Show the replication topology as a tree",
		Example:           `  tanistctl topology batman`,
		ValidArgsFunction: a.completeClusters(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.repeat(cmd.Context(), watch.interval(), true, func() error {
				return a.printClusters(cmd.Context(), args, table.Topology, false)
			})
		},
	}
	watch.addFlags(cmd)
	return cmd
}

// repeat runs print once if every is zero, and otherwise at that interval until ctx ends. If clean
// is set, it clears the screen each time.
func (a *app) repeat(ctx context.Context, every time.Duration, clean bool, print func() error) error {
	if every <= 0 {
		return print()
	}
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		if clean {
			fmt.Fprint(a.screen, "\x1b[2J\x1b[H")
		}
		if err := print(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return errAborted
		case <-ticker.C:
		}
	}
}

func (a *app) printClusters(ctx context.Context, scopes []string, format string, extended bool) error {
	if len(scopes) == 0 {
		cfg, err := a.configuration()
		if err != nil {
			return err
		}
		if cfg.Scope == "" {
			fmt.Fprintln(a.err, "Listing members: No cluster names were provided")
			return nil
		}
		scopes = []string{cfg.Scope}
	}
	var errs []error
	for _, scope := range scopes {
		answered := a.reportSlowStore(ctx, scope, format)
		c, err := a.loadExisting(ctx, scope)
		answered()
		if isStoreAway(err) {
			a.listWithoutStore(ctx, scope, format)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, a.printCluster(scope, c, format, extended))
	}
	return errors.Join(errs...)
}

func (a *app) printAllClusters(ctx context.Context, format string, extended bool) error {
	fleet, err := a.fleet(ctx, nil)
	if err != nil {
		return err
	}
	answered := a.reportSlowStore(ctx, "", format)
	names, err := fleet.Names(ctx)
	answered()
	if err != nil {
		return err
	}
	var errs []error
	shown := 0
	for _, name := range names {
		switch c, err := fleet.Cluster(name).Keys(ctx); {
		case errors.Is(err, dcs.ErrUnavailable): // each further read would wait as long
			return errors.Join(append(errs, err)...)
		case err != nil:
			errs = append(errs, err)
		case clusterExists(c):
			if err := a.printCluster(name, c, format, extended); err != nil {
				return errors.Join(append(errs, err)...)
			}
			shown++
		}
	}
	if shown == 0 && len(errs) == 0 {
		fmt.Fprintln(a.err, "There is no cluster in namespace "+a.namespace())
	}
	return errors.Join(errs...)
}

// printCluster writes the table and, in human-readable formats, the findings below it.
func (a *app) printCluster(scope string, c dcs.Cluster, format string, extended bool) error {
	shown := overview.Of(scope, c)
	if err := table.Members(shown, table.SystemID(c.Initialize), format, extended).Print(a.out, format); err != nil {
		return err
	}
	if !table.ForPeople(format) {
		return nil
	}
	if shown.Pause {
		end := ""
		if shown.PauseUntil != "" {
			end = ", until " + shown.PauseUntil
		}
		fmt.Fprintln(a.out, " Maintenance mode: on"+end)
	}
	if paused := overview.SettingsOf(c.Config).PausedMembers; len(paused) > 0 {
		fmt.Fprintln(a.out, " Paused members: "+strings.Join(paused, ", "))
	}
	for _, m := range c.Members {
		if m.Data.TanistWatchdog == dcs.WatchdogArmed {
			fmt.Fprintf(a.out, " Watchdog: armed on %s\n", m.Name)
		}
	}
	for _, m := range c.Members {
		if m.Data.TanistKept != "" {
			fmt.Fprintf(a.out, " WAL kept by replication slots on %s: %s\n", m.Name, m.Data.TanistKept)
		}
	}
	for _, line := range overview.Unfit(&c) {
		fmt.Fprintln(a.out, " "+printable.Line(line))
	}
	if s := shown.Scheduled; s != nil {
		fmt.Fprintf(a.out, " Switchover scheduled at: %s\n", s.At)
		for _, line := range [][2]string{{"from", s.From}, {"to", s.To}} {
			if line[1] != "" {
				fmt.Fprintf(a.out, "%24s: %s\n", line[0], line[1])
			}
		}
	}
	printFindings(a.out, " ", overview.FindingsAt(a.now(), c))
	return nil
}
