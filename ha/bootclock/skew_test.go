package bootclock

import (
	"testing"
	"time"
)

func TestPauseBetweenReadingsIsNoSkew(t *testing.T) {
	for pauseAt := range 3 {
		now, readings := time.Unix(0, 0), 0
		read := func() time.Time {
			if readings == pauseAt {
				now = now.Add(2 * time.Second)
			}
			readings++
			return now
		}
		if got := skew(read, read); got != 0 {
			t.Errorf("a pause before reading %d gives a skew of %v", pauseAt, got)
		}
	}
}
