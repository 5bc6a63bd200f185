package main

import (
	"bufio"
	"cmp"
	"os/exec"
	"syscall"
	"testing"
)

func TestOnlyInheritedCallbacksAreKilled(t *testing.T) {
	for action, want := range map[string]syscall.Signal{"on_start": syscall.SIGKILL, "-D": syscall.SIGTERM} {
		child := exec.Command("sh", "-c", "echo; read line", "sh", action, "primary", "demo")
		child.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		_, errIn := child.StdinPipe()
		out, errOut := child.StdoutPipe()
		if err := cmp.Or(errIn, errOut, child.Start()); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		killIfCallback(child.Process.Pid)
		_ = child.Process.Signal(syscall.SIGTERM) // it may have been killed
		if err := child.Wait(); child.ProcessState.Sys().(syscall.WaitStatus).Signal() != want {
			t.Errorf("the child with %s has ended with %v, want %v", action, err, want)
		}
	}
}
