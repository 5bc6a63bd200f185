package observe

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
)

// A standby that was restarted replays its own WAL before it starts a WAL receiver. Until then it
// has no receive position, and its replay position is only a lower bound of what it has flushed
// and acknowledged (safety 3.2). With a delayed or paused replay that lasts for hours, so the end
// is read from the files.

// scanTimeout is how long one observation reads WAL. The next one continues from there.
const scanTimeout = 100 * time.Millisecond

// replayQuery returns whether the startup process waits for WAL, and then how far it has replayed.
const replayQuery = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
 AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')), pg_last_wal_replay_lsn()`

// walScan is how far the WAL of one run of the server was read.
type walScan struct {
	mu      sync.Mutex // held while files are read
	of      postgres.Postmaster
	reached postgres.Position
}

// findWALEnd completes the position of a standby that has no receive position.
func (e *Observer) findWALEnd(ctx context.Context, of postgres.Postmaster, f *postgres.SQLFacts) {
	end, err := e.scanWAL(of, f.Position())
	waits, replayed, failed := e.replayState(ctx)
	if failed == nil && waits && replayed == f.Replayed && !f.ReplayAtSwitch {
		return
	}
	if end > f.Replayed {
		f.Stored = end
	}
	// If the replay has passed the scan, the scan may have ended at a segment that was recycled.
	if err = errors.Join(err, failed); err != nil || end < replayed {
		f.LowerBound = true
		e.Log.Debug("the end of the standby's WAL is not known yet", "reached", end, "error", err)
	}
}

// replayPoint is a replay position of one run of the server.
type replayPoint struct {
	of  postgres.Postmaster
	lsn postgres.LSN
}

// checkReceived replaces a receive position whose WAL is not in pg_wal (safety 3.15).
func (e *Observer) checkReceived(ctx context.Context, of postgres.Postmaster, f *postgres.SQLFacts) {
	backlog, err := e.checkBacklog(ctx, f.Replayed, f.Position())
	if err != nil {
		f.Received, f.LowerBound = f.Replayed, true
		f.ReplayAtSwitch = e.atSwitch == replayPoint{of, f.Replayed}
		e.Log.Debug("the standby's receive position could not be checked", "error", err)
		return
	}
	if backlog.BeginsTimeline {
		e.atSwitch = replayPoint{of, f.Replayed}
	}
	if backlog.Timeline < f.Timeline {
		f.Receiver = nil // it says "streaming", and gets nothing that can be replayed
	}
	isOutdated := backlog.Timeline > f.Timeline // the position may be of either timeline
	f.Timeline, f.ReplayAtSwitch = backlog.Timeline, backlog.BeginsTimeline
	if backlog.IsMissing || isOutdated {
		f.Received = f.Replayed
		e.findWALEnd(ctx, of, f)
	}
}

// checkBacklog reads the files in one goroutine of its own, as the disk may hang.
func (e *Observer) checkBacklog(
	ctx context.Context, replayed postgres.LSN, received postgres.Position,
) (datadir.Backlog, error) {
	if !e.scan.mu.TryLock() {
		return datadir.Backlog{}, errors.New("an earlier read of the WAL has not ended")
	}
	var backlog datadir.Backlog
	done := make(chan error, 1)
	e.Life.Go(func(context.Context) {
		var err error
		backlog, err = e.Data.CheckBacklog(replayed, received)
		e.scan.mu.Unlock()
		done <- err
	})
	select {
	case err := <-done:
		return backlog, err
	case <-ctx.Done():
		return datadir.Backlog{}, context.Cause(ctx)
	}
}

func (e *Observer) replayState(ctx context.Context) (waits bool, replayed postgres.LSN, err error) {
	rows, err := e.conn.Query(ctx, replayQuery)
	if err != nil {
		return false, 0, err
	}
	if len(rows) != 1 || len(rows[0]) != 2 {
		return false, 0, errors.New("read the replay state: unexpected result format")
	}
	r := &sqlresult.Row{Cols: rows[0]}
	waits, replayed = r.Bool(), r.LSN()
	return waits, replayed, r.Err
}

// scanWAL reads the files in one goroutine of its own, as the disk may hang. With an error, the
// result is a lower bound.
func (e *Observer) scanWAL(of postgres.Postmaster, from postgres.Position) (postgres.LSN, error) {
	type result struct {
		end postgres.LSN
		err error
	}
	s, done := &e.scan, make(chan result, 1)
	if !s.mu.TryLock() {
		return from.LSN, errors.New("an earlier read of the WAL has not ended")
	}
	if s.of != of || s.reached.Timeline != from.Timeline || s.reached.LSN < from.LSN {
		s.of, s.reached = of, from
	}
	e.Life.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, scanTimeout)
		defer cancel()
		end, err := e.Data.WALEnd(ctx, s.reached)
		s.reached.LSN = end
		s.mu.Unlock()
		done <- result{end, err}
	})
	select {
	case r := <-done:
		return r.end, r.err
	case <-time.After(2 * scanTimeout):
		return from.LSN, errors.New("reading the WAL takes long")
	}
}
