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
	privilege.NeedMounts(t)
	d, err := (&Node{Dir: t.TempDir(), c: &Cluster{}}).AddDisk("disk", 16)
	if err != nil {
		t.Fatal(err)
	}
	other := exec.CommandContext(t.Context(), "sleep", "infinity")
	other.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err = other.Start(); err == nil {
		t.Cleanup(func() { _ = other.Wait() }) // it is killed
		err = errors.Join(d.Detach(), d.Reattach(t.Context()), os.WriteFile(d.Dir+"/file", nil, 0o600))
	}
	if err := errors.Join(err, d.unmount(t.Context())); err != nil {
		t.Fatal(err)
	}
}
