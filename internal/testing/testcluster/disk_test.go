//go:build linux

package testcluster

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// A new mount namespace, such as that of a campaign on the same machine, copies all mounts.
func TestReattachBesideAnotherMountNamespace(t *testing.T) {
	d := diskWithACopiedMount(t, "infinity")
	if err := errors.Join(d.Detach(), d.Reattach(t.Context()), os.WriteFile(d.Dir+"/file", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// A machine can boot before the namespaces of its killed processes have ended.
func TestMountWaitsForAnEndingNamespace(t *testing.T) {
	d := diskWithACopiedMount(t, "1")
	err := errors.Join(d.Detach(), d.unmount(t.Context()), d.mount(), os.WriteFile(d.Dir+"/file", nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

// diskWithACopiedMount makes a disk that another namespace has mounted too, for so many seconds.
func diskWithACopiedMount(t *testing.T, seconds string) *Disk {
	t.Helper()
	privilege.NeedMounts(t)
	d, err := (&Node{Dir: t.TempDir(), c: &Cluster{}}).AddDisk("disk", 16)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(d.Dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", d.Dir, err)
		}
	})
	other := exec.CommandContext(t.Context(), "sleep", seconds)
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() }) // it is killed
	return d
}
