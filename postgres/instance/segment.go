package instance

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// A server that archives pads its last WAL segment when it shuts down, and the next leader has to
// receive the padding while nobody can write. Switching the segment beforehand would not help: the
// next commit begins a new one. So the segment is filled nearly to its end while clients still
// work.

const (
	// fillStep is written at once. Synchronous commits wait behind it, and a standby that lacks it
	// must stay well within maximum_lag_on_failover.
	fillStep     = 256 << 10
	stepPatience = 2 * time.Second        // a standby that takes longer for a step is not waited for
	quickPadding = 250 * time.Millisecond // padding that travels in this time is left as it is
	clientsRoom  = 3 * time.Second        // room is left for what clients write in this time
)

// filler is rolled back, so that no logical consumer sees it. The commit flushes it.
var filler = []string{
	"BEGIN",
	"SET LOCAL synchronous_commit = local",
	"SAVEPOINT filler",
	fmt.Sprintf("SELECT pg_logical_emit_message(true, 'tanist', repeat(' ', %d))", fillStep),
	"ROLLBACK TO filler",
	"COMMIT",
}

// fillSegment does that before a hand-over, at the pace of the standbys, for t.Grace at most.
func (i *Instance) fillSegment(ctx context.Context, t postgres.Task) error {
	if t.Grace == 0 || len(t.Heirs) == 0 {
		return nil
	}
	began, limit := time.Now(), min(t.Grace, i.timeLeft(ctx, t)/4)
	ctx, cancel := context.WithTimeout(ctx, limit+askPatience)
	defer cancel()
	conn, size, err := i.paddedSegments(ctx)
	if err != nil || conn == nil {
		return err
	}
	defer answer.Close(conn)
	first, err := readReplication(ctx, conn, t)
	if err != nil {
		return err
	}
	f := filling{conn: conn, task: t, now: first}
	for time.Since(began) < limit && f.worthwhile(size, first.end, time.Since(began)) {
		if err := f.step(ctx); err != nil {
			return err
		}
	}
	if f.steps > 1 {
		i.log.Info("filled the last WAL segment before the stop, so that less padding has to reach the next leader",
			"bytes", f.steps*fillStep, "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

// paddedSegments connects to a server that will pad its last segment, and tells the size of one.
// The connection is nil if the server will not.
func (i *Instance) paddedSegments(ctx context.Context) (postgres.Conn, int, error) {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	conn, err := i.door.Connect(ctx, session.Short)
	if err != nil {
		return nil, 0, err
	}
	rows, err := conn.Query(ctx, `SELECT pg_size_bytes(current_setting('wal_segment_size'))
		WHERE current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery()`)
	if err != nil || len(rows) == 0 {
		answer.Close(conn)
		return nil, 0, err
	}
	return conn, (&answer.Row{Cols: rows[0]}).Int(), nil
}

// filling is the state of fillSegment.
type filling struct {
	conn     postgres.Conn
	task     postgres.Task
	now      replication // without the receivers that are not waited for
	steps    int
	heirTook time.Duration // until the first heir had the last step
}

// worthwhile reports whether to take another step. The first one tells how fast the link is.
func (f *filling) worthwhile(segment int, from postgres.LSN, took time.Duration) bool {
	left := segment - int(f.now.end%postgres.LSN(segment))
	if pid, _ := f.now.bestHeir(); pid == 0 || left < 2*fillStep {
		return false
	}
	if f.steps == 0 {
		return true
	}
	byClients := float64(int(f.now.end-from)-f.steps*fillStep) / took.Seconds()
	return f.heirTook*time.Duration(left/fillStep) > quickPadding &&
		float64(left-fillStep) > byClients*clientsRoom.Seconds()
}

// step writes the filler once, and waits until the members have it. Also those that are no heirs
// are waited for: a WAL sender with a backlog would delay the last checkpoint.
func (f *filling) step(ctx context.Context) error {
	for _, statement := range filler {
		if _, err := f.conn.Query(ctx, statement); err != nil {
			return fmt.Errorf("write to the WAL: %w", err)
		}
	}
	f.steps, f.heirTook = f.steps+1, 0
	sent, target, paced := time.Now(), f.now.end+fillStep, f.now.receivers
	for look := (proc.Pace{Next: time.Millisecond, Limit: 10 * time.Millisecond}); ; look.Wait(ctx, nil) {
		now, err := readReplication(ctx, f.conn, f.task)
		if err != nil {
			return err
		}
		maps.DeleteFunc(now.receivers, func(pid int, _ receiver) bool { return !paced[pid].member })
		if _, heir := now.bestHeir(); f.heirTook == 0 && heir.flush >= target {
			f.heirTook = time.Since(sent)
		}
		all := len(now.receivers)
		maps.DeleteFunc(now.receivers, func(_ int, r receiver) bool { return r.flush < target })
		if len(now.receivers) == all || time.Since(sent) > stepPatience {
			f.now = now
			return nil
		}
	}
}
