package embedetcd

import (
	"context"
	"log/slog"
	"time"
)

const (
	// warnGracePeriod is how long a member may wait for others, or etcd may repeat a routine
	// warning, before that is logged as a warning. Members are usually started one after the other.
	warnGracePeriod = 30 * time.Second
	// warnRepeatInterval is the time between repetitions of a warning that still holds.
	warnRepeatInterval = 10 * time.Minute
)

// newWaitLogger returns a function that logs the reason for waiting. It logs each new reason once,
// and a periodic warning if the wait is long.
func newWaitLogger(cfg Config, message string) func(error) {
	last, warnAt := "", time.Now().Add(warnGracePeriod)
	return func(err error) {
		text, level := err.Error(), slog.LevelInfo
		if now := time.Now(); !now.Before(warnAt) {
			level, warnAt = slog.LevelWarn, now.Add(warnRepeatInterval)
		} else if text == last {
			return
		}
		last = text
		cfg.logger().Log(context.Background(), level, message, "reason", text)
	}
}
