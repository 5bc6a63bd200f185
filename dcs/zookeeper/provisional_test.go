package zookeeper

import (
	"log/slog"
	"testing"
	"time"
)

// TestProvisionalTick: when the estimate for server b, which is silent on `conf`, counts.
func TestProvisionalTick(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		told     map[string]tick
		estimate tick
		tries    int
		want     time.Duration
	}{
		"nobody has told":       {nil, tick{4 * s, 5 * s}, 1, 5 * s},
		"not below the default": {nil, tick{s / 10, s / 2}, 1, defaultTick},
		"late once":             {map[string]tick{"a": {s, s}}, tick{4 * s, 5 * s}, 1, s},
		"always silent":         {map[string]tick{"a": {s, s}}, tick{4 * s, 5 * s}, confTries, 5 * s},
		"told at last":          {map[string]tick{"b": {4 * s, 4 * s}}, tick{4 * s, 5 * s}, confTries, 4 * s},
	} {
		b := &Backend{ticks: tc.told, provisional: map[string]tick{"b": tc.estimate}, tries: map[string]int{"b": tc.tries}}
		b.cfg.Logger = slog.New(slog.DiscardHandler)
		if got := b.longestTick(30 * s); got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}
