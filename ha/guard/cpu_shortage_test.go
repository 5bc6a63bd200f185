package guard

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
)

func TestGuardThatAwaitsTheCPUGetsHalfOfTheTime(t *testing.T) {
	for awaitsCPU, want := range map[bool]time.Duration{false: time.Second, true: 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 16*time.Second)
			defer cancel()
			began := time.Now()
			if !staysSilent(ctx, time.Second, func() bool { return awaitsCPU }) || time.Since(began) != want {
				t.Errorf("awaits the CPU: %t; waited %v, want %v", awaitsCPU, time.Since(began), want)
			}
		})
	}
}

func TestFiringAfterALateConfirmationIsLogged(t *testing.T) {
	var log strings.Builder
	g := &Guard{log: slog.New(slog.NewTextHandler(&log, nil)), current: &process{}}
	for range 2 {
		g.handleNotification(g.current, guardproc.Reply{State: guardproc.StateFired})
	}
	if strings.Count(log.String(), "the guard has fired") != 1 {
		t.Errorf("want one line, got:\n%s", &log)
	}
}
