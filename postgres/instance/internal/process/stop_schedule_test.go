package process

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

func TestStopSchedule(t *testing.T) {
	now := time.Unix(1000, 0)
	l := newStopSchedule(postgres.StopFast, now, 9*time.Second)
	if l.first != unix.SIGINT || l.quit.Sub(now) != 6*time.Second || l.kill.Sub(now) != 9*time.Second {
		t.Errorf("%+v", l)
	}
	if l := newStopSchedule(postgres.StopFast, now, Unlimited); !l.quit.IsZero() || !l.kill.IsZero() {
		t.Errorf("%+v", l)
	}
	if l := newStopSchedule(postgres.StopFast, now, -time.Second); l.kill != now {
		t.Errorf("%+v", l)
	}
	l = newStopSchedule(postgres.StopImmediate, now, time.Minute)
	if l.first != unix.SIGQUIT || l.kill.Sub(now) != immediateStopTimeout {
		t.Errorf("%+v", l)
	}
}
