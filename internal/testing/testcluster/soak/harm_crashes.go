//go:build linux

package soak

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Here the primary fails in the middle of the work. That excuses no harm to the standbys, or to
// the files that it leaves.

var primaryLost = disturbance{"primary-lost", (*scene).losePrimary, func(c *cluster) time.Duration {
	return hiccup + c.ttl + standbyChange
}}

func (s *scene) losePrimary(ctx context.Context) error {
	s.round.isDisturbed = true
	s.judge.excuseHost(s.primary)
	s.logf("%s loses power", s.primary.Name)
	return fault.PowerCut.During(ctx, s.primary.Node, func(ctx context.Context, _ *testcluster.Node) error {
		if _, err := s.awaitServiceOrWait(ctx, false); err != nil {
			return err
		}
		// The WAL of the returning host's rewind would help a standby whose replay is stuck.
		return harness.Sleep(ctx, s.ttl)
	})
}

// largeRecord stops in the middle of a WAL record, as a table rewrite or an index build can. The
// standbys then have only the first pages of that record.
var largeRecord = work{entry: entry{name: "large-record"}, run: func(s *scene, ctx context.Context) error {
	return s.cutRecord(ctx, 250_000)
}}

// cutRecord begins in a new segment, so the size decides whether the record crosses its end.
// The applications have to wait meanwhile. A small record comes first, because the manual allows a
// restart of the standby if the large one is the first of its segment.
func (s *scene) cutRecord(ctx context.Context, size int) error {
	record := splitRecord(size)(s.cluster, s.primary)
	begin := executing(s.primary, "select pg_switch_wal()", "select pg_logical_emit_message(true, 'first', '')")
	// Any other record, such as one of the background writer, can make the server flush the rest.
	enter := s.awaiting("a split record", sequence(begin, record.enter, record.holds))
	if err := s.excusing(enter)(ctx); err != nil {
		return err
	}
	close(s.isUnderWay)
	<-s.isOver
	return record.leave(ctx)
}

var serverCrashes = disturbance{"server-crashes", (*scene).crashPrimary, primaryLost.outage}

// crashPrimary first freezes all processes, so that none writes WAL when it sees another end.
func (s *scene) crashPrimary(ctx context.Context) error {
	s.round.isDisturbed = true
	s.judge.excuseHost(s.primary)
	ofServer := procs.InDir(s.primary.DataDir)
	frozen := procs.Find(ofServer)
	procs.Signal(frozen, ofServer, syscall.SIGSTOP)
	procs.Signal(frozen, ofServer, syscall.SIGKILL)
	_, err := s.awaitServiceOrWait(ctx, false)
	return err
}

var newTable = work{entry: entry{name: "new-table"}, run: (*scene).createUnflushedTable}

// createUnflushedTable creates a table that the WAL on disk does not know yet, not even by its
// number: the large objects use up the numbers that PostgreSQL has reserved.
func (s *scene) createUnflushedTable(ctx context.Context) error {
	return s.session(ctx, s.primary, func(conn *pgx.Conn) error {
		began := s.Ledger.Since()
		err := execute(ctx, conn, "begin; lock bench in share mode")
		_, errWAL := s.primary.FreezeBackends("walwriter")
		_, errPages := s.primary.FreezeBackends("background writer")
		err = errors.Join(err, errWAL, errPages, execute(ctx, conn,
			"select count(lo_create(0)) from generate_series(1, 8192)", "create table dba.copy as table dba.items"),
			s.judge.files.note(s.primary))
		if s.excuseSince(began); err == nil {
			close(s.isUnderWay)
			<-s.isOver
		}
		return err
	})
}

// crashOverNewTable ends with what the guide asks for after the finding leftover-files.
func (c *cluster) crashOverNewTable(ctx context.Context) error {
	m := c.Turn.Leader
	c.limitOutage(serverCrashes.outage(c))
	if err := c.workDespite(ctx, newTable, serverCrashes); err != nil {
		return err
	}
	return runSteps(ctx, c.demote(m), c.tanistctl("reinit", "--from-leader", c.Scope, m.Name, "--force", "--wait"))
}
