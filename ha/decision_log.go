package ha

import (
	"context"
	"log/slog"
	"strings"
	"time"
)

// decisionLog writes decisions to the log. A node that keeps failing repeats the same decisions, so
// each is logged once, and again after repeatLogInterval.
type decisionLog struct {
	log *slog.Logger
	// loggedAt is when each line was logged since a failure, by its dedupKey. It is nil if nothing
	// has failed, or the node has recovered.
	loggedAt map[string]time.Time
	// endsInFailure says that the last line was a failure. If other lines have followed one, it is
	// logged again: the end of the log must not suggest that the node has got past it.
	endsInFailure bool
}

// repeatLogInterval is how long a line is not repeated while a node keeps failing.
const repeatLogInterval = 10 * time.Minute

func (t *decisionLog) write(item HistoryItem) {
	level := slog.LevelInfo
	if item.Trouble {
		level = slog.LevelWarn
		if t.loggedAt == nil {
			t.loggedAt = map[string]time.Time{}
		}
	}
	switch last, ok := t.loggedAt[item.dedupKey()]; {
	case item.Rule == "leader.idle" || item.Rule == "follow.idle":
		t.loggedAt = nil
	case ok && item.At.Sub(last) < repeatLogInterval && (!item.Trouble || t.endsInFailure):
		level = slog.LevelDebug
	case t.loggedAt != nil:
		t.loggedAt[item.dedupKey()] = item.At
	}
	if level != slog.LevelDebug {
		t.endsInFailure = item.Trouble
	}
	t.log.Log(context.Background(), level, item.Sentence, "rule", string(item.Rule))
}

// dedupKey is the same for two lines that differ only in a time, a process id or a count.
func (i HistoryItem) dedupKey() string {
	return string(i.Rule) + strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, i.Sentence)
}
