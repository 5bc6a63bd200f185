package ha

import (
	"context"
	"log/slog"
	"strings"
	"time"
)

// teller writes decisions to the log. A node that tries in vain goes through the same ones over and
// over: they are told once, and again after a while.
type teller struct {
	log *slog.Logger
	// what was told since something failed, and when; nil: nothing has, or the node is at work
	// again
	round map[string]time.Time
}

// tellAgain is how long a line is not repeated while a node tries in vain.
const tellAgain = 10 * time.Minute

func (t *teller) tell(item HistoryItem) {
	level := slog.LevelInfo
	if item.Trouble {
		level = slog.LevelWarn
		if t.round == nil {
			t.round = map[string]time.Time{}
		}
	}
	switch told, ok := t.round[item.gist()]; {
	case item.Rule == "leader.idle" || item.Rule == "follow.idle":
		t.round = nil
	case ok && item.At.Sub(told) < tellAgain:
		level = slog.LevelDebug
	case t.round != nil:
		t.round[item.gist()] = item.At
	}
	t.log.Log(context.Background(), level, item.Sentence, "rule", string(item.Rule))
}

// gist is what two lines have in common that differ in a time, a process id or a count.
func (i HistoryItem) gist() string {
	return string(i.Rule) + strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, i.Sentence)
}
