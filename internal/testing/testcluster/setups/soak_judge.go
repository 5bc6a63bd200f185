//go:build linux

package setups

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// restoreEvery is the number of rounds between two restores by the judge.
const restoreEvery = 10

// judgeData checks a cluster that has healed. It asks PostgreSQL, pgBackRest and the kernel, and
// never tanist.
func (c *soakCluster) judgeData(ctx context.Context) (Point, error) {
	checks := []check{
		{Rows, "the ledger", c.checkLedger},
		{Rows, "equal contents", c.awaiting("equal contents", c.checkContents)},
		{Rows, "pg_amcheck", c.awaiting("a clean pg_amcheck", c.checkStructure)},
		{Undisturbed, "the WAL volumes", c.checkWALVolumes},
		{Restorable, "the restore points", c.checkRestorePoints},
		{Bounded, "leftovers", c.awaiting("former data to be deleted", c.checkLeftovers)},
		{Bounded, "growth", c.checkGrowth},
	}
	if c.subscriber != nil {
		checks = append(checks, check{Rows, "the subscriber", c.subscriber.awaitRows})
	}
	if c.turn.number%restoreEvery == 0 {
		checks = append(checks, check{Restorable, "the repository", c.checkRepository})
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

func (c *soakCluster) checkOneWriter() error {
	defer c.ledger.ForgetTimelines()
	if both := writers.TwoServers(c.ledger.All()[c.round.firstAck:], len(c.Nodes)); both > 0 {
		return fmt.Errorf("split brain: two servers acknowledged commits for %v", both)
	}
	if _, err := c.ledger.OneWriter(); err != nil && !c.round.resetsTimelines {
		return fmt.Errorf("split brain: %w", err)
	}
	return nil
}

func (c *soakCluster) checkLedger(ctx context.Context) error {
	mayFailOverWithLoss := c.round.isDisturbed && (c.round.wasAsynchronous || !c.synchronous || c.turn.namedCandidate)
	acks := c.ledger.All()[c.round.firstAck:]
	losses, err := c.ledger.Settle(ctx, c.primary().Node, func(a writers.Ack) bool {
		return c.turn.discards != nil && c.turn.discards(a) || mayFailOverWithLoss && precedesFailover(a, acks)
	})
	c.logf("%d rows are kept, and %d are gone; the ledger began at %v",
		len(c.ledger.Kept), len(losses.Lost), c.ledger.Epoch.UTC())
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
func (m *member) contents(ctx context.Context, before time.Time) (sums []string, err error) {
	err = m.eachDatabase(ctx, func(conn *pgx.Conn) error {
		rows, _ := conn.Query(ctx, contentsQuery, before) // CollectRows returns its error
		tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
		for _, table := range tables {
			sums = append(sums, conn.Config().Database+"."+table)
		}
		return err
	})
	return sums, err
}

func (m *member) eachDatabase(ctx context.Context, do func(*pgx.Conn) error) error {
	names, err := m.s.SQL(ctx, m.Node, "select datname from pg_database where not datistemplate")
	if err != nil {
		return fmt.Errorf("list the databases of %s: %w", m.Name, err)
	}
	for _, name := range slices.Concat(names...) {
		config, err := m.s.ConnConfig(m.Node, name)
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

func (c *soakCluster) checkContents(ctx context.Context) error {
	return c.compareContents(ctx, time.Now().Add(-time.Second), c.others(c.primary())...)
}

func (c *soakCluster) compareContents(ctx context.Context, before time.Time, standbys ...*member) error {
	want, err := c.primary().contents(ctx, before)
	if err != nil {
		return err
	}
	for _, m := range standbys {
		got, err := m.contents(ctx, before)
		if err != nil {
			return err
		}
		if extra, missing := without(got, want), without(want, got); len(extra)+len(missing) > 0 {
			return fmt.Errorf("%s has %q, where the primary has %q", m.Name, extra, missing)
		}
	}
	return nil
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// checkStructure checks the applications' tables and indexes on each member. The catalogs take
// longer, and are checked as often as the repository.
func (c *soakCluster) checkStructure(ctx context.Context) (err error) {
	args := []string{c.postgres.BinDir + "/pg_amcheck", "--host", socketDir, "--heapallindexed"}
	if c.turn.number%restoreEvery != 0 {
		args = append(args, "--schema=public")
	}
	for _, m := range c.members {
		_, errMember := m.run(ctx, append(args, "postgres")...)
		if errMember != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", m.Name, errMember))
		}
	}
	return err
}

// checkWALVolumes fails if a member's WAL has moved from its volume to the data disk.
func (c *soakCluster) checkWALVolumes(context.Context) error {
	for _, m := range c.members {
		target, err := os.Readlink(m.DataDir + "/pg_wal")
		if err != nil && m.walDir != "" {
			return fmt.Errorf("pg_wal of %s no longer links to its volume: %w", m.Name, err)
		}
		m.walDir = target
	}
	return nil
}
