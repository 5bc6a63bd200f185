//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// restoreEvery is the number of rounds between two restores by the judge.
const restoreEvery = 10

// dataCheck is one check of a cluster that has healed.
type dataCheck struct {
	point setups.Point
	what  string
	holds step
}

// judgeData checks a cluster that has healed. It asks PostgreSQL, pgBackRest and the kernel, and
// never tanist.
func (c *cluster) judgeData(ctx context.Context) (setups.Point, error) {
	checks := []dataCheck{
		{setups.Rows, "the ledger", c.checkLedger},
		{setups.Rows, "equal contents", c.awaiting("equal contents", c.checkContents)},
		{setups.Rows, "pg_amcheck", c.awaiting("a clean pg_amcheck", c.checkStructure)},
		{setups.Undisturbed, "the WAL volumes", c.checkWALVolumes},
		{setups.Restorable, "the restore points", c.checkRestorePoints},
		{setups.Bounded, "leftovers", c.awaiting("former data to be deleted", c.checkLeftovers)},
		{setups.Bounded, "growth", c.checkGrowth},
	}
	if c.subscriber != nil {
		checks = append(checks, dataCheck{setups.Rows, "the subscriber", c.subscriber.awaitRows})
	}
	if c.Turn.Number%restoreEvery == 0 {
		checks = append(checks, dataCheck{setups.Restorable, "the repository", c.checkRepository})
	}
	for _, next := range checks {
		c.logf("judge: %s", next.what)
		if err := next.holds(ctx); err != nil {
			return next.point, fmt.Errorf("%s: %w", next.what, err)
		}
		c.round.count("check of " + next.what)
	}
	return "", nil
}

func (c *cluster) checkOneWriter() error {
	defer c.Ledger.ForgetTimelines()
	if both := writers.TwoServers(c.Ledger.All()[c.round.firstAck:], len(c.Nodes)); both > 0 {
		return fmt.Errorf("split brain: two servers acknowledged commits for %v", both)
	}
	if _, err := c.Ledger.OneWriter(); err != nil && !c.round.resetsTimelines {
		return fmt.Errorf("split brain: %w", err)
	}
	return nil
}

func (c *cluster) checkLedger(ctx context.Context) error {
	mayFailOverWithLoss := c.round.isDisturbed && (c.round.wasAsynchronous || !c.Synchronous || c.Turn.NamedCandidate)
	acks := c.Ledger.All()[c.round.firstAck:]
	losses, err := c.Ledger.Settle(ctx, c.Primary().Node, func(a writers.Ack) bool {
		return c.Turn.Discards != nil && c.Turn.Discards(a) || mayFailOverWithLoss && precedesFailover(a, acks)
	})
	c.logf("%d rows are kept, and %d are gone; the ledger began at %v",
		len(c.Ledger.Kept), len(losses.Lost), c.Ledger.Epoch.UTC())
	return errors.Join(err, losses.Err())
}

// lossWindow bounds what an asynchronous failover may lose: a primary that is cut off acknowledges
// commits for a ttl, and its standbys may have been down for the length of a fault.
const lossWindow = 45 * time.Second

// precedesFailover reports whether a was among the last commits before a change of the timeline.
func precedesFailover(a writers.Ack, acks []writers.Ack) bool {
	last := a.Got
	for _, later := range acks {
		if later.Got <= a.Got {
			continue
		}
		if later.Timeline != a.Timeline {
			return last-a.Got <= lossWindow
		}
		last = later.Got
	}
	return false
}

// contentsQuery returns a checksum of each table. The ledger keeps growing, so only its rows from
// before $1 count.
const contentsQuery = `select relname || ' ' || (xpath('//sum/text()', query_to_xml(format(
		'select count(*) || ''/'' || coalesce(sum(hashtext(t::text)), 0) as sum from %s t where %s', oid::regclass,
		case relname when 'bench' then format('at < %L', $1::timestamptz) else 'true' end), false, false, '')))[1]::text
	from pg_class where relkind = 'r' and relpersistence = 'p'
	and (relnamespace = 'public'::regnamespace or relname in ('pg_authid', 'pg_tablespace', 'pg_index'))`

// contents lists the checksums of the tables in all databases.
func contents(ctx context.Context, m *member, before time.Time) (sums []string, err error) {
	err = eachDatabase(ctx, m, func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, contentsQuery, before) // CollectRows returns its error
		tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
		for _, table := range tables {
			sums = append(sums, conn.Config().Database+"."+table)
		}
		return err
	})
	return sums, err
}

func eachDatabase(ctx context.Context, m *member, do func(*pgx.Conn) error) error {
	names, err := m.Setup.SQL(ctx, m.Node, "select datname from pg_database where not datistemplate")
	if err != nil {
		return fmt.Errorf("list the databases of %s: %w", m.Name, err)
	}
	for _, name := range slices.Concat(names...) {
		config, err := m.Setup.ConnConfig(m.Node, name)
		if err != nil {
			return err
		}
		// The checksums are of texts, and the judge's restored server has other defaults.
		config.RuntimeParams["timezone"], config.RuntimeParams["datestyle"] = "UTC", "iso"
		conn, err := pgx.ConnectConfig(ctx, config)
		if err == nil {
			err = errors.Join(do(conn), conn.Close(ctx))
		}
		if err != nil {
			return fmt.Errorf("database %s on %s: %w", name, m.Name, err)
		}
	}
	return nil
}

func (c *cluster) checkContents(ctx context.Context) error {
	return c.compareContents(ctx, time.Now().Add(-time.Second), c.Others(c.Primary())...)
}

func (c *cluster) compareContents(ctx context.Context, before time.Time, standbys ...*member) error {
	want, err := contents(ctx, c.Primary(), before)
	if err != nil {
		return err
	}
	for _, m := range standbys {
		got, err := contents(ctx, m, before)
		if err != nil {
			return err
		}
		if extra, missing := without(got, want), without(want, got); len(extra)+len(missing) > 0 {
			return fmt.Errorf("%s has %q, where the primary has %q", m.Name, extra, missing)
		}
	}
	return nil
}

func without[T comparable](all, some []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return slices.Contains(some, x) })
}

// checkStructure checks the applications' tables and indexes on each member. The catalogs take
// longer, and are checked as often as the repository.
func (c *cluster) checkStructure(ctx context.Context) (err error) {
	args := []string{c.Postgres.BinDir + "/pg_amcheck", "--host", socketDir, "--heapallindexed"}
	if c.Turn.Number%restoreEvery != 0 {
		args = append(args, "--schema=public")
	}
	for _, m := range c.Members {
		_, errMember := m.Output(ctx, append(args, "postgres")...)
		if errMember != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", m.Name, errMember))
		}
	}
	return err
}

// checkWALVolumes fails if a member's WAL has moved from its volume to the data disk.
func (c *cluster) checkWALVolumes(context.Context) error {
	for _, m := range c.Members {
		target, err := os.Readlink(m.DataDir + "/pg_wal")
		if err != nil && m.WalDir != "" {
			return fmt.Errorf("pg_wal of %s no longer links to its volume: %w", m.Name, err)
		}
		m.WalDir = target
	}
	return nil
}
