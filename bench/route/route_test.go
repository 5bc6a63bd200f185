//go:build linux

package route

import (
	"testing"
	"time"
)

func TestLongestGap(t *testing.T) {
	at := func(s int64) time.Time { return time.Unix(s, 0) }
	commits := []time.Time{at(0), at(20), at(21), at(25), at(26), at(33), at(60)}
	for _, tc := range []struct{ from, to, want int64 }{
		{22, 23, 4},  // within one gap
		{22, 27, 7},  // the gap that outlasts the window counts whole
		{34, 99, 39}, // clients that never come back
	} {
		if got := longestGap(commits, [2]time.Time{at(tc.from), at(tc.to)}); got != time.Duration(tc.want)*time.Second {
			t.Errorf("from %d to %d: %s, want %d s", tc.from, tc.to, got, tc.want)
		}
	}
}
