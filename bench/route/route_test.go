//go:build linux

package route

import (
	"io"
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

func TestMissedGoalsFail(t *testing.T) {
	const ms = time.Millisecond
	good, slow := loss{outage: 3300 * ms, afterPromotion: 100 * ms, errors: 8}, loss{outage: 4100 * ms}
	for name, tc := range map[string]struct {
		primaries, standbys []loss
		fails               bool
	}{
		"one slow round":   {[]loss{good, good, slow}, []loss{{}}, false},
		"median":           {[]loss{good, slow, slow}, nil, true},
		"worst":            {[]loss{good, good, {outage: 5600 * ms}}, nil, true},
		"late clients":     {[]loss{good, good, {afterPromotion: 600 * ms}}, nil, true},
		"standby's errors": {nil, []loss{{errors: 1}}, true},
	} {
		if err := reportLosses(io.Discard, "etcd", tc.primaries, tc.standbys); (err != nil) != tc.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}
