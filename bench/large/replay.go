//go:build linux

package large

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness"
)

// sample is how many bytes the standby had received and not replayed.
type sample struct {
	at    time.Time
	bytes int64
}

// replayWatch samples the standby's backlog until it is promoted.
type replayWatch struct {
	stop    context.CancelFunc
	done    chan error
	samples []sample
}

func (c *cluster) watchReplay(ctx context.Context) *replayWatch {
	ctx, stop := context.WithCancel(ctx)
	w := &replayWatch{stop: stop, done: make(chan error, 1)}
	go func() {
		err := w.sample(ctx, c)
		if ctx.Err() != nil {
			err = nil
		}
		w.done <- err
	}()
	return w
}

func (w *replayWatch) sample(ctx context.Context, c *cluster) error {
	conn, err := c.connect(ctx, c.standby)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	const query = "select pg_is_in_recovery(), greatest(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn(), 0)::int8"
	for standby := true; standby; {
		var bytes int64
		if err := conn.QueryRow(ctx, query).Scan(&standby, &bytes); err != nil {
			return fmt.Errorf("read the standby's backlog: %w", err)
		}
		w.samples = append(w.samples, sample{time.Now(), bytes})
		if err := harness.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (w *replayWatch) finish() ([]sample, error) {
	w.stop()
	err := <-w.done
	return w.samples, err
}

func largestBetween(samples []sample, from, to time.Time) (bytes int64) {
	for _, s := range samples {
		if !s.at.Before(from) && !s.at.After(to) {
			bytes = max(bytes, s.bytes)
		}
	}
	return bytes
}
