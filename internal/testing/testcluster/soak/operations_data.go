//go:build linux

package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

func dataOperations() []soakOperation {
	// These operations give the cluster other data.
	switching := func(name, about string, steps, lines int, play action) soakOperation {
		return operation(name, about, steps, resubscribing(play)).printing(lines)
	}
	needsRebuild := needsAll(needsEmbeddedEtcd("init --from-backup"), needsInitFlag("--from-backup"))
	disaster := func(name, about string, lead prelude) soakOperation {
		return switching(name, about, 2, 4, disasterAfter(lead)).needing(needsRebuild)
	}
	return []soakOperation{
		operation("backup", "a full or an incremental one", 1, (*cluster).takeBackup),
		operation("verify", "a test restore", 1, (*cluster).verifyBackup).printing(3),
		operation("fetch-rows", "a restored copy runs beside a member", 1, (*cluster).keepCopy).printing(3),
		switching("restore", "a point-in-time recovery", 1, 12, (*cluster).restoreAndFinish),
		switching("restore-rollback", "the same, and its rollback", 2, 5, (*cluster).restoreAndUndo),
		switching("major-upgrade", "to the next version", 1, 20, (*cluster).upgradeAndFinish).
			needing(needsNextVersion, preparedChore), // pg_upgrade refuses prepared transactions
		switching("upgrade-rollback", "the same, and its rollback", 2, 16, (*cluster).upgradeAndUndo).
			needing(needsNextVersion, preparedChore),
		switching("lost-data", "all data directories are lost, but not the DCS", 1, 6, (*cluster).loseAllData),
		switching("lost-hosts", "all hosts are lost; init --from-backup", 2, 4, (*cluster).rebuildWithInit).
			needing(needsRebuild),
		disaster("disaster", "the same, while the archiver is busy", (*cluster).loseUnderLoad),
		disaster("disaster-failover", "the same, soon after a failover", (*cluster).loseAfterFailover),
		disaster("disaster-backup", "the same, during a backup", (*cluster).loseDuringBackup),
		switching("lost-hosts-by-hand", "all hosts are lost; a bootstrap method", 2, 2, (*cluster).rebuildByHand).
			needing(needsEmbeddedEtcd("losing the DCS with the hosts")),
		switching("exchange-roles", "with a standby cluster, and back", 4, 2, (*cluster).exchangeRoles),
		operation("staging-copy", "init --copy-of on another host", 2, (*cluster).makeStagingCopy).
			needing(needsInitFlag("--copy-of")),
		operation("staging-refresh", "such a copy is deleted, and made again", 4, (*cluster).refreshStagingCopy).
			needing(needsInitFlag("--copy-of")),
	}
}

func (c *cluster) takeBackup(ctx context.Context) error {
	return c.tanistctl("backup", "--type", pick(c.random, []string{"full", "full", "incremental"}))(ctx)
}

func (c *cluster) verifyBackup(ctx context.Context) error {
	return c.tanistctl("restore", "--verify")(ctx)
}

// makeMistake returns a recovery target, and commits a mark after it on all members.
func (c *cluster) makeMistake(ctx context.Context) (target string, err error) {
	if err := c.awaitApplications(ctx); err != nil {
		return "", err
	}
	target = time.Now().UTC().Format("2006-01-02 15:04:05.000000+00")
	return target, c.commitMark(ctx)
}

func (c *cluster) commitMark(ctx context.Context) error {
	return runSteps(ctx, c.sql(fmt.Sprintf("insert into marks values (%d)", c.Turn.Number)), c.catchUp)
}

// hasMarks is a query for whether the primary has that many marks of this round.
func (c *cluster) hasMarks(count int) string {
	return fmt.Sprintf("select count(*) = %d from marks where round = %d", count, c.Turn.Number)
}

func (c *cluster) keepCopy(ctx context.Context) error {
	target, err := c.makeMistake(ctx)
	if err != nil {
		return err
	}
	return runSteps(ctx, c.tanistctl("restore", "--keep", "--to", target), c.tanistctl("restore", "--cancel"))
}

// discardSince excuses the loss of the commits from then until now, except on the present timeline.
func (c *cluster) discardSince(then time.Duration) step {
	return c.awaiting("the new timeline", sequence(c.checkLeader, func(ctx context.Context) error {
		present, err := c.Timeline(ctx)
		now, isAmbiguous := c.Ledger.Since(), c.round.resetsTimelines
		c.Turn.Discards = func(a writers.Ack) bool {
			return a.Got >= then && a.Sent <= now && (a.Timeline != present || isAmbiguous)
		}
		return err
	}))
}

// undoMistake makes a mistake, and restores the cluster to the time before.
func (c *cluster) undoMistake(ctx context.Context) error {
	from := c.Ledger.Since()
	target, err := c.makeMistake(ctx)
	if err != nil {
		return err
	}
	return runSteps(ctx, c.achieve(c.hasMarks(0), "restore", "--force", "--to", target), c.discardSince(from))
}

func (c *cluster) restoreAndFinish(ctx context.Context) error {
	return runSteps(ctx, c.undoMistake, c.catchUp, c.finish("restore"))
}

func (c *cluster) restoreAndUndo(ctx context.Context) error {
	former, err := c.Timeline(ctx)
	if err != nil {
		return err
	}
	err = runSteps(ctx, c.undoMistake, c.catchUp, c.rollBackRestore,
		c.discardSince(c.Ledger.Since()), c.catchUp, c.finish("restore"))
	inBetween := c.Turn.Discards
	c.Turn.Discards = func(a writers.Ack) bool { return a.Timeline > former && inBetween(a) }
	return err
}

func (c *cluster) rollBackRestore(ctx context.Context) error {
	c.round.isRollingBack.Store(true)
	defer c.round.isRollingBack.Store(false)
	return c.achieve(c.hasMarks(1), "restore", "--rollback", "--force")(ctx)
}

// finish takes the guides' new backup, which must expire nothing, and ends the way back.
func (c *cluster) finish(command string) step {
	return func(ctx context.Context) error {
		before, errBefore := c.backups(ctx)
		errBackup := c.tanistctl("backup")(ctx)
		after, errAfter := c.backups(ctx)
		if err := errors.Join(errBefore, errBackup, errAfter); err != nil {
			return err
		}
		if gone := without(before, after); len(gone) > 0 {
			return fmt.Errorf("the backups %v have expired before %s --finish", gone, command)
		}
		return c.tanistctl(command, "--finish", "--force")(ctx)
	}
}

func needsNextVersion(c *cluster, _ context.Context) error {
	if c.NextPostgres().BinDir == "" {
		return fmt.Errorf("PG_BINS has no version after %d that this pgBackRest knows", c.Postgres.Major)
	}
	return nil
}

func runsVersion(p setups.Postgres) string {
	return fmt.Sprint("select current_setting('server_version_num')::int / 10000 = ", p.Major)
}

func (c *cluster) upgradeTo(next setups.Postgres) step {
	if c.round.resetsTimelines = true; c.round.strike != nil {
		c.AllowDiagnosis(finding.UpgradeFailed) // it stays for an hour
	}
	return c.achieve(runsVersion(next), "upgrade", "--new-version", strconv.Itoa(next.Major), "--force")
}

func (c *cluster) upgradeAndFinish(ctx context.Context) error {
	c.Postgres = c.NextPostgres()
	return runSteps(ctx, c.upgradeTo(c.Postgres), c.finish("upgrade"), c.psql(refreshCollations))
}

// refreshCollations follows pg_upgrade's warning: the newest test server brings its own C library.
const refreshCollations = `do $$ declare d name; begin for d in select datname from pg_database
 where datallowconn and datname <> 'tenant' and datcollversion <> pg_database_collation_actual_version(oid)
 loop execute format('alter database %I refresh collation version', d); end loop; end $$`

// upgradeAndUndo may lose only the commits of the new version.
func (c *cluster) upgradeAndUndo(ctx context.Context) error {
	var lastOld time.Time
	findLastOld := func(ctx context.Context) error {
		text, err := c.Primary().QueryValue(ctx,
			"select to_json(max(at)) #>> '{}' from bench where major = %d", c.Postgres.Major)
		return cmp.Or(err, lastOld.UnmarshalText([]byte(text)))
	}
	err := runSteps(ctx, c.upgradeTo(c.NextPostgres()), c.awaitApplications, c.findLeader, findLastOld,
		c.achieve(runsVersion(c.Postgres), "upgrade", "--rollback", "--force"))
	if err != nil {
		return err
	}
	from, until := lastOld.Sub(c.Ledger.Epoch), c.Ledger.Since()
	c.Turn.Discards = func(a writers.Ack) bool { return a.Sent > from && a.Sent <= until }
	return runSteps(ctx, c.catchUp, c.finish("upgrade"))
}
