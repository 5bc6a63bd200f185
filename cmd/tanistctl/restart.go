package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/restapi"
	"github.com/tanist-ha/tanist/internal/input/moment"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// restartOptions holds the options of the restart command.
type restartOptions struct {
	selection
	anyOne, rolling                 bool
	scheduled                       string
	timeout                         string
	request                         restclient.RestartRequest // built from the options and the prompts
	promptForTime, promptForVersion bool                      // set if no option gave the value
}

func (a *app) restartCommand() *cobra.Command {
	r := restartOptions{selection: selection{action: "restart", role: anyRole}}
	cmd := &cobra.Command{
		Use:   "restart [OPTIONS] [CLUSTER] [MEMBER]...",
		Short: "Restart the PostgreSQL of members, now or later",
		Long: "Restarts all members, or those that are named, if they match the options. " +
			"It waits until each accepts connections again.\n\n" +
			"With --rolling writes pause only for a switchover: the standbys are restarted one after the other, " +
			"then one of them takes the leader's place,\n" +
			"and the old leader comes back as a standby. " +
			"It stops at the first member that does not come back, and says what is left to do.\n" +
			"Where max_connections or another size of shared memory is lowered, " +
			"the leader is restarted first, in place: standbys must not have less than it.",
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
	f.BoolVar(&r.anyOne, "any", false, "only one of the members, any one")
	f.BoolVar(&r.rolling, "rolling", false, "standbys first, one after the other, then the leader, which hands over")
	f.StringVar(&r.scheduled, "scheduled", "", "when, unambiguously (ISO 8601), or now")
	f.StringVar(&r.request.Below, "pg-version", "", "only members whose PostgreSQL is older than this, as 17.6")
	f.BoolVar(&r.request.Pending, "pending", false, "only members with settings that wait for a restart")
	f.StringVar(&r.timeout, "timeout", "",
		"how long a member may take, as 300 or 5min; another may take a leader's place then")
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
	if len(names) == 0 {
		if members = a.withoutPaused(c, members); len(members) == 0 {
			return nil
		}
	}
	if err := a.resolveRestartTime(ctx, &r, c); err != nil {
		return err
	}
	if r.request.Pending && r.request.At.IsZero() { // a scheduled restart checks this when it runs
		members = slices.DeleteFunc(members, func(m dcs.Member) bool { return !m.Data.PendingRestart })
	}
	if len(members) == 0 {
		fmt.Fprintln(a.out, "No member has settings that wait for a restart")
		return nil
	}
	if r.anyOne {
		members = []dcs.Member{members[rand.IntN(len(members))]}
	}
	phases, why := planPhases(c, members)
	if why != "" && !r.rolling {
		why = "standbys apply a lowered value only after their leader runs with it: --rolling follows that order"
	}
	if why != "" && r.request.At.IsZero() {
		fmt.Fprintln(a.out, "Notice: "+why)
	}
	if err := a.confirmRestart(ctx, r, members); err != nil {
		return err
	}
	if err := a.resolvePGVersion(ctx, &r); err != nil {
		return err
	}
	if r.rolling {
		return a.restartRolling(ctx, scope, phases, r)
	}
	return a.restartEach(ctx, members, r)
}

// resolveRestartTime determines the time and the timeout of the restart.
func (a *app) resolveRestartTime(ctx context.Context, r *restartOptions, c dcs.Cluster) (err error) {
	if r.promptForTime {
		example := a.now().Add(time.Hour).Format("2006-01-02T15:04")
		question := "When should the restart take place (e.g. " + example + ") "
		if r.scheduled, err = a.prompt(ctx, question, "now"); err != nil {
			return err
		}
	}
	when, err := parseTime(r.scheduled, a.now().Location())
	if err != nil {
		return err
	}
	if when != nil {
		if overview.ModeOf(c.Config).Paused {
			return refuse("Can't schedule restart in the paused state")
		}
		r.request.At = *when
	}
	if d, parseErr := moment.ParseDuration(r.timeout); parseErr == nil && d > 0 {
		r.request.Timeout = d
	} else if r.timeout != "" {
		r.request.Timeout, err = restapi.ParseTimeout(r.timeout)
	}
	return err
}

func (a *app) confirmRestart(ctx context.Context, r restartOptions, members []dcs.Member) error {
	switch {
	case r.force:
		return nil
	case r.rolling:
		question := fmt.Sprintf("Are you sure you want to restart members %s, one after the other?", namesOf(members))
		return a.confirmOrAbort(ctx, question, "Aborted restart")
	case r.request.At.IsZero():
		return a.confirmMembers(ctx, members, r.selection)
	case r.request.Pending:
		const question = "The nodes needing a restart will be identified at the scheduled time, " +
			"and might be different from the ones showing pending restart right now. Is this fine?"
		return a.confirmOrAbort(ctx, question, "Aborted scheduled restart")
	}
	question := fmt.Sprintf("Are you sure you want to schedule restart of members %s at %s?",
		namesOf(members), isoTime(r.request.At))
	return a.confirmOrAbort(ctx, question, "Aborted scheduled restart")
}

// resolvePGVersion determines the PostgreSQL version below which servers are restarted.
func (a *app) resolvePGVersion(ctx context.Context, r *restartOptions) (err error) {
	if r.promptForVersion {
		const question = "Restart if the PostgreSQL version is less than provided (e.g. 9.5.2) "
		if r.request.Below, err = a.prompt(ctx, question, ""); err != nil {
			return err
		}
	}
	if r.request.Below != "" {
		_, err = restapi.ParseRelease(r.request.Below)
	}
	return err
}

// restartEach sends the request to the members one by one, and continues after a failure.
func (a *app) restartEach(ctx context.Context, members []dcs.Member, r restartOptions) error {
	client, err := a.restClient()
	if err != nil {
		return err
	}
	return a.forEachMember(ctx, members, "restart", func(m dcs.Member) (string, error) {
		op, later := client.ForMember(m.Name).Operator(), !r.request.At.IsZero()
		if later && r.force && len(m.Data.ScheduledRestart) > 0 {
			if err := op.CancelRestart(ctx, m.Data.APIURL); err != nil {
				a.reportFailure("flush scheduled restart", m.Name, err)
			}
		}
		err := op.Restart(ctx, m.Data.APIURL, r.request)
		if refused := (*restclient.Refusal)(nil); errors.As(err, &refused) && refused.Code == http.StatusConflict {
			fmt.Fprintf(a.out, "Failed: another restart is already scheduled on member %s\n", m.Name)
			return "", errReported
		}
		if later {
			return "Success: restart scheduled on member " + m.Name, err
		}
		return "Success: restart on member " + m.Name, err
	})
}
