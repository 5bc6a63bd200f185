package watchdog

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
)

// fakeDriver models a kernel driver, without a machine to reset.
type fakeDriver struct {
	fixed        bool // it has a timeout of its own
	noMagicClose bool // no magic close: it stops when it is closed
	standalone   bool // outside the watchdog core: it obeys WDIOS_DISABLECARD even with nowayout
	writesOnly   bool // it knows neither WDIOC_KEEPALIVE nor WDIOC_SETOPTIONS
	hasNowayout  bool // loaded with nowayout
	hidden       bool // sysfs does not show nowayout

	seconds           int
	running, disabled bool
	gotMagic          bool // V was the last thing written
	closed            bool
}

func (m *fakeDriver) nowayout() bool { return m.hasNowayout && !m.hidden }
func (m *fakeDriver) setTimeout(seconds int) error {
	if m.fixed {
		return unix.EOPNOTSUPP
	}
	m.seconds = seconds
	return nil
}
func (m *fakeDriver) timeout() (uint32, error) { return uint32(m.seconds), nil }
func (m *fakeDriver) keepAlive() error {
	if m.writesOnly {
		return unix.ENOTTY
	}
	m.running = m.running || !m.disabled
	return nil
}
func (m *fakeDriver) disable() error {
	switch {
	case m.writesOnly:
		return unix.ENOTTY
	case m.hasNowayout && !m.standalone:
		return unix.EBUSY
	}
	m.running, m.disabled = false, true
	return nil
}
func (m *fakeDriver) write(text string) error {
	m.gotMagic = text == magicClose && !m.hasNowayout
	m.running = m.running || !m.disabled
	return nil
}
func (m *fakeDriver) close() {
	m.closed = true
	if !m.hasNowayout && (m.gotMagic || m.noMagicClose) {
		m.running = false
	}
}

// After a clean stop no device resets the machine, whatever capabilities its driver reports.
func TestDrivers(t *testing.T) {
	endless := ha.WatchdogState{Running: true, Timeout: 25 * time.Second, Endless: true}
	for name, tc := range map[string]struct {
		dev       fakeDriver
		counts    time.Duration    // once armed
		stopped   ha.WatchdogState // after an orderly stop
		abandoned bool             // it resets the machine if the agent dies
	}{
		"softdog":                      {dev: fakeDriver{running: true}, counts: 25 * time.Second, abandoned: true},
		"IPMI, begins when kept alive": {dev: fakeDriver{standalone: true}, counts: 25 * time.Second, abandoned: true},
		"IPMI with nowayout": {
			dev:    fakeDriver{standalone: true, hasNowayout: true, hidden: true},
			counts: 25 * time.Second, abandoned: true,
		},
		"without magic close": {dev: fakeDriver{running: true, noMagicClose: true}, counts: 25 * time.Second},
		"with a fixed timeout": {
			dev:    fakeDriver{running: true, fixed: true, seconds: 20},
			counts: 20 * time.Second, abandoned: true,
		},
		"that supports only writes": {
			dev:    fakeDriver{running: true, writesOnly: true},
			counts: 25 * time.Second, abandoned: true,
		},
		"with nowayout": {
			dev:    fakeDriver{running: true, hasNowayout: true},
			counts: 25 * time.Second, stopped: endless, abandoned: true,
		},
		"with hidden nowayout": {
			dev:    fakeDriver{running: true, hasNowayout: true, hidden: true},
			counts: 25 * time.Second, stopped: endless, abandoned: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			arm := func(m *fakeDriver) *Watchdog {
				w := newWatchdog("model", &openedDevice{kernelDevice{dev: m}}, time.Now)
				state, err := w.Arm(t.Context(), order(25*time.Second))
				if err != nil || !m.running || state.Timeout != tc.counts {
					t.Fatalf("armed: %+v, %v; want %v", state, err, tc.counts)
				}
				return w
			}
			stopped, abandoned := tc.dev, tc.dev
			w := arm(&stopped)
			if state, err := w.Disarm(t.Context()); state != tc.stopped || (err == nil) == state.Running {
				t.Errorf("stopped: %+v, %v; want %+v", state, err, tc.stopped)
			}
			if stopped.running != tc.stopped.Running || stopped.closed == stopped.running {
				t.Errorf("after a clean stop: %+v", stopped) // a running device must stay open
			}
			if err := arm(&abandoned).Close(); err != nil || abandoned.running != tc.abandoned {
				t.Errorf("after the death of the agent: %+v, %v", abandoned, err)
			}
		})
	}
}

// openedDevice is a kernel device whose driver was opened by the test.
type openedDevice struct{ kernelDevice }

func (*openedDevice) open() error { return nil }
