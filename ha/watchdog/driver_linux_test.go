package watchdog

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
)

// fakeDriver models a kernel driver, without a machine to reset. It behaves as Linux's
// drivers/watchdog/watchdog_dev.c does, and keeps its state between two opens.
type fakeDriver struct {
	fixed        bool // it has a timeout of its own
	noMagicClose bool // no magic close: it stops when it is closed
	standalone   bool // outside the watchdog core, as drivers/char/ipmi/ipmi_watchdog.c
	writesOnly   bool // it does not know WDIOC_SETOPTIONS
	hasNowayout  bool // loaded with nowayout
	hidden       bool // sysfs does not show nowayout

	seconds           int
	running, disabled bool
	gotMagic          bool // the last write had a V, and no close has used it up
	closed            bool
	pingError         error
}

func (m *fakeDriver) open() {
	m.closed, m.disabled = false, false
	m.running = m.running || !m.standalone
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
	m.gotMagic = strings.Contains(text, magicClose)
	m.running = m.running || !m.disabled
	return m.pingError
}
func (m *fakeDriver) close() {
	m.closed = true
	if !m.running && !m.standalone {
		return // the core does not look at the V then, and so keeps it
	}
	if !m.hasNowayout && (m.gotMagic || m.noMagicClose) {
		m.running = false
	}
	m.gotMagic = false
}

// After a clean stop no device resets the machine, whatever capabilities its driver reports. After
// the death of the agent it does, even if it was stopped cleanly earlier.
//
//evidence:c3
func TestDrivers(t *testing.T) {
	endless := ha.WatchdogState{Running: true, Timeout: 25 * time.Second, Endless: true}
	for name, tc := range map[string]struct {
		dev       fakeDriver
		counts    time.Duration    // once armed
		stopped   ha.WatchdogState // after an orderly stop
		abandoned bool             // it resets the machine if the agent dies
	}{
		"softdog":                      {dev: fakeDriver{}, counts: 25 * time.Second, abandoned: true},
		"IPMI, begins when kept alive": {dev: fakeDriver{standalone: true}, counts: 25 * time.Second, abandoned: true},
		"IPMI with nowayout": {
			dev:    fakeDriver{standalone: true, hasNowayout: true, hidden: true},
			counts: 25 * time.Second, abandoned: true,
		},
		"without magic close": {dev: fakeDriver{noMagicClose: true}, counts: 25 * time.Second},
		"with a fixed timeout": {
			dev:    fakeDriver{fixed: true, seconds: 20},
			counts: 20 * time.Second, abandoned: true,
		},
		"that supports only writes": {
			dev:    fakeDriver{writesOnly: true},
			counts: 25 * time.Second, abandoned: true,
		},
		"with nowayout": {
			dev:    fakeDriver{hasNowayout: true},
			counts: 25 * time.Second, stopped: endless, abandoned: true,
		},
		"with hidden nowayout": {
			dev:    fakeDriver{hasNowayout: true, hidden: true},
			counts: 25 * time.Second, stopped: endless, abandoned: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			arm := func(m *fakeDriver) *Watchdog {
				w := newWatchdog("model", &fakeDevice{model: m}, time.Now)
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
			if err := arm(&stopped).Close(); err != nil || stopped.running != tc.abandoned {
				t.Errorf("after a clean stop, and the death of the next agent: %+v, %v", stopped, err)
			}
		})
	}
}

// A disabled device ignores keepalives until it is opened again, so it must not stay open.
func TestDisabledDeviceIsClosedDespiteAFailedWrite(t *testing.T) {
	m := &fakeDriver{}
	w := newWatchdog("model", &fakeDevice{model: m}, time.Now)
	if _, err := w.Arm(t.Context(), order(25*time.Second)); err != nil {
		t.Fatal(err)
	}
	m.pingError = unix.EIO
	if state, err := w.Disarm(t.Context()); err != nil || state.Running {
		t.Errorf("stopped: %+v, %v", state, err)
	}
	m.pingError = nil
	if _, err := w.Arm(t.Context(), order(25*time.Second)); err != nil || !m.running {
		t.Errorf("armed again: %+v, %v", m, err)
	}
}

func TestIsActive(t *testing.T) {
	const first, second = "class/watchdog/watchdog0/state", "dev/char/248:1/state"
	legacy := unix.Stat_t{Mode: unix.S_IFCHR, Rdev: unix.Mkdev(10, 130)}
	for name, tc := range map[string]struct {
		device     unix.Stat_t
		file, text string
		want       bool
	}{
		"running":          {legacy, first, "active\n", true},
		"stopped":          {legacy, first, "inactive\n", false},
		"outside the core": {legacy, second, "active\n", false},
		"second device":    {unix.Stat_t{Mode: unix.S_IFCHR, Rdev: unix.Mkdev(248, 1)}, second, "active\n", true},
		"block device":     {unix.Stat_t{Mode: unix.S_IFBLK, Rdev: unix.Mkdev(248, 1)}, second, "active\n", false},
	} {
		root := t.TempDir()
		if err := os.CopyFS(root, fstest.MapFS{tc.file: {Data: []byte(tc.text)}}); err != nil {
			t.Fatal(err)
		}
		if got := isActive(root, &tc.device); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// fakeDevice is a kernel device that opens a fakeDriver.
type fakeDevice struct {
	kernelDevice
	model *fakeDriver
}

func (d *fakeDevice) open() error {
	d.model.open()
	d.dev = d.model
	return nil
}
