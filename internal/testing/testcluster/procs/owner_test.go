//go:build linux

package procs

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

func TestRootInAContainerFindsItsServers(t *testing.T) {
	privilege.NeedRoot(t)
	const marker, nobody = "PROCS_TEST=owner", 65534
	server := exec.Command("/bin/sleep", "600")
	server.Dir, server.Env = "/proc", []string{marker}
	server.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Process.Kill(); _ = server.Wait() }()

	runtime.LockOSThread() // never unlocked, so that no other test gets this thread
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := [2]unix.CapUserData{}
	sets[0].Effective = 1<<unix.CAP_KILL | 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID | 1<<unix.CAP_DAC_OVERRIDE
	sets[0].Permitted = sets[0].Effective
	if err := unix.Capset(&header, &sets[0]); err != nil {
		t.Fatal(err)
	}
	await(t, "found by directory", func() bool { return InDir("/proc")(server.Process.Pid) })
	await(t, "found by environment", func() bool { return WithEnv(marker)(server.Process.Pid) })
}
