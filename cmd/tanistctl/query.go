package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tanist-ha/tanist/cmd/internal/table"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/postgres"
)

// queryOptions holds the options of the query command.
type queryOptions struct {
	target
	sql, file        string
	user, dbname     string
	password         bool // prompt for the password
	format           format
	delimiter        string
	watch            watchFlags
	login            postgres.Conninfo  // from user, dbname and what was typed
	superuser        config.Credentials // of the cluster that is asked; zero if the file is another's
	hasFile, hasText bool
}

func (a *app) queryCommand() *cobra.Command {
	q := queryOptions{format: table.TSV}
	cmd := &cobra.Command{
		Use:   "query [OPTIONS] [CLUSTER]",
		Short: "Run SQL on a member",
		Long: "Connects like psql: the user (unless given with -U) and the password come from PGUSER, PGPASSWORD, " +
			"PGPASSFILE and so on.\n" +
			"If they provide no password for the superuser, the password in the cluster's configuration file is " +
			"used.\n" +
			"If the role primary or replica is requested, the server itself must confirm that role.",
		Example: `  tanistctl query -c 'SELECT pg_is_in_recovery()' -r replica -U postgres
  tanistctl query batman --file report.sql -d app --format pretty -w 5`,
		Args:              asUsageError(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.hasText, q.hasFile = cmd.Flags().Changed("command"), cmd.Flags().Changed("file")
			return a.query(cmd.Context(), args, q)
		},
	}
	q.addFlags(a, cmd)
	q.watch.addFlags(cmd)
	q.format.addFlag(cmd, "")
	f := cmd.Flags()
	f.StringVarP(&q.sql, "command", "c", "", "SQL to run")
	f.StringVarP(&q.file, "file", "f", "", "file with the SQL to run, - for the standard input")
	f.StringVarP(&q.user, "username", "U", "", "database user")
	f.BoolVar(&q.password, "password", false, "ask for the password")
	f.StringVarP(&q.dbname, "dbname", "d", "", "database")
	f.StringVar(&q.delimiter, "delimiter", "\t", "column separator for tsv")
	return cmd
}

func (a *app) query(ctx context.Context, args []string, q queryOptions) error {
	scope, err := a.scope(args)
	if err != nil {
		return err
	}
	if err := a.resolveSQL(&q); err != nil {
		return err
	}
	q.login = postgres.Conninfo{"user": q.user, "dbname": q.dbname}
	if q.password {
		if q.login["password"], err = a.promptSecret(ctx, "Password"); err != nil {
			return err
		}
	}
	c, err := a.loadExisting(ctx, scope)
	if err != nil {
		return err
	}
	if a.cfg.Scope == scope && a.storeURL() == "" { // another store may have a cluster of the same name
		q.superuser = a.cfg.PostgreSQL.Authentication.Superuser
	}
	members, err := q.matchingMembers(scope, c)
	if err != nil {
		return err
	}
	return a.repeat(ctx, q.watch.interval(), false, func() error {
		err := a.queryOnce(ctx, members, q)
		if q.watch.interval() > 0 && errors.Is(err, errReported) {
			return nil // the next time it may work
		}
		return err
	})
}

// resolveSQL checks --command and --file, and reads the file if one is named.
func (a *app) resolveSQL(q *queryOptions) error {
	switch {
	case q.hasText && q.hasFile:
		return refuse("--file and --command are mutually exclusive options")
	case !q.hasText && !q.hasFile:
		return refuse("You need to specify either --command or --file")
	case q.hasText:
		return nil
	}
	text, err := a.readInput(q.file, files.Bulk)
	if err != nil {
		return fmt.Errorf("read the SQL: %w", err)
	}
	q.sql = string(text)
	return nil
}

// queryOnce runs the SQL on the first member that accepts the login and has the wanted role. A
// server error is printed as a row, as in patronictl.
func (a *app) queryOnce(ctx context.Context, members []dcs.Member, q queryOptions) error {
	result, err := a.queryFirstAvailable(ctx, members, q)
	if err == nil {
		return table.Result(result.columns, result.rows).Delimited(q.delimiter).Print(a.out, string(q.format))
	}
	if ctx.Err() != nil {
		return errAborted
	}
	why := strings.ReplaceAll(err.Error(), "\n", " ")
	row := "No connection is available"
	var serverErr *postgres.ServerError
	switch {
	case errors.As(err, &serverErr):
		row = "ERROR, SQLSTATE: " + serverErr.Code
	case q.member != "":
		row = fmt.Sprintf("No connection to member %s is available", q.member)
	case q.role != "":
		row = fmt.Sprintf("No connection to role '%s' is available", q.role)
	}
	fmt.Fprintln(a.err, "Error: "+why)
	columns := []string{"Time", "Problem"}
	if q.format == table.TSV {
		columns = nil
	}
	problem := table.Result(columns, [][]any{{a.now().Format(time.DateTime), row}})
	return errors.Join(errReported, problem.Delimited(q.delimiter).Print(a.out, string(q.format)))
}

func (a *app) queryFirstAvailable(ctx context.Context, members []dcs.Member, q queryOptions) (queryResult, error) {
	errs := []error{}
	for _, m := range members {
		at, err := addressOf(m)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		to := maps.Clone(q.login)
		to["host"], to["port"] = at["host"], at["port"]
		if q.superuser.Password != "" && lacksPassword(to, q.superuser.Username) {
			to["password"] = string(q.superuser.Password)
		}
		r, connected, err := a.sql(ctx, to, expectedInRecovery(q.role), q.sql)
		if connected {
			return r, err
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}
	return queryResult{}, cmp.Or(errors.Join(errs...), errors.New("no member has that role"))
}

// expectedInRecovery returns what pg_is_in_recovery must return on a member of that role, or "" for
// anything. For the role leader, the store alone decides.
func expectedInRecovery(r role) string {
	switch r {
	case "primary":
		return "f"
	case "replica", "standby", "standby-leader":
		return "t"
	}
	return ""
}
