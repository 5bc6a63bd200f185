//go:build linux

package accidents

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/judge"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

// The load beside the ledger: long transactions with a savepoint for each statement.
const (
	batchDDL = "create table batch (pad text); alter table batch alter pad set storage plain"
	// batchStep writes about 50 kB.
	batchStep = "savepoint s; insert into batch select repeat('x', 1000) from generate_series(1, 40); release s;" +
		"savepoint s; insert into batch values ('undone'); rollback to s; release s"
	batchInterval = 200 * time.Millisecond
	batchSteps    = 100 // of a transaction; over 64 subtransactions overflow PostgreSQL's cache
	// batchStepsKept limits the table to about 75 MB. An hour of steps would fill the disks.
	batchStepsKept = 1500
)

// startClients starts clients that run until lifetime ends.
func (s *scenario) startClients(ctx, lifetime context.Context) (err error) {
	if s.ledger, err = judge.NewLedger(ctx, s.primary); err != nil {
		return err
	}
	if err := s.primary.Exec(ctx, "do $$ begin "+batchDDL+"; end $$"); err != nil {
		return err
	}
	if err := s.ledger.Start(lifetime, writers.Options{OnEachHost: true, Slower: 20}); err != nil {
		return err
	}
	if s.cell.group == ordinary {
		go func() {
			for harness.Sleep(lifetime, time.Second) == nil {
				_ = s.runBatches(lifetime, s.writer()) // accidents interrupt it
			}
		}()
	}
	return s.ledger.AwaitCommit(ctx)
}

// writer returns the server that has acknowledged the latest commit.
func (s *scenario) writer() *testcluster.Node {
	acks := s.ledger.All()
	if len(acks) == 0 {
		return s.Nodes[0]
	}
	return s.Nodes[acks[len(acks)-1].Server]
}

// runBatches writes to n until that fails.
func (s *scenario) runBatches(ctx context.Context, n *testcluster.Node) error {
	cfg, err := s.ConnConfig(n, "postgres")
	if err != nil {
		return err
	}
	conn, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for step := 0; err == nil; step++ {
		sql := batchStep
		if step == 0 {
			sql = s.beginBatch() + sql
		} else if step%batchSteps == 0 {
			sql = "commit;" + s.beginBatch() + sql
		}
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		if err = conn.Exec(limited, sql).Close(); err == nil {
			s.stepsInBatchTable++
			err = harness.Sleep(ctx, batchInterval)
		}
		cancel()
	}
	return err
}

// beginBatch returns the SQL that begins a transaction, and first empties the table if it is large.
func (s *scenario) beginBatch() string {
	if s.stepsInBatchTable < batchStepsKept {
		return "begin;"
	}
	s.stepsInBatchTable = 0
	return "begin; truncate batch; commit; begin;"
}

// maxWALSize is in megabytes. PostgreSQL starts a checkpoint after about half of it.
func (s *scenario) maxWALSize() int {
	if s.cell.setup.has(busy) {
		return 320
	}
	return 64
}

// spreadCheckpoint writes a burst of WAL, so that the accident meets a checkpoint in progress. In a
// busy cell the last complete checkpoint also spans several segments, and began more than
// wal_keep_size ago, as on any database under heavy load.
func (s *scenario) spreadCheckpoint(ctx context.Context) error {
	if s.cell.group != ordinary {
		return nil
	}
	const (
		// A checkpoint is spread only if it has buffers to write.
		dirty = "insert into batch select repeat('x', 1000) from generate_series(1, 1000)"
		burst = "select pg_logical_emit_message(false, '', repeat('x', 1 << 20)) from generate_series(1, 8)"
	)
	span, age := 0, 32 // of the last complete checkpoint, in megabytes of WAL
	if s.cell.setup.has(busy) {
		span, age = 32, 200
	}
	err := testcluster.Await(ctx, "a spread checkpoint", func(ctx context.Context) error {
		if err := s.primary.Exec(ctx, dirty, burst); err != nil {
			return err
		}
		rows, err := s.SQL(ctx, s.primary, "select 1 from pg_control_checkpoint()"+
			" where checkpoint_lsn - redo_lsn >= $1::int and pg_current_wal_lsn() - redo_lsn >= $2::int",
			span<<20, age<<20)
		if err == nil && len(rows) == 0 {
			return errors.New("there is not enough WAL yet")
		}
		return err
	})
	if err != nil {
		return err
	}
	return testcluster.Await(ctx, "the standbys to catch up", s.allStream)
}
