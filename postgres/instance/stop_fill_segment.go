package instance

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A server that archives pads its last WAL segment when it shuts down, and the next leader has to
// receive the padding while no client can write. Switching the segment beforehand would not help:
// the next commit begins a new one. So the segment is filled nearly to its end while clients still
// work.

const (
	// fillStepBytes is written at once. Synchronous commits wait behind it, and a standby that
	// lacks it must stay well within maximum_lag_on_failover.
	fillStepBytes         = 256 << 10
	fillStepTimeout       = 2 * time.Second        // a standby that takes longer for a step is not waited for
	negligiblePaddingTime = 250 * time.Millisecond // padding that travels in this time is left as it is
	clientWriteHeadroom   = 3 * time.Second        // room is left for what clients write in this time
)

// fillerStatements write a message and roll it back, so that no logical consumer sees it. The
// commit flushes it.
var fillerStatements = []string{
	"BEGIN",
	"SET LOCAL synchronous_commit = local",
	"SAVEPOINT filler",
	fmt.Sprintf("SELECT pg_logical_emit_message(true, 'tanist', repeat(' ', %d))", fillStepBytes),
	"ROLLBACK TO filler",
	"COMMIT",
}

// fillSegment fills the last segment before a switchover, at the pace of the standbys, for at most
// t.Grace.
func (i *Instance) fillSegment(ctx context.Context, t postgres.Task) error {
	if t.Grace == 0 || len(t.Heirs) == 0 {
		return nil
	}
	began, limit := time.Now(), min(t.Grace, i.timeLeft(ctx, t)/4)
	ctx, cancel := context.WithTimeout(ctx, limit+preStopQueryTimeout)
	defer cancel()
	conn, size, err := i.connectIfArchiving(ctx)
	if err != nil || conn == nil {
		return err
	}
	defer sqlresult.Close(conn)
	first, err := readReplication(ctx, conn, t)
	if err != nil {
		return err
	}
	f := segmentFiller{conn: conn, task: t, latest: first}
	for time.Since(began) < limit && f.shouldContinue(size, first.end, time.Since(began)) {
		if err := f.step(ctx); err != nil {
			return err
		}
	}
	if f.steps > 1 {
		i.log.Info("filled the last WAL segment before the stop, so that less padding has to reach the next leader",
			"bytes", f.steps*fillStepBytes, "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

// connectIfArchiving connects to a server that will pad its last segment, and returns the segment
// size. The connection is nil if the server will not pad it.
func (i *Instance) connectIfArchiving(ctx context.Context) (postgres.Conn, int, error) {
	ctx, cancel := context.WithTimeout(ctx, preStopQueryTimeout)
	defer cancel()
	conn, err := i.localConn.Connect(ctx, session.ShortTimeout)
	if err != nil {
		return nil, 0, err
	}
	rows, err := conn.Query(ctx, `SELECT pg_size_bytes(current_setting('wal_segment_size'))
		WHERE current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery()`)
	if err != nil || len(rows) == 0 {
		sqlresult.Close(conn)
		return nil, 0, err
	}
	return conn, (&sqlresult.Row{Cols: rows[0]}).Int(), nil
}

// segmentFiller is the state of fillSegment.
type segmentFiller struct {
	conn             postgres.Conn
	task             postgres.Task
	latest           replicationSnapshot // without the receivers that are not waited for
	steps            int
	successorLatency time.Duration // how long the last step took to reach the first successor
}

// shouldContinue reports whether to take another step. The first step measures the link's speed.
func (f *segmentFiller) shouldContinue(segment int, from postgres.LSN, took time.Duration) bool {
	left := segment - int(f.latest.end%postgres.LSN(segment))
	if pid, _ := f.latest.bestSuccessor(); pid == 0 || left < 2*fillStepBytes {
		return false
	}
	if f.steps == 0 {
		return true
	}
	byClients := float64(int(f.latest.end-from)-f.steps*fillStepBytes) / took.Seconds()
	return f.successorLatency*time.Duration(left/fillStepBytes) > negligiblePaddingTime &&
		float64(left-fillStepBytes) > byClients*clientWriteHeadroom.Seconds()
}

// step writes the filler once and waits until the members have it. It also waits for members that
// are not successors, because a WAL sender with a backlog would delay the last checkpoint.
func (f *segmentFiller) step(ctx context.Context) error {
	for _, statement := range fillerStatements {
		if _, err := f.conn.Query(ctx, statement); err != nil {
			return fmt.Errorf("write to the WAL: %w", err)
		}
	}
	f.steps, f.successorLatency = f.steps+1, 0
	sent, target, paced := time.Now(), f.latest.end+fillStepBytes, f.latest.receivers
	for poll := (proc.Backoff{Next: time.Millisecond, Limit: 10 * time.Millisecond}); ; poll.Wait(ctx, nil) {
		now, err := readReplication(ctx, f.conn, f.task)
		if err != nil {
			return err
		}
		maps.DeleteFunc(now.receivers, func(pid int, _ receiver) bool { return !paced[pid].isMember })
		if _, successor := now.bestSuccessor(); f.successorLatency == 0 && successor.flush >= target {
			f.successorLatency = time.Since(sent)
		}
		all := len(now.receivers)
		maps.DeleteFunc(now.receivers, func(_ int, r receiver) bool { return r.flush < target })
		if len(now.receivers) == all || time.Since(sent) > fillStepTimeout {
			f.latest = now
			return nil
		}
	}
}
