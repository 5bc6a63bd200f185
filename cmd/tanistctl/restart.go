package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/moment"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// restartOptions holds the options of the restart command.
type restartOptions struct {
	selection
	anyOne, rolling                 bool
	scheduled                       string
	timeout                         string
	request                         operate.RestartOptions // built from the options and the prompts
	promptForTime, promptForVersion bool                   // set if no option gave the value
}

func (a *app) restartCommand() *cobra.Command {
	r := restartOptions{selection: selection{action: "restart", role: anyRole}}
	cmd := &cobra.Command{
		Use:   "restart [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Restart PostgreSQL on members, now or at a scheduled time",
		Long: "Restarts all members, or those that are named, if they match the options. It waits until each accepts " +
			"connections again.\n\n" +
			"With --rolling, writes pause only for a switchover: the standbys are restarted one at a time, one of " +
			"them is promoted, and the old\n" +
			"leader comes back as a standby. The command stops at the first member that does not come back, and says " +
			"what is left to do.\n" +
			"If max_connections or another shared memory setting is lowered, the leader is restarted first, without " +
			"a switchover,\n" +
			"because a standby must not have a lower value than its primary.",
		Example: `  tanistctl restart --pending --rolling      # after a change of shared_buffers, for example
  tanistctl restart batman --pg-version 17.6 --rolling --force
  tanistctl restart batman node2 --scheduled 2026-12-24T03:00`,
		ValidArgsFunction: a.completeClusterThenMembers,
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.rolling && (r.anyOne || r.scheduled != "") {
				return &usageError{cmd, errors.New(
					"--rolling restarts several members now: it cannot be combined with --any or --scheduled")}
			}
			interactive := !r.force && !r.rolling
			r.promptForTime = interactive && !cmd.Flags().Changed("scheduled")
			r.promptForVersion = interactive && !cmd.Flags().Changed("pg-version")
			return a.restart(cmd.Context(), args, r)
		},
	}
	r.role.addFlag(cmd, "only members with this role")
	f := cmd.Flags()
	f.BoolVar(&r.anyOne, "any", false, "restart only one of the members, chosen arbitrarily")
	f.BoolVar(&r.rolling, "rolling", false, "restart the standbys one at a time, then the leader with a switchover")
	f.StringVar(&r.scheduled, "scheduled", "", "time of the restart, in an unambiguous format (ISO 8601), or now")
	f.StringVar(&r.request.Below, "pg-version", "", "only members whose PostgreSQL is older than this version, such "+
		"as 17.6")
	f.BoolVar(&r.request.Pending, "pending", false, "only members with a pending restart")
	f.StringVar(&r.timeout, "timeout", "",
		"how long a restart may take, such as 300 or 5min; after that, a leader may be replaced by another member")
	f.BoolVar(&r.force, "force", false, "ask nothing")
	return cmd
}

func (a *app) restart(ctx context.Context, args []string, r restartOptions) error {
	scope, names, c, err := a.clusterAndMembers(ctx, args)
	if err != nil {
		return err
	}
	members, err := a.selectMembers(scope, c, names, r.selection)
	if err != nil {
		return err
	}
	if err := a.resolveRestartTime(ctx, &r); err != nil {
		return err
	}
	cluster, err := a.cluster(ctx, scope)
	if err != nil {
		return err
	}
	o := &r.request
	o.Members, o.IncludePaused, o.Progress = nameList(members), len(names) > 0, a.restartPrinter(r.rolling)
	o.Rolling, o.ReplaceScheduled, o.ApplyTimeout = r.rolling, r.force, a.changeTimeout
	o.InMaintenance = true    // as in patronictl
	if !r.force || r.anyOne { // for the prompt, or to choose from
		plan, err := cluster.PlanRestart(ctx, *o)
		if err != nil || len(plan.Order) == 0 {
			return err
		}
		o.Members = slices.Compact(slices.Sorted(slices.Values(plan.Order)))
	}
	if r.anyOne {
		o.Members = []string{o.Members[rand.IntN(len(o.Members))]}
	}
	if err := a.confirmRestart(ctx, r); err != nil {
		return err
	}
	if r.promptForVersion {
		const question = "Restart if the PostgreSQL version is less than provided (e.g. 9.5.2) "
		if o.Below, err = a.prompt(ctx, question, ""); err != nil {
			return err
		}
	}
	err = cluster.Restart(ctx, *o)
	if e, ok := errors.AsType[*operate.MembersError](err); ok && o.Rolling {
		a.printRemaining(ctx, scope, *o, e)
	}
	return reported(err)
}

// restartPrinter prints the reports of the plan and of the restart, and their notices only once.
func (a *app) restartPrinter(isRolling bool) func(operate.Progress) {
	shown := map[string]bool{}
	return func(p operate.Progress) {
		switch no, _ := errors.AsType[*restclient.Refusal](p.Err); {
		case (p.Kind == operate.Notice || p.Kind == operate.Warning) && shown[p.Message]:
		case no != nil && no.Code == http.StatusConflict && !isRolling:
			fmt.Fprintf(a.out, "Failed: another restart is already scheduled on member %s\n", p.Member)
		default:
			shown[p.Message] = true
			a.printProgress(p)
		}
	}
}

// printRemaining prints the command that restarts the remaining members with the same options.
func (a *app) printRemaining(ctx context.Context, scope string, o operate.RestartOptions, e *operate.MembersError) {
	left := slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(e.NotTried), maps.Keys(e.Failed))))
	command := "tanistctl restart " + scope + " " + strings.Join(left, " ") + " --rolling"
	if o.Pending {
		command += " --pending"
	}
	if o.Below != "" {
		command += " --pg-version " + o.Below
	}
	if o.Timeout > 0 {
		command += " --timeout " + strconv.FormatFloat(o.Timeout.Seconds(), 'f', -1, 64)
	}
	advice := "Fix the cause, then continue"
	if ctx.Err() != nil {
		advice = "Continue"
	} else if o.Pending { // without a reload, an agent does not try again what has failed to start
		advice = "Fix the cause, run tanistctl reload, then continue"
	}
	fmt.Fprintf(a.out, "Not restarted: %s. %s with: %s\n", strings.Join(left, ", "), advice, command)
}

// resolveRestartTime determines the time and the timeout of the restart.
func (a *app) resolveRestartTime(ctx context.Context, r *restartOptions) (err error) {
	if r.promptForTime {
		example := a.now().Add(time.Hour).Format("2006-01-02T15:04")
		question := "When should the restart take place (e.g. " + example + ") "
		if r.scheduled, err = a.prompt(ctx, question, "now"); err != nil {
			return err
		}
	}
	if r.request.At, err = parseTime(r.scheduled, a.now().Location()); err != nil {
		return err
	}
	if d, parseErr := moment.ParseDuration(r.timeout); parseErr == nil && d > 0 {
		r.request.Timeout = d
	} else if r.timeout != "" {
		r.request.Timeout, err = restapi.ParseTimeout(r.timeout)
	}
	return err
}

func (a *app) confirmRestart(ctx context.Context, r restartOptions) error {
	names := strings.Join(r.request.Members, ", ")
	switch {
	case r.force:
		return nil
	case r.rolling:
		question := fmt.Sprintf("Are you sure you want to restart members %s, one after the other?", names)
		return a.confirmOrAbort(ctx, question, "Aborted restart")
	case r.request.At.IsZero():
		return a.confirmMembers(ctx, r.request.Members, r.selection)
	case r.request.Pending:
		const question = "The nodes needing a restart will be identified at the scheduled time, " +
			"and might be different from the ones showing pending restart right now. Is this fine?"
		return a.confirmOrAbort(ctx, question, "Aborted scheduled restart")
	}
	question := fmt.Sprintf("Are you sure you want to schedule restart of members %s at %s?",
		names, isoTime(r.request.At))
	return a.confirmOrAbort(ctx, question, "Aborted scheduled restart")
}
