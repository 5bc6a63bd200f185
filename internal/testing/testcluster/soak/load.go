//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// ledgerTable is the clients' table, with when and by which version each row was written.
const ledgerTable = `create table bench (writer int, n bigint, at timestamptz default clock_timestamp(),
	major int default current_setting('server_version_num')::int / 10000)`

var soakSchema = []string{
	"create extension amcheck",
	ledgerTable,
	"create table orders (id int primary key, note text, amount int default 0) tablespace fast",
	"create index on orders (note)",
	"insert into orders select i, md5(i::text) from generate_series(1, 2000) i",
	"create table documents (id serial primary key, body text)",
	"alter table documents alter body set storage external",
	"create table transfers (id serial primary key)",
	"create table marks (round int)",
}

// chore is work of an application. In its statements, # stands for a drawn digit.
type chore struct {
	name       string
	statements []string
}

const (
	preparedChore = "prepared transaction"
	databaseChore = "new database"
)

// chores keep the size of the data bounded.
var chores = []chore{
	{"DDL", []string{
		"drop table if exists report#; create table report# as select * from orders where id % 10 = #",
		"alter table report# add seen timestamptz default clock_timestamp(), add primary key (id)",
	}},
	{"table rewrite", []string{"cluster orders using orders_pkey", "vacuum full transfers"}},
	{"updates", []string{"update orders set note = md5(note) where id % 10 = #", "vacuum orders"}},
	{"bulk load", []string{`truncate documents;
		insert into documents (body) select repeat(md5(random()::text), 500) from generate_series(1, 20);
		select pg_logical_emit_message(true, 'a record of many pages', repeat('#', 300000))`}},
	{"savepoints", []string{
		"begin;" + strings.Repeat("savepoint s; update orders set amount = amount + 1 where id = 1#;", 70),
		"select pg_sleep(0.5); rollback to s; commit",
	}},
	{preparedChore, []string{
		"begin; insert into transfers default values; prepare transaction 'transfer#'",
		"select pg_sleep(0.5)", "commit prepared 'transfer#'",
	}},
	{databaseChore, []string{"create database tenant"}},
	{"killed backend", []string{"update orders set amount = -1; select pg_terminate_backend(pg_backend_pid())"}},
}

const choreInterval = 500 * time.Millisecond

// startLoad runs chores through one of the routes, except for those that are named.
func (c *cluster) startLoad(ctx context.Context, except []string) (stop func()) {
	random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
	return inBackground(ctx, func(ctx context.Context) {
		for harness.Sleep(ctx, choreInterval) == nil {
			if err := c.runSession(ctx, random, except); err != nil && ctx.Err() == nil {
				c.logf("load: %.100q", err)
			}
		}
	})
}

// runSession runs chores on one connection, until one fails.
func (c *cluster) runSession(ctx context.Context, random *rand.Rand, except []string) error {
	hostList, proxy, err := c.routes()
	if err != nil {
		return err
	}
	config := pick(random, []*pgx.ConnConfig{hostList, proxy})
	config.RuntimeParams["application_name"] = "load"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for ; err == nil && !conn.IsClosed(); err = cmp.Or(err, harness.Sleep(ctx, choreInterval)) {
		if next := pick(random, chores); !slices.Contains(except, next.name) {
			if err = next.run(ctx, conn, strconv.Itoa(random.IntN(10))); err == nil {
				c.round.count("chore " + next.name)
			}
		}
	}
	return err
}

func (ch chore) run(ctx context.Context, conn *pgx.Conn, digit string) error {
	const adminShutdown, duplicateDatabase = "57P01", "42P04"
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for _, statement := range ch.statements {
		_, err := conn.Exec(ctx, strings.ReplaceAll(statement, "#", digit))
		ended, ok := errors.AsType[*pgconn.PgError](err)
		if ok && ended.Code == duplicateDatabase { // until an operation drops it
			return nil
		}
		isIntended := ok && ended.Code == adminShutdown && strings.Contains(statement, "pg_terminate_backend")
		if err != nil && !isIntended {
			return fmt.Errorf("%s: %w", ch.name, err)
		}
	}
	return nil
}

// tidyAfterLoad ends what interrupted chores have left, so that only the ledger still changes.
func (c *cluster) tidyAfterLoad(ctx context.Context) error {
	if err := c.checkLeader(ctx); err != nil {
		return err
	}
	const terminate = "select count(pg_terminate_backend(pid)) from pg_stat_activity where application_name = 'load'"
	if err := c.Primary().ExpectValue(ctx, "0", terminate); err != nil {
		return err
	}
	return c.commitPrepared(ctx)
}

// commitPrepared does what a transaction manager does after a failure.
func (c *cluster) commitPrepared(ctx context.Context) error {
	rows, err := c.SQL(ctx, c.Primary().Node, "select format('commit prepared %L', gid) from pg_prepared_xacts")
	return errors.Join(err, c.Primary().Execute(ctx, slices.Concat(rows...)...))
}
