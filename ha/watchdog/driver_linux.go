package watchdog

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// file is a driver of the running kernel.
type file struct {
	fd       int
	identity string // as the driver calls itself
}

func openDriver(path string) (*file, error) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, fmt.Errorf("open %s: another process has it open: %w", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	info, err := unix.IoctlGetWatchdogInfo(fd)
	if err != nil {
		unix.Write(fd, []byte(magic)) // it may be none at all: nothing more can be done
		unix.Close(fd)
		return nil, fmt.Errorf("query the identity of %s: %w", path, err)
	}
	return &file{fd, unix.ByteSliceToString(info.Identity[:])}, nil
}

// nowayout reads it from sysfs, which tells it of the drivers that use the kernel's common part.
func (f *file) nowayout() bool {
	var st unix.Stat_t
	if unix.Fstat(f.fd, &st) != nil {
		return false
	}
	dir := fmt.Sprintf("/sys/dev/char/%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	// /dev/watchdog: the first device, or one of a driver that stands alone
	if unix.Major(st.Rdev) == 10 && unix.Minor(st.Rdev) == 130 {
		dir = "/sys/class/watchdog/watchdog0"
	}
	return attribute(dir, "identity") == f.identity && attribute(dir, "nowayout") == "1"
}

// attribute is what sysfs says, "" if it says nothing.
func attribute(dir, name string) string {
	raw, _ := os.ReadFile(dir + "/" + name)
	return strings.TrimSpace(string(raw))
}

func (f *file) setTimeout(seconds int) error {
	return unix.IoctlSetPointerInt(f.fd, unix.WDIOC_SETTIMEOUT, seconds)
}

func (f *file) timeout() (uint32, error) { return unix.IoctlGetUint32(f.fd, unix.WDIOC_GETTIMEOUT) }

func (f *file) keepAlive() error { return unix.IoctlWatchdogKeepalive(f.fd) }

func (f *file) disable() error {
	return unix.IoctlSetPointerInt(f.fd, unix.WDIOC_SETOPTIONS, unix.WDIOS_DISABLECARD)
}

func (f *file) write(text string) error {
	_, err := unix.Write(f.fd, []byte(text))
	return err
}

func (f *file) close() { unix.Close(f.fd) } // the descriptor is gone, whatever it says
