package watchdog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// Drivers.
const (
	DriverDefault = "default" // the kernel's interface
	DriverTesting = "testing" // a named pipe
)

// Config selects the device.
type Config struct {
	Device string           // its path, /dev/watchdog if empty
	Driver string           // DriverDefault if empty
	Now    func() time.Time // the node's clock, which ha.WatchdogOrder.Before refers to
}

// Watchdog is one device. It is made by New and is safe for concurrent use; a call waits for the
// one before.
type Watchdog struct {
	name       string
	now        func() time.Time
	deviceLock chan struct{} // a lock for dev, isOpen and requestedTimeout

	dev              device
	isOpen           bool
	requestedTimeout time.Duration // last sent to dev

	mu    sync.Mutex
	state ha.WatchdogState // as it was when the last call ended
}

var _ ha.Watchdog = (*Watchdog)(nil)

// New makes the watchdog of a node. The device is not touched before it is armed.
func New(cfg Config) (*Watchdog, error) {
	if cfg.Device == "" {
		cfg.Device = "/dev/watchdog"
	}
	if cfg.Now == nil {
		return nil, errors.New("make a watchdog: Now is nil")
	}
	switch cfg.Driver {
	case "", DriverDefault:
		return newWatchdog("watchdog "+cfg.Device, &kernelDevice{path: cfg.Device}, cfg.Now), nil
	case DriverTesting:
		return newWatchdog("watchdog "+cfg.Device+" (testing)", &pipeDevice{path: cfg.Device}, cfg.Now), nil
	}
	return nil, fmt.Errorf("make a watchdog: there is no driver %q, only %s and %s",
		cfg.Driver, DriverDefault, DriverTesting)
}

func newWatchdog(name string, dev device, now func() time.Time) *Watchdog {
	return &Watchdog{name: name, dev: dev, now: now, deviceLock: make(chan struct{}, 1)}
}

// Describe implements ha.Watchdog.
func (w *Watchdog) Describe() string { return w.name }

// Check implements ha.Watchdog: it checks whether the device is there and may be written to.
func (w *Watchdog) Check(ctx context.Context) error {
	_, err := w.withDevice(ctx, func() error { return w.dev.check() })
	return err
}

// IsRunning reports whether sysfs shows that the device runs, whoever has started it. It does not
// open the device. It is false for a driver outside the kernel's watchdog core, such as IPMI's.
func (w *Watchdog) IsRunning() bool { return w.dev.isRunning() }

// Arm implements ha.Watchdog.
func (w *Watchdog) Arm(ctx context.Context, o ha.WatchdogOrder) (ha.WatchdogState, error) {
	return w.withDevice(ctx, func() error { return w.arm(ctx, o) })
}

// Disarm implements ha.Watchdog. A device that cannot be stopped stays open, so that it can be kept
// alive.
func (w *Watchdog) Disarm(ctx context.Context) (ha.WatchdogState, error) {
	return w.withDevice(ctx, func() error {
		switch {
		case !w.isOpen:
			return nil
		case w.lastState().Endless:
			return errUnstoppable
		}
		return w.stop()
	})
}

// Close closes the device and leaves it as it is: one that still runs resets the machine.
func (w *Watchdog) Close() error {
	w.deviceLock <- struct{}{}
	defer func() { <-w.deviceLock }()
	if !w.isOpen {
		return nil
	}
	w.isOpen = false
	return w.dev.close(false)
}

// errTooLate means that the deadline of an order has passed.
var errTooLate = errors.New("it is too late: the watchdog would outlive the leader lease")

// arm carries out an order. If it opened the device and then fails, it stops the device again.
func (w *Watchdog) arm(ctx context.Context, o ha.WatchdogOrder) error {
	if w.isTooLate(o, o.Timeout) {
		return errTooLate
	}
	opened := !w.isOpen
	if opened {
		if err := w.dev.open(); err != nil {
			return err
		}
		w.isOpen, w.requestedTimeout = true, 0
		w.setState(ha.WatchdogState{Running: true, Endless: w.dev.isUnstoppable()})
	}
	err := w.restartCountdown(o)
	if err == nil && opened && ctx.Err() != nil {
		err = fmt.Errorf("the watchdog request was abandoned: %w", context.Cause(ctx))
	}
	if err == nil {
		return nil
	}
	isOutOfRange := o.Most != 0 && !isTimeoutAllowed(o, w.lastState().Timeout)
	if (opened || isOutOfRange) && !w.lastState().Endless {
		return errors.Join(err, w.stop())
	}
	return err
}

// restartCountdown sets the timeout of the open device, and keeps it alive.
func (w *Watchdog) restartCountdown(o ha.WatchdogOrder) error {
	state := w.lastState()
	if w.requestedTimeout != o.Timeout {
		if err := w.dev.setTimeout(o.Timeout); err != nil && !errors.Is(err, errFixedTimeout) {
			return fmt.Errorf("set the watchdog's timeout to %s: %w", o.Timeout, err)
		}
		actual, err := w.dev.timeout()
		if err != nil {
			return fmt.Errorf("read the watchdog's timeout: %w", err)
		}
		w.requestedTimeout, state.Timeout = o.Timeout, actual
		w.setState(state)
	}
	switch {
	case o.Most != 0 && !isTimeoutAllowed(o, state.Timeout):
		return fmt.Errorf("the watchdog timeout is %s, not between %s and %s", state.Timeout, o.Least, o.Most)
	case w.isTooLate(o, state.Timeout):
		return errTooLate
	}
	if err := w.dev.keepAlive(); err != nil {
		return fmt.Errorf("keep the watchdog alive: %w", err)
	}
	return nil
}

func isTimeoutAllowed(o ha.WatchdogOrder, t time.Duration) bool { return t >= o.Least && t <= o.Most }

// isTooLate reports whether a device with this timeout, kept alive now, would expire too late.
func (w *Watchdog) isTooLate(o ha.WatchdogOrder, timeout time.Duration) bool {
	return !o.Before.IsZero() && w.now().After(o.Before.Add(o.Timeout-timeout))
}

// stop closes the device so that it stops.
func (w *Watchdog) stop() error {
	err := w.dev.close(true)
	if errors.Is(err, errUnstoppable) { // sysfs did not show it
		state := w.lastState()
		state.Endless = true
		w.setState(state)
		return err
	}
	if err != nil {
		return fmt.Errorf("stop the watchdog: %w", err)
	}
	w.isOpen, w.requestedTimeout = false, 0
	w.setState(ha.WatchdogState{})
	return nil
}

// withDevice runs do under deviceLock, and waits for it until ctx ends. If a driver hangs in the
// kernel, do continues in the background and keeps the lock until it is done.
func (w *Watchdog) withDevice(ctx context.Context, do func() error) (ha.WatchdogState, error) {
	select {
	case w.deviceLock <- struct{}{}:
	case <-ctx.Done():
		return w.lastState(), fmt.Errorf("the watchdog is still busy with the last request: %w", context.Cause(ctx))
	}
	done := make(chan error, 1)
	go func() { // ends when the driver returns
		err := do()
		<-w.deviceLock
		done <- err
	}()
	select {
	case err := <-done:
		return w.lastState(), err
	case <-ctx.Done():
		return w.lastState(), fmt.Errorf("the watchdog does not answer: %w", context.Cause(ctx))
	}
}

func (w *Watchdog) lastState() ha.WatchdogState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

func (w *Watchdog) setState(s ha.WatchdogState) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state = s
}
