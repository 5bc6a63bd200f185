package watchdog

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// device is one way to control a watchdog. Its methods are called one at a time, open first. (Tests
// use a scripted one, because test machines have no watchdog.)
type device interface {
	check() error
	isRunning() bool                  // false if unknown; may be called at any time
	open() error                      // starts the device
	isUnstoppable() bool              // it cannot be stopped; valid only while it is open
	setTimeout(t time.Duration) error // returns errFixedTimeout if it keeps its own timeout
	timeout() (time.Duration, error)  // the timeout in effect
	keepAlive() error
	// close without stop leaves the device running. With stop, the device stays open if stopping
	// fails, and errUnstoppable means that it can never be stopped.
	close(stop bool) error
}

// errFixedTimeout means that a device does not accept the timeout.
var errFixedTimeout = errors.New("the timeout cannot be set")

// errUnstoppable means that a device cannot be stopped.
var errUnstoppable = errors.New("the watchdog cannot be stopped")

// kernelDevice uses the kernel's watchdog interface (Documentation/watchdog/watchdog-api.rst of the
// Linux sources). It ignores the capabilities that a driver reports: the IPMI driver reports none,
// but has them all.
type kernelDevice struct {
	path string
	dev  driver
}

// driver is an open device file. (Tests use models of drivers.)
type driver interface {
	// nowayout reports whether the driver was loaded so that it cannot be stopped. It is false if
	// that is unknown.
	nowayout() bool
	setTimeout(seconds int) error
	timeout() (seconds uint32, err error)
	disable() error
	write(text string) error
	close()
}

func (k *kernelDevice) check() error {
	info, err := os.Stat(k.path)
	switch {
	case err != nil:
		return err
	case info.Mode()&os.ModeCharDevice == 0:
		return fmt.Errorf("%s is not a device", k.path)
	}
	return checkWritable(k.path)
}

func (k *kernelDevice) isRunning() bool {
	var st unix.Stat_t
	return unix.Stat(k.path, &st) == nil && isActive(sysfsRoot, &st)
}

// checkWritable returns an error unless this process may write to path.
func checkWritable(path string) error {
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS); err != nil {
		return fmt.Errorf("%s must be writable for the agent's user: %w", path, err)
	}
	return nil
}

func (k *kernelDevice) open() error {
	if err := k.check(); err != nil {
		return err
	}
	dev, err := openDriver(k.path)
	if err != nil {
		return err
	}
	k.dev = dev
	return nil
}

// magicClose stops a device if it is written just before the device is closed.
const magicClose = "V"

func (k *kernelDevice) isUnstoppable() bool { return k.dev.nowayout() }

func (k *kernelDevice) setTimeout(t time.Duration) error {
	err := k.dev.setTimeout(int(t / time.Second))
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOTTY) {
		return errFixedTimeout // out of the device's range, or not supported at all
	}
	return err
}

func (k *kernelDevice) timeout() (time.Duration, error) {
	s, err := k.dev.timeout()
	return time.Duration(s) * time.Second, err
}

// keepAlive writes instead of using WDIOC_KEEPALIVE, because only a write makes the kernel forget
// the magicClose of an earlier stop. Otherwise the death of the agent would stop the device.
func (k *kernelDevice) keepAlive() error { return k.dev.write("1") }

// close stops a device in both possible ways, because some drivers support only one. A device that
// returns EBUSY to the stop request can never be stopped.
func (k *kernelDevice) close(stop bool) error {
	if stop {
		disableErr := k.dev.disable()
		if errors.Is(disableErr, unix.EBUSY) {
			return errUnstoppable
		}
		// A disabled device must not stay open: it would accept keepalives without counting.
		if err := k.dev.write(magicClose); err != nil && disableErr != nil {
			return err
		}
	}
	k.dev.close()
	return nil
}

func closeFile(fd int, stop bool) error {
	if stop {
		if _, err := unix.Write(fd, []byte(magicClose)); err != nil {
			return err
		}
	}
	unix.Close(fd) // the descriptor is released even on an error
	return nil
}

// pipeDevice writes its commands to a named pipe, for tests.
type pipeDevice struct {
	path           string
	fd             int
	currentTimeout time.Duration
}

func (p *pipeDevice) check() error { return checkWritable(p.path) }

func (p *pipeDevice) isRunning() bool { return false }

// open never waits for a reader: without one, nothing would reset the machine.
func (p *pipeDevice) open() error {
	fd, err := unix.Open(p.path, unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENXIO) {
		return fmt.Errorf("open %s: nobody reads it: %w", p.path, err)
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", p.path, err)
	}
	p.fd = fd
	return nil
}

func (p *pipeDevice) isUnstoppable() bool { return false }

func (p *pipeDevice) setTimeout(t time.Duration) error {
	p.currentTimeout = t
	return p.write(fmt.Sprintf("Ctimeout=%d\n", t/time.Second))
}

func (p *pipeDevice) timeout() (time.Duration, error) { return p.currentTimeout, nil }

func (p *pipeDevice) keepAlive() error { return p.write("1") }

func (p *pipeDevice) close(stop bool) error { return closeFile(p.fd, stop) }

func (p *pipeDevice) write(s string) error {
	_, err := unix.Write(p.fd, []byte(s))
	return err
}
