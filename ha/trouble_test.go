package ha

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// What fails over and over is told once, as a warning, and again after a while; the way out of it,
// and what fails next, are told at once.
func TestTeller(t *testing.T) {
	var b bytes.Buffer
	log := teller{log: slog.New(slog.NewTextHandler(&b, nil))}
	now := time.Unix(1000, 0)
	say := func(rule RuleID, trouble bool, format string, args ...any) {
		now = now.Add(time.Second)
		log.tell(HistoryItem{At: now, Rule: rule, Trouble: trouble, Sentence: fmt.Sprintf(format, args...)})
	}
	told := func(when, want string) {
		t.Helper()
		var got []string
		for line := range strings.Lines(b.String()) {
			_, line, _ = strings.Cut(line, "level=")
			level, rest, _ := strings.Cut(line, " ")
			_, rule, _ := strings.Cut(rest, "rule=")
			got = append(got, level+" "+strings.TrimSpace(rule))
		}
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
		b.Reset()
	}
	attempt := func(n int) {
		say("follow.start", false, "starting as a secondary")
		say("task.running", false, "start in progress")
		say("follow.start", true, "failed to start (%d times): no such library [%d]", n, 4711+n)
	}
	attempt(1)
	told("the first time", "INFO follow.start, INFO task.running, WARN follow.start")
	for n := range 100 {
		attempt(n + 2)
	}
	told("for five minutes", "INFO follow.start, INFO task.running")
	now = now.Add(tellAgain)
	attempt(200)
	told("later", "INFO follow.start, INFO task.running, WARN follow.start")
	say("follow.start", true, "failed to start: the disk is full")
	say("follow.idle", false, "no action")
	told("another failure, and the way out", "WARN follow.start, INFO follow.idle")
	attempt(1)
	told("anew", "INFO follow.start, INFO task.running, WARN follow.start")
}
