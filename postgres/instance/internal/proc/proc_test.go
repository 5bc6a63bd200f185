package proc

import (
	"context"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestProcessHandle(t *testing.T) {
	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	h, err := Open(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.Wait(ctx); err == nil {
		t.Error("wait returned before the end of the process")
	}
	if filepath.Base(Executable(h.PID)) != "sleep" {
		t.Errorf("executable %q", Executable(h.PID))
	}
	if err := h.Signal(unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second, err := Open(h.PID)
	if err == nil {
		defer second.Close()
		if err := second.Wait(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if got := Reap(h.PID, cmd.Process); got != "signal: killed" {
		t.Errorf("reaped as %q", got)
	}
	if h.Alive() {
		t.Error("a reaped process counts as alive")
	}
}

func TestChildren(t *testing.T) {
	cmd := exec.Command("sh", "-c", "sleep 600 & wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = unix.Kill(-cmd.Process.Pid, unix.SIGKILL)
		_ = cmd.Wait()
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	backoff := Backoff{Next: time.Millisecond, Limit: 10 * time.Millisecond}
	for len(Children(cmd.Process.Pid)) != 1 {
		if !backoff.Wait(ctx, nil) {
			t.Fatalf("children %v", Children(cmd.Process.Pid))
		}
	}
}

func TestWaitByPolling(t *testing.T) {
	cmd := exec.Command("sleep", "0.1")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p, err := Read(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	h := &Handle{PID: p.PID, Start: p.Start} // as on a kernel without pidfd_open
	if err := h.Wait(t.Context()); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait()
}
