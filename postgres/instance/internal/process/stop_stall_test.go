package process

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
)

// TestStallWatch gives a scan a second, each a list of pids, and finds the first that is overdue.
//
//evidence:c15
func TestStallWatch(t *testing.T) {
	stall, total := postgres.Task{StallTimeout: 3 * time.Second}, postgres.Task{StopTimeout: 3 * time.Second}
	slowly := [][]int32{{1, 2, 3}, {1, 2, 3}, {1, 2, 3}, {1, 2}, {1, 2}, {1, 2}, {1}, {1}, {}}
	for name, tt := range map[string]struct {
		task    postgres.Task
		scans   [][]int32
		overdue int // seconds; 0 for never
	}{
		"one never ends":                  {stall, [][]int32{{1}, {1}, {1}, {1}, {1}, {1}}, 5},
		"refused clients are no progress": {stall, [][]int32{{1, 2}, {1, 3}, {1, 4}, {1, 5}, {1, 6}}, 5},
		"they end slowly":                 {stall, slowly, 0},
		"too slowly for the timeout":      {total, slowly, 3},
		"refused clients alone":           {total, [][]int32{{1}, {2}, {3}, {4}, {5}}, 0},
		"only the checkpoint is left":     {total, [][]int32{{1}, {1}, {}, {}, {}}, 0},
		"no limit":                        {postgres.Task{}, [][]int32{{1}, {1}, {1}, {1}, {1}, {1}}, 0},
	} {
		w, got := newStallWatch(&Run{}, tt.task), 0
		for n, pids := range tt.scans {
			var scan []shutdownscan.Child
			for _, pid := range pids {
				scan = append(scan, shutdownscan.Child{PID: pid})
			}
			if w.record(w.signalled.Add(time.Duration(n+1)*time.Second), scan) && got == 0 {
				got = n + 1
			}
		}
		if got != tt.overdue {
			t.Errorf("%s: overdue after %d s, want %d", name, got, tt.overdue)
		}
	}
}
