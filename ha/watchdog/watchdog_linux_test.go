package watchdog

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
)

// order is what a leader with a ttl of 30 s requests just after a renewal.
func order(timeout time.Duration) ha.WatchdogOrder {
	return ha.WatchdogOrder{
		Timeout: timeout,
		Least:   10 * time.Second,
		Most:    28 * time.Second,
		Before:  time.Now().Add(time.Hour),
		At:      time.Now(),
	}
}

// newFifo creates a named pipe. written returns everything that was written to it so far.
func newFifo(t *testing.T) (path string, written func() string, end func()) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "watchdog")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	written = func() string {
		buf := make([]byte, 4096)
		for {
			n, err := unix.Read(fd, buf)
			if n <= 0 || err != nil {
				return all.String()
			}
			all.Write(buf[:n])
		}
	}
	open := true
	end = func() {
		if open {
			open = false
			unix.Close(fd)
		}
	}
	t.Cleanup(end)
	return path, written, end
}

func newPipeWatchdog(t *testing.T, path string) *Watchdog {
	t.Helper()
	w, err := New(Config{Device: path, Driver: DriverTesting, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
}

// The testing driver writes Patroni's messages: a newline after the timeout, none after the others.
//
//evidence:c3
func TestPipe(t *testing.T) {
	path, written, _ := newFifo(t)
	w := newPipeWatchdog(t, path)
	if err := w.Check(t.Context()); err != nil {
		t.Error(err)
	}
	if got := written(); got != "" {
		t.Errorf("Check wrote %q", got)
	}
	for _, timeout := range []time.Duration{25 * time.Second, 25 * time.Second, 15 * time.Second, 15 * time.Second} {
		state, err := w.Arm(t.Context(), order(timeout))
		if want := (ha.WatchdogState{Running: true, Timeout: timeout}); err != nil || state != want {
			t.Errorf("%+v, %v; want %+v", state, err, want)
		}
	}
	if state, err := w.Disarm(t.Context()); err != nil || state.Running {
		t.Errorf("%+v, %v", state, err)
	}
	if state, err := w.Disarm(t.Context()); err != nil || state.Running {
		t.Errorf("a second time: %+v, %v", state, err)
	}
	if diff := cmp.Diff("Ctimeout=25\n11Ctimeout=15\n11V", written()); diff != "" {
		t.Error(diff)
	}
	if _, err := w.Arm(t.Context(), order(25*time.Second)); err != nil {
		t.Error(err)
	}
	if err := w.Close(); err != nil { // as a death of the agent does
		t.Error(err)
	}
	if diff := cmp.Diff("Ctimeout=25\n11Ctimeout=15\n11VCtimeout=25\n1", written()); diff != "" {
		t.Error(diff)
	}
}

// A pipe that nobody reads is an error at once, never a wait.
func TestPipeWithoutReader(t *testing.T) {
	path, _, end := newFifo(t)
	w := newPipeWatchdog(t, path)
	if _, err := w.Arm(t.Context(), order(25*time.Second)); err != nil {
		t.Fatal(err)
	}
	end()
	if state, err := w.Arm(t.Context(), order(25*time.Second)); !errors.Is(err, unix.EPIPE) || !state.Running {
		t.Errorf("%+v, %v; want EPIPE, and a device that runs on", state, err)
	}
	if state, err := w.Disarm(t.Context()); !errors.Is(err, unix.EPIPE) || !state.Running {
		t.Errorf("%+v, %v; want EPIPE, and a device that runs on", state, err)
	}
	state, err := newPipeWatchdog(t, path).Arm(t.Context(), order(25*time.Second))
	if !errors.Is(err, unix.ENXIO) || state.Running {
		t.Errorf("%+v, %v; want ENXIO", state, err)
	}
}

// A file that is not a watchdog is never accepted as one.
func TestKernelRefusals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(t.TempDir(), "none"): "no such file or directory",
		file:                               "is not a device",
	} {
		w, err := New(Config{Device: path, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Check(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("check %s: %v", path, err)
		}
		state, err := w.Arm(t.Context(), order(25*time.Second))
		if err == nil || !strings.Contains(err.Error(), want) || state.Running {
			t.Errorf("arm %s: %+v, %v", path, state, err)
		}
	}
	null, err := New(Config{Device: os.DevNull, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	if state, err := null.Arm(t.Context(), order(25*time.Second)); !errors.Is(err, unix.ENOTTY) || state.Running {
		t.Errorf("arm %s: %+v, %v; want ENOTTY", os.DevNull, state, err)
	}
	if _, err := New(Config{Driver: "softdog", Now: time.Now}); err == nil {
		t.Error("an unknown driver is taken")
	}
	if _, err := New(Config{}); err == nil {
		t.Error("a watchdog without a clock is made")
	}
}

// scriptedDevice stands in for a kernel device, which test machines lack. It tests the order of
// calls and the handling of errors, but not the ioctls.
type scriptedDevice struct {
	calls          []string
	fixed          time.Duration // its timeout, whatever is requested
	noStop         bool
	fail           string // the call that fails
	currentTimeout time.Duration
	block          chan struct{} // keepAlive waits for it
	onBlock        func()        // called when it begins to wait
}

func (s *scriptedDevice) call(name string) error {
	s.calls = append(s.calls, name)
	if name == s.fail {
		return unix.EIO
	}
	return nil
}
func (s *scriptedDevice) isRunning() bool     { return false }
func (s *scriptedDevice) check() error        { return s.call("check") }
func (s *scriptedDevice) open() error         { return s.call("open") }
func (s *scriptedDevice) isUnstoppable() bool { return s.noStop }
func (s *scriptedDevice) setTimeout(t time.Duration) error {
	err := s.call("set " + t.String())
	if s.fixed != 0 {
		return errFixedTimeout
	}
	s.currentTimeout = t
	return err
}
func (s *scriptedDevice) timeout() (time.Duration, error) {
	if s.fixed != 0 {
		return s.fixed, s.call("get")
	}
	return s.currentTimeout, s.call("get")
}
func (s *scriptedDevice) keepAlive() error {
	if s.block != nil {
		s.onBlock()
		<-s.block
	}
	return s.call("keep alive")
}
func (s *scriptedDevice) close(stop bool) error {
	if stop {
		return s.call("stop")
	}
	return s.call("close")
}

//evidence:c3
func TestArm(t *testing.T) {
	ok := func(timeout time.Duration) ha.WatchdogState { return ha.WatchdogState{Running: true, Timeout: timeout} }
	endless := func(timeout time.Duration) ha.WatchdogState {
		return ha.WatchdogState{Running: true, Timeout: timeout, Endless: true}
	}
	unbounded := order(25 * time.Second)
	unbounded.Most, unbounded.Before = 0, time.Time{}
	once := []ha.WatchdogOrder{order(25 * time.Second)}
	for name, tc := range map[string]struct {
		dev    scriptedDevice
		orders []ha.WatchdogOrder
		state  ha.WatchdogState
		err    string
		calls  string
	}{
		"armed once, kept alive": {
			orders: []ha.WatchdogOrder{order(25 * time.Second), order(25 * time.Second)},
			state:  ok(25 * time.Second),
			calls:  "open, set 25s, get, keep alive, keep alive",
		},
		"a new timeout": {
			orders: []ha.WatchdogOrder{order(25 * time.Second), order(15 * time.Second)},
			state:  ok(15 * time.Second),
			calls:  "open, set 25s, get, keep alive, set 15s, get, keep alive",
		},
		"a fixed timeout that fits": {
			dev:    scriptedDevice{fixed: 20 * time.Second},
			orders: once,
			state:  ok(20 * time.Second),
			calls:  "open, set 25s, get, keep alive",
		},
		"one that is too long": {
			dev:    scriptedDevice{fixed: time.Minute},
			orders: once,
			err:    "the watchdog timeout is 1m0s, not between 10s and 28s",
			calls:  "open, set 25s, get, stop",
		},
		"one that is too short": {
			dev:    scriptedDevice{fixed: 5 * time.Second},
			orders: once,
			err:    "the watchdog timeout is 5s, not between 10s and 28s",
			calls:  "open, set 25s, get, stop",
		},
		"too long, and unstoppable": {
			dev:    scriptedDevice{fixed: time.Minute, noStop: true},
			orders: once,
			state:  endless(time.Minute),
			err:    "the watchdog timeout is 1m0s, not between 10s and 28s",
			calls:  "open, set 25s, get",
		},
		"kept alive anyway by an order without bounds": {
			dev:    scriptedDevice{fixed: time.Minute, noStop: true},
			orders: []ha.WatchdogOrder{order(25 * time.Second), unbounded},
			state:  endless(time.Minute),
			calls:  "open, set 25s, get, keep alive",
		},
		"set fails": {
			dev:    scriptedDevice{fail: "set 25s"},
			orders: once,
			err:    "set the watchdog's timeout to 25s: input/output error",
			calls:  "open, set 25s, stop",
		},
		"keep alive fails": {
			dev:    scriptedDevice{fail: "keep alive"},
			orders: once,
			err:    "keep the watchdog alive: input/output error",
			calls:  "open, set 25s, get, keep alive, stop",
		},
		"stop fails": {
			dev:    scriptedDevice{fail: "stop", fixed: time.Minute},
			orders: once,
			state:  ok(time.Minute),
			err:    "the watchdog timeout is 1m0s, not between 10s and 28s\nstop the watchdog: input/output error",
			calls:  "open, set 25s, get, stop",
		},
		"too late": {
			orders: []ha.WatchdogOrder{{
				Timeout: 25 * time.Second,
				Least:   time.Second,
				Most:    28 * time.Second,
				Before:  time.Now().Add(-time.Second),
			}},
			err: errTooLate.Error(),
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatchdog("scripted", &tc.dev, time.Now)
			var state ha.WatchdogState
			var err error
			for _, o := range tc.orders {
				state, err = w.Arm(t.Context(), o)
			}
			text := ""
			if err != nil {
				text = err.Error()
			}
			calls := strings.Join(tc.dev.calls, ", ")
			if diff := cmp.Diff([]any{tc.state, tc.err, tc.calls}, []any{state, text, calls}); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A device with a longer timeout than requested is kept alive only if it still expires in time.
func TestLatenessUsesTheActualTimeout(t *testing.T) {
	dev := &scriptedDevice{fixed: 27 * time.Second}
	now := time.Now()
	w := newWatchdog("scripted", dev, func() time.Time { return now })
	o := order(25 * time.Second)
	o.Before = now.Add(time.Second) // in time for 25 s, not for 27 s
	if state, err := w.Arm(t.Context(), o); !errors.Is(err, errTooLate) || state.Running {
		t.Errorf("%+v, %v; want %v", state, err, errTooLate)
	}
}

// An unstoppable device is never closed, so that it can be kept alive.
func TestUnstoppableDeviceStaysOpen(t *testing.T) {
	dev := &scriptedDevice{noStop: true}
	w := newWatchdog("scripted", dev, time.Now)
	if _, err := w.Arm(t.Context(), order(25*time.Second)); err != nil {
		t.Fatal(err)
	}
	if state, err := w.Disarm(t.Context()); err == nil || !state.Running || !state.Endless {
		t.Errorf("%+v, %v", state, err)
	}
	if got, want := strings.Join(dev.calls, ", "), "open, set 25s, get, keep alive"; got != want {
		t.Errorf("%s; want %s", got, want)
	}
}

// A driver that hangs in the kernel does not hang the agent. A device that is opened after the
// caller has given up is stopped again.
//
//evidence:c3
func TestHungDriver(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	dev := &scriptedDevice{block: make(chan struct{}), onBlock: cancel}
	w := newWatchdog("scripted", dev, time.Now)
	if _, err := w.Arm(ctx, order(25*time.Second)); !errors.Is(err, context.Canceled) {
		t.Errorf("%v; want that it does not answer", err)
	}
	if _, err := w.Disarm(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("%v; want that it is busy", err)
	}
	close(dev.block)
	if state, err := w.Disarm(t.Context()); err != nil || state.Running {
		t.Errorf("%+v, %v", state, err)
	}
	if got, want := strings.Join(dev.calls, ", "), "open, set 25s, get, keep alive, stop"; got != want {
		t.Errorf("%s; want %s", got, want)
	}
}

var _ io.Closer = (*Watchdog)(nil)
