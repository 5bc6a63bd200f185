package embedetcd

import (
	"context"
	"log/slog"
	"time"
)

const (
	// soon is how long a member may wait for others, or etcd complain of one thing, before it is
	// worth a warning: members are started one after the other.
	soon = 30 * time.Second
	// again is how long a warning that still holds is not repeated.
	again = 10 * time.Minute
)

// saying returns a function that logs what is waited for: each other reason once, and what holds
// for long as a warning, again and again.
func saying(cfg Config, message string) func(error) {
	last, warnAt := "", time.Now().Add(soon)
	return func(err error) {
		text, level := err.Error(), slog.LevelInfo
		if now := time.Now(); !now.Before(warnAt) {
			level, warnAt = slog.LevelWarn, now.Add(again)
		} else if text == last {
			return
		}
		last = text
		cfg.logger().Log(context.Background(), level, message, "reason", text)
	}
}
