package patroni

import (
	"bufio"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/tanist-ha/tanist/config"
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

func TestInheritedChildIsReapedWithoutABlockingCall(t *testing.T) {
	child := exec.Command("cat")
	input, err := child.StdinPipe()
	if err := cmp.Or(err, child.Start()); err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	reapInheritedChildren()
	for stack := ""; !strings.Contains(stack, "[chan receive") || strings.Contains(stack, "os/signal."); {
		if stack = reaperStack(); stack == "" || strings.Contains(stack, "os.(*Process).Wait") {
			t.Fatalf("the child is not awaited, or in a system call:\n%s", stack)
		}
	}
	input.Close()
	for reaperStack() != "" {
		runtime.Gosched()
	}
	if child.Wait() == nil {
		t.Error("the child was left as a zombie")
	}
}

// reaperStack returns the stack of the goroutine that awaits an inherited child, if there is one.
func reaperStack() string {
	all := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(all[:runtime.Stack(all, true)]), "\n\n") {
		if strings.Contains(stack, ".reapInheritedChildren") {
			return stack
		}
	}
	return ""
}

func TestOldReleaseNeedsTheRightBinDir(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"pg15/postgres": "#!/bin/sh\necho 'postgres (PostgreSQL) 15.4'", "data/PG_VERSION": "17\n",
		"pg17/postgres": "#!/bin/sh\necho 'postgres (PostgreSQL) 17.2'",
	} {
		if err := cmp.Or(os.Mkdir(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		release, binDir string
		isRefused       bool
	}{{"0.4.0", "pg15", true}, {"0.4.0", "pg17", false}, {"0.5.0", "pg15", false}} {
		err := checkFindsBinaries(c.release, config.PostgreSQL{BinDir: c.binDir, DataDir: "data"})
		if (err != nil) != c.isRefused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
