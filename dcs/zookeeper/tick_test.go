package zookeeper

import (
	"log/slog"
	"testing"
	"time"
)

// TestProvisionalTick checks when the estimate counts for server b, which does not reply to `conf`.
func TestProvisionalTick(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		reported map[string]tickRange
		estimate tickRange
		tries    int
		want     time.Duration
	}{
		"none has reported":     {nil, tickRange{4 * s, 5 * s}, 1, 5 * s},
		"not below the default": {nil, tickRange{s / 10, s / 2}, 1, defaultTick},
		"late once":             {map[string]tickRange{"a": {s, s}}, tickRange{4 * s, 5 * s}, 1, s},
		"always silent":         {map[string]tickRange{"a": {s, s}}, tickRange{4 * s, 5 * s}, maxConfTries, 5 * s},
		"reported at last": {
			map[string]tickRange{"b": {4 * s, 4 * s}}, tickRange{4 * s, 5 * s}, maxConfTries, 4 * s,
		},
	} {
		b := &Backend{
			ticks:            tc.reported,
			provisionalTicks: map[string]tickRange{"b": tc.estimate},
			confAttempts:     map[string]int{"b": tc.tries},
		}
		b.cfg.Logger = slog.New(slog.DiscardHandler)
		if got := b.longestTick(30 * s); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}
