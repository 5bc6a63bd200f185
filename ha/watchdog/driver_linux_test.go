package watchdog

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
)

// model is a driver as the kernel has them, without a machine to reset.
type model struct {
	fixed     bool // it has a timeout of its own
	plain     bool // no magic close: it stops when it is closed
	alone     bool // a driver that does not use the kernel's common part: it obeys WDIOS_DISABLECARD even with nowayout
	old       bool // it knows neither WDIOC_KEEPALIVE nor WDIOC_SETOPTIONS
	locked    bool // loaded with nowayout
	invisible bool // and sysfs does not say so

	seconds        int
	runs, may, off bool // may: V was the last thing written
	closed         bool
}

func (m *model) nowayout() bool { return m.locked && !m.invisible }
func (m *model) setTimeout(seconds int) error {
	if m.fixed {
		return unix.EOPNOTSUPP
	}
	m.seconds = seconds
	return nil
}
func (m *model) timeout() (uint32, error) { return uint32(m.seconds), nil }
func (m *model) keepAlive() error {
	if m.old {
		return unix.ENOTTY
	}
	m.runs = m.runs || !m.off
	return nil
}
func (m *model) disable() error {
	switch {
	case m.old:
		return unix.ENOTTY
	case m.locked && !m.alone:
		return unix.EBUSY
	}
	m.runs, m.off = false, true
	return nil
}
func (m *model) write(text string) error {
	m.may = text == magic && !m.locked
	m.runs = m.runs || !m.off
	return nil
}
func (m *model) close() {
	m.closed = true
	if !m.locked && (m.may || m.plain) {
		m.runs = false
	}
}

// An orderly stop leaves no device that resets the machine, whatever its driver says that it can
// do.
func TestDrivers(t *testing.T) {
	endless := ha.WatchdogState{Running: true, Timeout: 25 * time.Second, Endless: true}
	for name, tc := range map[string]struct {
		dev       model
		counts    time.Duration    // once armed
		stopped   ha.WatchdogState // after an orderly stop
		abandoned bool             // it resets the machine if the agent dies
	}{
		"softdog":                           {dev: model{runs: true}, counts: 25 * time.Second, abandoned: true},
		"IPMI, begins when kept alive":      {dev: model{alone: true}, counts: 25 * time.Second, abandoned: true},
		"IPMI with nowayout":                {dev: model{alone: true, locked: true, invisible: true}, counts: 25 * time.Second, abandoned: true},
		"without magic close":               {dev: model{runs: true, plain: true}, counts: 25 * time.Second},
		"with a timeout of its own":         {dev: model{runs: true, fixed: true, seconds: 20}, counts: 20 * time.Second, abandoned: true},
		"that knows writes only":            {dev: model{runs: true, old: true}, counts: 25 * time.Second, abandoned: true},
		"with nowayout":                     {dev: model{runs: true, locked: true}, counts: 25 * time.Second, stopped: endless, abandoned: true},
		"with nowayout that nobody can see": {dev: model{runs: true, locked: true, invisible: true}, counts: 25 * time.Second, stopped: endless, abandoned: true},
	} {
		t.Run(name, func(t *testing.T) {
			arm := func(m *model) *Watchdog {
				w := newWatchdog("model", &opened{kernel{dev: m}}, time.Now)
				state, err := w.Arm(t.Context(), order(25*time.Second))
				if err != nil || !m.runs || state.Timeout != tc.counts {
					t.Fatalf("armed: %+v, %v; want %v", state, err, tc.counts)
				}
				return w
			}
			stopped, abandoned := tc.dev, tc.dev
			w := arm(&stopped)
			if state, err := w.Disarm(t.Context()); state != tc.stopped || (err == nil) == state.Running {
				t.Errorf("stopped: %+v, %v; want %+v", state, err, tc.stopped)
			}
			if stopped.runs != tc.stopped.Running || stopped.closed == stopped.runs {
				t.Errorf("after an orderly stop: %+v", stopped) // one that runs on is kept open, to be kept alive
			}
			if err := arm(&abandoned).Close(); err != nil || abandoned.runs != tc.abandoned {
				t.Errorf("after the death of the agent: %+v, %v", abandoned, err)
			}
		})
	}
}

// opened is a kernel device whose driver was opened by the test.
type opened struct{ kernel }

func (*opened) open() error { return nil }
