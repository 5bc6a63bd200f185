package ha

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// A repeated failure is logged once as a warning, and again after a while. The recovery and the
// next failure are logged at once.
func TestDecisionLogSuppressesRepeats(t *testing.T) {
	var b bytes.Buffer
	log := decisionLog{log: slog.New(slog.NewTextHandler(&b, nil))}
	now := time.Unix(1000, 0)
	logDecision := func(rule RuleID, trouble bool, format string, args ...any) {
		now = now.Add(time.Second)
		log.write(HistoryItem{At: now, Rule: rule, Trouble: trouble, Sentence: fmt.Sprintf(format, args...)})
	}
	assertLogged := func(when, want string) {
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
		logDecision("follow.start", false, "starting as a secondary")
		logDecision("task.running", false, "start in progress")
		logDecision("follow.start", true, "failed to start (%d times): no such library [%d]", n, 4711+n)
	}
	attempt(1)
	assertLogged("the first time", "INFO follow.start, INFO task.running, WARN follow.start")
	for n := range 100 {
		attempt(n + 2)
	}
	assertLogged("for five minutes", "INFO follow.start, INFO task.running, WARN follow.start")
	now = now.Add(repeatLogInterval)
	attempt(200)
	assertLogged("later", "INFO follow.start, INFO task.running, WARN follow.start")
	logDecision("follow.start", true, "failed to start: the disk is full")
	logDecision("follow.idle", false, "no action")
	assertLogged("another failure, and the way out", "WARN follow.start, INFO follow.idle")
	attempt(1)
	assertLogged("anew", "INFO follow.start, INFO task.running, WARN follow.start")
}
