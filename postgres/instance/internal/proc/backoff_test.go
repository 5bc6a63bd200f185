package proc

import (
	"testing"
	"time"
)

func TestPollYieldsOnlyWhileItIsLate(t *testing.T) {
	const ms = time.Millisecond
	for _, yields := range []bool{false, true} {
		p, now := Backoff{Next: ms, Limit: ms, Yields: yields}, time.Now()
		for _, step := range []struct{ late, extra time.Duration }{
			{0, 0}, {10 * ms, 0}, {200 * ms, 200 * ms}, {0, 100 * ms}, {time.Hour, maxYield},
		} {
			now = now.Add(step.late)
			pause, want := p.nextPause(now), ms
			if yields {
				want += step.extra
			}
			if pause != want {
				t.Errorf("yields %t, %v late: a pause of %v, want %v", yields, step.late, pause, want)
			}
			now = now.Add(pause)
		}
	}
}
