package watchdog

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// deviceFile is a driver of the running kernel.
type deviceFile struct {
	fd       int
	identity string // as the driver calls itself
}

func openDriver(path string) (*deviceFile, error) {
	fd, err := unix.Open(path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.EBUSY) {
		return nil, fmt.Errorf("open %s: another process has it open: %w", path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	info, err := unix.IoctlGetWatchdogInfo(fd)
	if err != nil {
		unix.Write(fd, []byte(magicClose)) // best effort: it may not be a watchdog at all
		unix.Close(fd)
		return nil, fmt.Errorf("query the identity of %s: %w", path, err)
	}
	return &deviceFile{fd, unix.ByteSliceToString(info.Identity[:])}, nil
}

// nowayout reads the flag from sysfs, which has it for drivers that use the kernel's watchdog core.
func (f *deviceFile) nowayout() bool {
	var st unix.Stat_t
	if unix.Fstat(f.fd, &st) != nil {
		return false
	}
	dir := fmt.Sprintf("/sys/dev/char/%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	// /dev/watchdog is the first device, or that of a driver outside the watchdog core.
	if unix.Major(st.Rdev) == 10 && unix.Minor(st.Rdev) == 130 {
		dir = "/sys/class/watchdog/watchdog0"
	}
	return readSysfs(dir, "identity") == f.identity && readSysfs(dir, "nowayout") == "1"
}

// readSysfs returns a sysfs attribute, or "" if it cannot be read.
func readSysfs(dir, name string) string {
	raw, _ := os.ReadFile(dir + "/" + name)
	return strings.TrimSpace(string(raw))
}

func (f *deviceFile) setTimeout(seconds int) error {
	return unix.IoctlSetPointerInt(f.fd, unix.WDIOC_SETTIMEOUT, seconds)
}

func (f *deviceFile) timeout() (uint32, error) {
	return unix.IoctlGetUint32(f.fd, unix.WDIOC_GETTIMEOUT)
}

func (f *deviceFile) disable() error {
	return unix.IoctlSetPointerInt(f.fd, unix.WDIOC_SETOPTIONS, unix.WDIOS_DISABLECARD)
}

func (f *deviceFile) write(text string) error {
	_, err := unix.Write(f.fd, []byte(text))
	return err
}

func (f *deviceFile) close() { unix.Close(f.fd) } // the descriptor is released even on an error
