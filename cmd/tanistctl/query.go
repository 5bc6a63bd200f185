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
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/input/bounded"
	"github.com/tanist-ha/tanist/postgres"
)

// question is what query asks, as the command line has it.
type question struct {
	target
	sql, file        string
	user, dbname     string
	password         bool // ask for it
	format           format
	delimiter        string
	watch            watchFlags
	login            postgres.Conninfo // from user, dbname and what was typed
	hasFile, hasText bool
}

func (a *app) queryCommand() *cobra.Command {
	q := question{format: table.TSV}
	cmd := &cobra.Command{
		Use:   "query [OPTIONS] [CLUSTER]",
		Short: "Run SQL on a member",
		Long: "Logs in like psql: the user (unless given with -U) and the password come from PGUSER, PGPASSWORD, PGPASSFILE and so " +
			"on.\nIf the role primary or replica is requested, the server itself must confirm that role.",
		Example: `  tanistctl query -c 'SELECT pg_is_in_recovery()' -r replica -U postgres
  tanistctl query batman --file report.sql -d app --format pretty -w 5`,
		Args:              usage(cobra.MaximumNArgs(1)),
		ValidArgsFunction: a.completeClusters(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.hasText, q.hasFile = cmd.Flags().Changed("command"), cmd.Flags().Changed("file")
			return a.query(cmd.Context(), args, q)
		},
	}
	q.add(a, cmd)
	q.watch.add(cmd)
	q.format.add(cmd, "")
	f := cmd.Flags()
	f.StringVarP(&q.sql, "command", "c", "", "SQL to run")
	f.StringVarP(&q.file, "file", "f", "", "file with the SQL to run, - for the standard input")
	f.StringVarP(&q.user, "username", "U", "", "user of the database")
	f.BoolVar(&q.password, "password", false, "ask for the password")
	f.StringVarP(&q.dbname, "dbname", "d", "", "database")
	f.StringVar(&q.delimiter, "delimiter", "\t", "column separator for tsv")
	return cmd
}

func (a *app) query(ctx context.Context, args []string, q question) error {
	scope, err := a.scope(args)
	if err != nil {
		return err
	}
	if err := a.settleSQL(&q); err != nil {
		return err
	}
	q.login = postgres.Conninfo{"user": q.user, "dbname": q.dbname}
	if q.password {
		if q.login["password"], err = a.secret(ctx, "Password"); err != nil {
			return err
		}
	}
	c, err := a.existing(ctx, scope)
	if err != nil {
		return err
	}
	members, err := q.of(scope, c)
	if err != nil {
		return err
	}
	return a.repeat(ctx, q.watch.interval(), false, func() error {
		err := a.queryOnce(ctx, members, q)
		if q.watch.interval() > 0 && errors.Is(err, errSaid) {
			return nil // the next time it may work
		}
		return err
	})
}

// settleSQL reads the SQL from where it is.
func (a *app) settleSQL(q *question) error {
	switch {
	case q.hasText && q.hasFile:
		return refuse("--file and --command are mutually exclusive options")
	case !q.hasText && !q.hasFile:
		return refuse("You need to specify either --command or --file")
	case q.hasText:
		return nil
	}
	text, err := a.readInput(q.file, bounded.Bulk)
	if err != nil {
		return fmt.Errorf("read the SQL: %w", err)
	}
	q.sql = string(text)
	return nil
}

// queryOnce asks the first member that lets us in and is what was asked for. What PostgreSQL
// refuses is a row, as in patronictl.
func (a *app) queryOnce(ctx context.Context, members []dcs.Member, q question) error {
	result, err := a.askMembers(ctx, members, q)
	if err == nil {
		return table.Result(result.columns, result.rows).Delimited(q.delimiter).Print(a.out, string(q.format))
	}
	if ctx.Err() != nil {
		return errAborted
	}
	why := strings.ReplaceAll(err.Error(), "\n", " ")
	row := "No connection is available"
	var said *postgres.ServerError
	switch {
	case errors.As(err, &said):
		row = "ERROR, SQLSTATE: " + said.Code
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
	return errors.Join(errSaid, problem.Delimited(q.delimiter).Print(a.out, string(q.format)))
}

func (a *app) askMembers(ctx context.Context, members []dcs.Member, q question) (result, error) {
	errs := []error{}
	for _, m := range members {
		at, err := addressOf(m)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		to := maps.Clone(q.login)
		to["host"], to["port"] = at["host"], at["port"]
		r, connected, err := a.sql(ctx, to, recoveryOf(q.role), q.sql)
		if connected {
			return r, err
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}
	return result{}, cmp.Or(errors.Join(errs...), errors.New("no member has that role"))
}

// recoveryOf is what pg_is_in_recovery must say on a member of that role; "": anything. Who leads,
// the store has said.
func recoveryOf(r role) string {
	switch r {
	case "primary":
		return "f"
	case "replica", "standby", "standby-leader":
		return "t"
	}
	return ""
}
