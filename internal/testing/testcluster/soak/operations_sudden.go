//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// In these operations all hosts lose power at a random moment, and nobody has waited for the
// archiver. The rebuild must have each row that pgBackRest alone restores from what is left.

// prelude leads up to a disaster, and calls lose at the moment at which it strikes.
type prelude func(c *cluster, ctx context.Context, lose step) error

func disasterAfter(lead prelude) action {
	return func(c *cluster, ctx context.Context) error {
		restore, err := c.prepareInit(ctx)
		if err != nil {
			return err
		}
		var expected []string
		restoreReference := func(ctx context.Context) (err error) {
			expected, err = c.rowsOfPlainRestore(ctx)
			return err
		}
		compare := func(ctx context.Context) error { return c.checkHasRows(ctx, expected) }
		lose := func(ctx context.Context) error { return lead(c, ctx, c.cutAllPower) }
		if err := c.rebuild(ctx, lose, c.countDebris, restoreReference, restore, c.findLeader, compare); err != nil {
			return err
		}
		return c.finish("restore")(ctx)
	}
}

// sleepUpTo draws each order of magnitude from 5 ms on equally often, because the steps of an
// archiver or a promotion take milliseconds.
func (c *cluster) sleepUpTo(doublings int) step {
	least := 5 * time.Millisecond << c.random.IntN(doublings)
	length := least + time.Duration(c.random.Int64N(int64(least)))
	return func(ctx context.Context) error { return harness.Sleep(ctx, length) }
}

// archiveUnderLoad gives the archiver some segments with new commits. It is still busy with the
// last one when the step ends.
func (c *cluster) archiveUnderLoad(ctx context.Context) error {
	for range 1 + c.random.IntN(3) {
		if err := runSteps(ctx, c.awaitApplications, c.sql("select pg_switch_wal()")); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) loseUnderLoad(ctx context.Context, lose step) error {
	return runSteps(ctx, c.archiveUnderLoad, c.sleepUpTo(6), lose)
}

func (c *cluster) loseAfterFailover(ctx context.Context, lose step) error {
	// The archive may never hear of the successor's timeline, so the rebuild may reuse its number.
	c.round.resetsTimelines, c.round.isDisturbed = true, true
	failOver := func(ctx context.Context) error {
		ctx, cancel := c.WithTimeout(ctx)
		defer cancel()
		c.round.switchedOff = c.Turn.Leader
		return fault.Sequence(fault.PowerCut.Begin, fault.AwaitSuccessor)(ctx, c.round.switchedOff.Node)
	}
	return runSteps(ctx, c.archiveUnderLoad, c.sleepUpTo(8), failOver, c.sleepUpTo(10), lose)
}

// loseDuringBackup takes one full backup after the other, so that the disaster can meet each phase
// of a backup, also the expiry at its end.
func (c *cluster) loseDuringBackup(ctx context.Context, lose step) error {
	m := c.Turn.Leader
	backUp := c.command(m, c.Programs.Tanistctl(), "-c", m.ConfigFile, "backup")
	began := time.Now()
	if err := backUp(ctx); err != nil {
		return err
	}
	delay := time.Duration(c.random.Int64N(int64(time.Since(began))))
	c.restorePoints.requests++
	defer inBackground(ctx, func(ctx context.Context) {
		for ctx.Err() == nil && m.Running() {
			if c.restorePoints.requests++; backUp(ctx) != nil {
				_ = harness.Sleep(ctx, time.Second) // a scheduled job was running
			}
		}
	})()
	return errors.Join(harness.Sleep(ctx, delay), lose(ctx))
}

// countDebris records in the journal how untidy the disaster has left the repository.
func (c *cluster) countDebris(context.Context) error {
	for what, pattern := range map[string]string{
		"an interrupted archive-push": "archive/*/*/*/*.pgbackrest.tmp",
		"a .partial file":             "archive/*/*/*/*.partial-*",
		"an unfinished backup":        "backup/*/2*/backup.manifest.copy",
	} {
		found, _ := filepath.Glob(filepath.Join(c.ArchiveDir(), pattern)) // it is well formed
		for _, path := range found {
			info, err := os.Stat(path)
			_, errFinal := os.Stat(strings.TrimSuffix(path, ".copy"))
			isFinished := strings.HasSuffix(path, ".copy") && errFinal == nil
			if err == nil && !isFinished && info.ModTime().After(c.round.began) {
				c.logf("the disaster has left %s", path)
				c.round.count("disaster that left " + what)
				break
			}
		}
	}
	return nil
}

const ledgerRowsQuery = "select writer || '/' || n from bench"

// rowsOfPlainRestore restores on the spare host with pgBackRest's defaults, and without tanist.
// That server does not archive, and no client of the ledger can reach it.
func (c *cluster) rowsOfPlainRestore(ctx context.Context) (rows []string, err error) {
	m := c.spare
	psql := []string{c.Postgres.BinDir + "/psql", "-XAt", "--host", socketDir, "-c"}
	read := func(ctx context.Context) error {
		if out, err := m.Output(ctx, append(psql, "select pg_is_in_recovery()")...); err != nil || out != "f\n" {
			return errors.Join(errors.New("it is not promoted"), err)
		}
		out, err := m.Output(ctx, append(psql, ledgerRowsQuery)...)
		rows = strings.Fields(out)
		return err
	}
	err = runSteps(ctx, c.command(m, pgBackRestCommand("restore")...), c.startRestored("listen_addresses = ''\n"),
		c.awaiting("the server that pgBackRest has restored", read))
	if err == nil && len(rows) == 0 {
		err = errors.New("pgBackRest has restored no row")
	}
	return rows, errors.Join(err, replaceHosts(ctx, m))
}

func (c *cluster) checkHasRows(ctx context.Context, expected []string) error {
	rows, err := c.SQL(ctx, c.Primary().Node, ledgerRowsQuery)
	if err != nil {
		return err
	}
	missing := map[string]bool{}
	for _, row := range expected {
		missing[row] = true
	}
	for _, row := range rows {
		delete(missing, row[0])
	}
	if len(missing) > 0 {
		return fmt.Errorf("the rebuild lacks %d of the %d rows that pgBackRest alone restores", len(missing),
			len(expected))
	}
	c.logf("the rebuild has all %d rows that pgBackRest alone restores", len(expected))
	c.round.count("comparison with a restore by pgBackRest alone")
	return nil
}
