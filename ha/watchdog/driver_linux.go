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
	dir := sysfsDir(sysfsRoot, &st)
	return readSysfs(dir, "identity") == f.identity && readSysfs(dir, "nowayout") == "1"
}

const sysfsRoot = "/sys"

// sysfsDir is the directory with the attributes of a character device.
func sysfsDir(root string, st *unix.Stat_t) string {
	major, minor := unix.Major(st.Rdev), unix.Minor(st.Rdev)
	// /dev/watchdog is the first device of the watchdog core. If a driver outside the core has
	// taken it, the core numbers its devices from 1, so this directory does not exist.
	if major == 10 && minor == 130 {
		return root + "/class/watchdog/watchdog0"
	}
	return fmt.Sprintf("%s/dev/char/%d:%d", root, major, minor)
}

// isActive reports whether sysfs shows that a process has started the device, and not stopped it.
func isActive(root string, st *unix.Stat_t) bool {
	return st.Mode&unix.S_IFMT == unix.S_IFCHR && readSysfs(sysfsDir(root, st), "state") == "active"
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
