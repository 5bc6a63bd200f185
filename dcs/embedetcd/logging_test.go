package embedetcd

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func logTo(b *bytes.Buffer) *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

// Routine warnings from etcd are logged only if they persist, and nothing is logged about its own
// shutdown.
func TestOnlyPersistentRoutineWarningsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		over := false
		log := newLogger(logTo(&b), func(string) {}, func() bool { return over }).With(zap.Int("peer", 1))
		wantLines := func(what string, times int) {
			t.Helper()
			if got := strings.Count(b.String(), "\n"); got != times {
				t.Errorf("%s: %d lines, want %d:\n%s", what, got, times, b.String())
			}
			b.Reset()
		}
		for range 5 { // a member is restarted
			log.Warn("prober detected unhealthy status")
			time.Sleep(5 * time.Second)
		}
		wantLines("25 s", 0)
		time.Sleep(20 * time.Second)
		log.Warn("prober detected unhealthy status")
		wantLines("the next member is restarted", 0)
		time.Sleep(time.Hour)
		for range 60 { // a member is away for five minutes
			log.Warn("prober detected unhealthy status")
			time.Sleep(5 * time.Second)
		}
		wantLines("5 min", 1)
		log.Error("failed to update storage version") // a new member; etcd tries again after 4 s
		wantLines("an error that passes", 0)
		for range 10 {
			time.Sleep(4 * time.Second)
			log.Error("failed to update storage version")
		}
		wantLines("an error that lasts", 1)
		log.Warn("skipped attributes update of removed member")
		log.Warn("ignored streaming request; ID mismatch")
		log.Warn("skipped removing already removed peer")
		wantLines("a start after a member was replaced", 0)
		log.Error("Validation on configuration change failed")
		wantLines("two members that join at once", 0)
		log.Error("the disk is broken")
		log.Warn("a file is damaged")
		wantLines("what is no routine", 2)
		for range 90 {
			log.Warn("rejected connection on client endpoint")
			time.Sleep(time.Second)
		}
		wantLines("a client that is rejected for 90 s", 2)
		over = true
		log.Error("the listener is closed")
		wantLines("an error at the end", 0)
	})
}

// The reason for waiting is logged once, and as a warning if it persists.
func TestWaitLogger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		logWait := newWaitLogger(Config{Logger: logTo(&b)}, "waiting")
		for range 300 {
			logWait(errors.New("b does not answer"))
			time.Sleep(time.Second)
		}
		logWait(errors.New("c does not answer"))
		var levels []string
		for line := range strings.Lines(b.String()) {
			levels = append(levels, strings.Fields(line)[1])
		}
		if got, want := strings.Join(levels, " "), "level=INFO level=WARN level=INFO"; got != want {
			t.Errorf("%s, want %s:\n%s", got, want, b.String())
		}
	})
}
