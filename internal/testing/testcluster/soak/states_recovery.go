//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// recoveryStates are situations that PostgreSQL's own tests in src/test/recovery are about.
func recoveryStates() []state {
	// A standby that does not replay still confirms commits, but it cannot follow a new timeline.
	cannotFollow := expectation{lacksStandby: []string{lostPrimary}, mayRefuse: true}
	// Standbys are restarted for a record that ends nowhere, if they have not advanced after 5 s.
	restartsStandbys := expectation{delays: map[string]time.Duration{lostPrimary: 10 * time.Second}}
	savepoints := strings.Repeat("savepoint s; insert into transfers default values;", 70) + "select"
	return []state{
		{name: "split-record", hold: splitRecord(700 << 10), expectation: restartsStandbys,
			isBrief: true, isIdle: true},
		{name: "split-across-segments", hold: splitHugeRecord, isBrief: true, isIdle: true,
			expectation: expectation{delays: restartsStandbys.delays, needsRepair: []string{blackout}}},
		{name: "prepared-lock", hold: prepareLock},
		{name: "many-savepoints", hold: transactionWith(savepoints)},
		{name: "base-backup", hold: beginBaseBackup},
		{name: "moved-database", hold: moveDatabase},
		{name: "paused-replay", place: onStandby, hold: pauseReplay, expectation: cannotFollow},
		{name: "delayed-replay", place: onStandby, hold: delayReplay,
			expectation: expectation{lacksStandby: lostHosts, mayRefuse: true}},
		{name: "replay-conflict", place: onStandby, hold: blockReplay, expectation: expectation{mayRefuse: true}},
		{name: "diverged", hold: stayDiverged, expectation: expectation{lacksStandby: lostHosts, mayRefuse: true}},
		// The former primary stays off, so the store must not be on the members' hosts.
		{name: "just-promoted", hold: promoteAlone, isBrief: true, isIdle: true, surroundings: []string{externalEtcd},
			expectation: expectation{
				strictNeedsRepair: []string{lostPrimary, lostStandby, switchover, agentRestart, blackout},
				mayRefuse:         true, isHidden: true,
			}},
	}
}

// expecting is a proof by a query that must return true.
func expecting(m *member, query string) step {
	return func(ctx context.Context) error { return m.ExpectValue(ctx, "true", "%s", query) }
}

func executing(m *member, statements ...string) step {
	return func(ctx context.Context) error { return m.Execute(ctx, statements...) }
}

// splitRecord lets the standbys have only the beginning of the last WAL record. The WAL writer
// flushes only whole pages of an open transaction, and the lock keeps commits from flushing more.
func splitRecord(size int) func(*cluster, *member) held {
	const isSplit = `select count(*) = 2 and pg_current_wal_insert_lsn() > pg_current_wal_flush_lsn()
		and (pg_current_wal_flush_lsn() - '0/0') % 8192 = 0
		from pg_stat_replication where flush_lsn = pg_current_wal_flush_lsn()`
	return func(c *cluster, m *member) held {
		h := c.inTransaction(m, "lock table bench in exclusive mode",
			fmt.Sprintf("select pg_logical_emit_message(true, 'split', repeat('x', %d))", size))
		h.holds = func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, probeInterval)
			defer cancel()
			return c.Await(ctx, "the WAL writer", expecting(m, isSplit))
		}
		h.afterEvent = h.leave
		return h
	}
}

// splitHugeRecord exceeds maximum_lag_on_failover. The leader may have published a position within
// that record, which no member has after a blackout. The repair is the failover that they name.
func splitHugeRecord(c *cluster, m *member) held {
	h := splitRecord(18<<20)(c, m)
	h.leave = sequence(h.leave, func(ctx context.Context) error {
		err := c.checkLeader(ctx)
		if err != nil && strings.Contains(m.Log(), "rule=vacant.lagging") {
			c.round.count("remedy for vacant.lagging")
			return c.ctlOnce("failover", "--candidate", m.Name, "--force")(ctx)
		}
		return err
	})
	return h
}

// prepareLock is a lock that outlives every restart, and that the standbys hold too.
func prepareLock(c *cluster, m *member) held {
	const exists = "select count(*) = 1 from pg_prepared_xacts where gid = 'state'"
	s := &session{m: m}
	prepare := func(ctx context.Context) error {
		return errors.Join(s.begin(ctx, "lock table marks", "prepare transaction 'state'"), s.end(ctx))
	}
	survives := func(ctx context.Context) error { return expecting(c.Primary(), exists)(ctx) }
	return held{enter: prepare, holds: survives, leave: sequence(c.checkLeader, survives, c.commitPrepared)}
}

func beginBaseBackup(c *cluster, m *member) held {
	if c.Postgres.Major < 15 {
		return c.inTransaction(m, "select pg_start_backup('state', true, false)")
	}
	return c.inTransaction(m, "select pg_backup_start('state', true)")
}

// moveDatabase follows the guarantees, which ask for a restartpoint on each standby after the move.
func moveDatabase(c *cluster, m *member) held {
	enter := []step{
		c.sql("drop database if exists moved", "create database moved"), c.writeToEachDatabase,
		c.sql("alter database moved set tablespace fast", "checkpoint"), c.catchUp,
	}
	for _, standby := range c.Others(m) {
		enter = append(enter, executing(standby, "checkpoint"))
	}
	const isMoved = `select spcname = 'fast' from pg_database d join pg_tablespace t on t.oid = dattablespace
		where datname = 'moved'`
	return held{
		enter: sequence(enter...), holds: expecting(m, isMoved),
		leave: sequence(c.caughtUp(), c.writeToEachDatabase), // the judge compares the database's rows
	}
}

func pauseReplay(_ *cluster, m *member) held {
	return held{
		enter: executing(m, "select pg_wal_replay_pause()"),
		holds: expecting(m, "select pg_get_wal_replay_pause_state() = 'paused'"),
		leave: executing(m, "select pg_wal_replay_resume() where pg_is_in_recovery()"),
	}
}

// delayReplay also sets nosync, as the guide to synchronous replication says.
func delayReplay(c *cluster, m *member) held {
	set := func(delay string, isExcluded bool) step {
		return sequence(editFile(m, func() error {
			m.Set("postgresql.recovery_conf.recovery_min_apply_delay", delay)
			m.Set("tags.nosync", isExcluded)
			return nil
		}), c.reloadFile(m))
	}
	const isDelayed = "select count(*) = 1 from pg_stat_activity where wait_event = 'RecoveryApplyDelay'"
	return held{enter: set("1h", true), holds: expecting(m, isDelayed), leave: set("0", false)}
}

// blockReplay runs a report on the standby, whose replay then waits for the report's lock.
func blockReplay(c *cluster, m *member) held {
	report := c.inTransaction(m, "select count(*) from marks")
	setting := c.alterSystem(m, "max_standby_streaming_delay", "-1")
	const isBlocked = "select wait_event_type = 'Lock' from pg_stat_activity where backend_type = 'startup'"
	return held{
		enter: sequence(setting.enter, report.enter, c.sql("truncate marks")),
		holds: c.awaiting("replay to wait", expecting(m, isBlocked)),
		leave: sequence(report.leave, setting.leave),
	}
}

// stayDiverged makes m a former primary that may not be rewound yet.
func stayDiverged(c *cluster, m *member) held {
	allowRewind := func(value string) step {
		return c.ctlOnce("edit-config", "--force", "-s", "postgresql.use_pg_rewind="+value)
	}
	isAway := func(ctx context.Context) error {
		return expecting(c.Primary(), "select count(*) = 0 from pg_stat_replication where state = 'streaming' "+
			"and application_name = '"+m.Name+"'")(ctx)
	}
	return held{
		enter: sequence(allowRewind("false"), c.diverge(m), c.awaitDivergence(m), c.findLeader),
		holds: isAway, leave: allowRewind("true"),
	}
}

// promoteAlone replaces the primary by a successor that nobody can follow yet. The third member
// lacks a few commits, so its copy of the last segment differs from the successor's.
func promoteAlone(c *cluster, old *member) held {
	const local = "do 'begin set local synchronous_commit = local; alter role replicator %s; end'"
	third, isOff := c.thirdMember(c.successor()), false
	failOver := func(ctx context.Context) error {
		c.round.isDisturbed, isOff = true, true
		return fault.Sequence(fault.PowerCut.Begin, fault.AwaitSuccessor)(ctx, old.Node)
	}
	earlier, _ := filepath.Glob(c.ArchiveDir() + "/archive/*/*/*/*.partial-*") // the pattern is well formed
	hasPartial := func(context.Context) error {
		if now, _ := filepath.Glob(c.ArchiveDir() + "/archive/*/*/*/*.partial-*"); len(without(now, earlier)) == 0 {
			return errors.New("the archive has none")
		}
		return nil
	}
	boot := func(ctx context.Context) error {
		if !isOff {
			return nil
		}
		isOff = false
		return fault.Boot(ctx, old.Node)
	}
	return held{
		enter: sequence(executing(old, fmt.Sprintf(local, "nologin")), c.catchUp,
			executing(old, "select pg_terminate_backend(pid) from pg_stat_replication where application_name = '"+
				third.Name+"'"),
			c.awaitApplications, failOver, c.findLeader, c.awaiting("the successor's .partial file", hasPartial)),
		holds: func(ctx context.Context) error {
			return expecting(c.Primary(), "select count(*) = 0 from pg_stat_replication")(ctx)
		},
		leave: sequence(boot, c.onOpenPrimary(fmt.Sprintf(local, "login"))),
	}
}

// onOpenPrimary runs a statement although the primary may be closed after a crash, by the remedy
// of that finding.
func (c *cluster) onOpenPrimary(statement string) step {
	setMode := func(mode string) step { return c.tanistctl("edit-config", "--force", "-s", "synchronous_mode="+mode) }
	return func(ctx context.Context) error {
		if c.checkLeader(ctx) == nil || !c.Synchronous {
			return c.sql(statement)(ctx)
		}
		list, err := c.Turn.Leader.RunCtl(ctx, "list")
		if !strings.Contains(list, "synchronous_mode=off") {
			return errors.Join(errors.New("there is no primary, and list names no way to open one"), err)
		}
		c.round.count("remedy for closed-after-crash")
		return runSteps(ctx, setMode("off"), c.sql(statement), setMode("on"))
	}
}
