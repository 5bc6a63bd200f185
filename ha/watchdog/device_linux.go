package watchdog

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// device is one way to talk to a watchdog. Its methods are called one at a time, open first.
// (Machines without a watchdog test against a scripted one.)
type device interface {
	check() error
	open() error                 // starts the device
	endless() bool               // it cannot be stopped; asked while it is open
	set(t time.Duration) error   // errUnsettable: it has a timeout of its own
	get() (time.Duration, error) // what it counts
	keepAlive() error
	// close without stop leaves the device to itself. With it, the device stays open where it could
	// not be told to stop; errEndless: it never can.
	close(stop bool) error
}

// errUnsettable says that a device does not take the timeout.
var errUnsettable = errors.New("the timeout cannot be set")

// errEndless says that a device does not let itself be stopped.
var errEndless = errors.New("the watchdog cannot be stopped")

// kernel is a device of the kernel's watchdog interface (Documentation/watchdog/watchdog-api.rst of
// the Linux sources). What a driver says that it can do is not asked: that of IPMI says nothing,
// and can all of it.
type kernel struct {
	path string
	dev  driver
}

// driver is an open device file. (Machines without a watchdog test against models of drivers.)
type driver interface {
	nowayout() bool // reports whether it was loaded so that nobody can stop it; false where that is not to be learned
	setTimeout(seconds int) error
	timeout() (seconds uint32, err error)
	keepAlive() error
	disable() error
	write(text string) error
	close()
}

func (k *kernel) check() error {
	info, err := os.Stat(k.path)
	switch {
	case err != nil:
		return err
	case info.Mode()&os.ModeCharDevice == 0:
		return fmt.Errorf("%s is not a device", k.path)
	}
	return writable(k.path)
}

// writable reports whether this process may write to path.
func writable(path string) error {
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS); err != nil {
		return fmt.Errorf("%s must be writable for the agent's user: %w", path, err)
	}
	return nil
}

func (k *kernel) open() error {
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

// magic stops a device that is closed after it.
const magic = "V"

func (k *kernel) endless() bool { return k.dev.nowayout() }

func (k *kernel) set(t time.Duration) error {
	err := k.dev.setTimeout(int(t / time.Second))
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOTTY) {
		return errUnsettable // too short or too long for it, or it never can
	}
	return err
}

func (k *kernel) get() (time.Duration, error) {
	s, err := k.dev.timeout()
	return time.Duration(s) * time.Second, err
}

func (k *kernel) keepAlive() error {
	err := k.dev.keepAlive()
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOTTY) {
		err = k.dev.write("1") // the oldest drivers know writes only
	}
	return err
}

// close stops a device in both ways that there are: some drivers know only one. A device that is
// busy when it is told to stop never does.
func (k *kernel) close(stop bool) error {
	if stop {
		if err := k.dev.disable(); errors.Is(err, unix.EBUSY) {
			return errEndless
		}
		if err := k.dev.write(magic); err != nil {
			return err
		}
	}
	k.dev.close()
	return nil
}

func closeFile(fd int, stop bool) error {
	if stop {
		if _, err := unix.Write(fd, []byte(magic)); err != nil {
			return err
		}
	}
	unix.Close(fd) // the descriptor is gone, whatever it says
	return nil
}

// pipe writes to a named pipe what a test wants to see.
type pipe struct {
	path  string
	fd    int
	count time.Duration
}

func (p *pipe) check() error { return writable(p.path) }

// open never waits for a reader: without one there is nobody who would reset anything.
func (p *pipe) open() error {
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

func (p *pipe) endless() bool { return false }

func (p *pipe) set(t time.Duration) error {
	p.count = t
	return p.write(fmt.Sprintf("Ctimeout=%d\n", t/time.Second))
}

func (p *pipe) get() (time.Duration, error) { return p.count, nil }

func (p *pipe) keepAlive() error { return p.write("1") }

func (p *pipe) close(stop bool) error { return closeFile(p.fd, stop) }

func (p *pipe) write(s string) error {
	_, err := unix.Write(p.fd, []byte(s))
	return err
}
