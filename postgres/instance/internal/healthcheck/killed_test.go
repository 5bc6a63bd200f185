package healthcheck

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
)

func TestSlowScanForKilledProcessesIsNoHang(t *testing.T) {
	for name, test := range map[string]struct {
		perProcess, exitsAt time.Duration
		want                bool
	}{
		"slow scan":                  {4 * time.Second, 0, false},
		"slow scan and slow exit":    {3 * time.Second, 15 * time.Second, false},
		"a process outlives SIGKILL": {4 * time.Second, time.Hour, true},
		"a read of /proc hangs":      {time.Minute, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &Checkup{Life: background.Begin()}, time.Now()
			defer c.Life.Wait()
			defer c.Life.End()
			isUnrelated := func(int) bool { time.Sleep(test.perProcess); return false }
			isUnaffected := func(int) bool { return time.Since(began) >= test.exitsAt }
			c.killed.begin(c.Life, 0, func(ctx context.Context) []postgres.Ailment {
				c.awaitKilledAmong(ctx, []int{1, 2, 3}, isUnrelated, isUnaffected)
				return nil
			})
			hangs := false
			for ; !hangs && time.Since(began) < time.Minute; time.Sleep(time.Second) {
				hangs = c.killed.results(postgres.Ailment{Kind: postgres.DiskHangs}) != nil
			}
			if hangs != test.want {
				t.Errorf("%s: a hang is reported: %t, want %t", name, hangs, test.want)
			}
		})
	}
}
