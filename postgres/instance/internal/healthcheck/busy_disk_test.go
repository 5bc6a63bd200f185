package healthcheck

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
)

func TestDiskHangsOnlyWithoutProgress(t *testing.T) {
	for name, test := range map[string]struct {
		hasCounter         bool
		busyFor, hangsFrom time.Duration
	}{
		"frozen":            {true, 0, 0},
		"without a counter": {false, time.Hour, 0},
		"busy, then frozen": {true, time.Minute, time.Minute},
		"hung in part":      {true, time.Hour, busyLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &Checkup{Life: background.Begin()}, time.Now()
			defer c.Life.Wait()
			defer c.Life.End()
			var writes atomic.Int32
			progress := func() (string, bool) { return min(time.Since(began), test.busyFor).String(), test.hasCounter }
			for c.Disks() == nil {
				c.disk.begin(c.Life, 0, func(ctx context.Context) []postgres.Ailment {
					_ = c.writes.run("dir", func() error { writes.Add(1); <-ctx.Done(); return nil }, progress)
					return nil
				})
				time.Sleep(time.Second)
			}
			want := test.hangsFrom + hangThreshold + time.Second
			if got := time.Since(began); got != want || writes.Load() != 1 {
				t.Errorf("%s: a hang after %v and %d writes, want %v and 1", name, got, writes.Load(), want)
			}
		})
	}
}

func TestLateFailureOfABusyDiskIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all testWrites
		write := func() error { time.Sleep(time.Minute); return unix.EIO }
		progress := func() (string, bool) { return time.Now().String(), true }
		must(t, all.run("dir", write, progress))
		time.Sleep(time.Hour)
		if err := all.run("dir", write, progress); !errors.Is(err, unix.EIO) {
			t.Errorf("got %v", err)
		}
	})
}
