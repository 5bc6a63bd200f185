package pgupgrade

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// Analyze rebuilds the planner's statistics on the new primary. The first attempt makes rough ones
// first, so that queries get usable plans soon. A later one must not replace good ones by those.
// From PostgreSQL 18 on, pg_upgrade has kept most of them.
func (u *Upgrader) Analyze(ctx context.Context, isFirst bool, step func(string)) error {
	databases, err := u.LocalConn.Databases(ctx)
	if err != nil {
		return err
	}
	login, env, err := u.LocalConn.ToolLogin()
	if err != nil {
		return err
	}
	vacuumdb := program.Command{
		Path: u.Data.Programs.Path("vacuumdb"), EndWith: unix.SIGINT, // which cancels its queries
		Args: []string{"--all", "--analyze-only", "--no-password", jobs(), "--maintenance-db=" + login.Format()},
		Env:  append(env, "PGCLIENTENCODING=SQL_ASCII"), // as in a raw session
		Line: func(line string) {
			if text, ok := strings.CutPrefix(line, "vacuumdb: "); ok && step != nil {
				step(text)
			}
		},
	}
	if isFirst {
		vacuumdb.Args[1] = "--analyze-in-stages"
	}
	if isFirst && u.Data.Major() >= 18 { // later, rough statistics would count as present
		vacuumdb.Args = append(vacuumdb.Args, "--missing-stats-only")
	}
	if err := vacuumdb.Run(ctx); err != nil || u.Data.Major() >= 18 {
		return err
	}
	for _, name := range databases {
		if err := u.analyzePartitioned(ctx, name); err != nil {
			return fmt.Errorf("analyze the partitioned tables of the database %s: %w", name, err)
		}
	}
	return nil
}

// analyzePartitioned covers the tables that both vacuumdb and autovacuum leave out.
func (u *Upgrader) analyzePartitioned(ctx context.Context, database string) error {
	conn, err := u.LocalConn.ConnectTo(ctx, database, session.NoTimeout)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	tables, err := conn.Query(ctx,
		"SELECT oid::regclass FROM pg_class WHERE relkind = 'p' AND NOT relispartition AND relpersistence <> 't'")
	for _, table := range tables {
		if err := conn.Exec(ctx, "ANALYZE "+*table[0]); err != nil {
			return err
		}
	}
	return err
}
