//go:build linux

package failover

import (
	"maps"
	"testing"
	"time"
)

func TestStepsAreTheFirstLinesWithinTheOutage(t *testing.T) {
	const log = `2026-01-02 03:04:04,900 INFO: before the outage rule=leader.promote
2026-01-02 03:04:05,250 INFO: promoted self rule=leader.promote member=n1
	a line without a time
2026-01-02 03:04:05.500 UTC [7] LOG:  received promote request
2026-01-02 03:04:05,750 INFO: promoted self rule=leader.promote
2026-01-02 03:04:06.001 UTC [7] LOG:  database system is ready to accept connections
`
	from := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	got := steps{}
	got.add("new: ", log, from, from.Add(time.Second))
	if want := (steps{"new: rule leader.promote": 0.25, "new: received promote request": 0.5}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
