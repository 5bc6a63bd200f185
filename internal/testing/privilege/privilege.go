//go:build linux

// Package privilege ends the tests that this process lacks the privileges for. They are skipped,
// except in CI, where a skip would go unnoticed.
package privilege

import (
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// NeedRoot is for tests that change the owner of a file, or their user.
func NeedRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root")
	}
}

// NeedMounts is for tests that mount a file system or create a namespace. Root in a container
// usually may do neither.
func NeedMounts(t testing.TB) {
	t.Helper()
	if NeedRoot(t); !mayMount() {
		Missing(t, "the right to mount (CAP_SYS_ADMIN)")
	}
}

// NeedNetworks is for tests that connect network namespaces.
func NeedNetworks(t testing.TB) {
	t.Helper()
	NeedMounts(t)
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		t.Fatal("read the capabilities:", err)
	}
	if sets[0].Effective&(1<<unix.CAP_NET_ADMIN) == 0 {
		Missing(t, "CAP_NET_ADMIN")
	}
}

// Missing ends a test that needs what the machine does not allow.
func Missing(t testing.TB, what string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("needs %s (hint: unset CI to skip such tests)", what)
	}
	t.Skip("needs " + what)
}

// mayMount tries it, because AppArmor or seccomp can forbid what the capability allows. Go remounts
// the root directory of a new mount namespace as private.
var mayMount = sync.OnceValue(func() bool {
	cmd := exec.Command("/bin/true")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return cmd.Run() == nil
})
