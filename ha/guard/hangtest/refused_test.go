//go:build linux

package hangtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
	"github.com/tanist-ha/tanist/internal/testing/sysfault"
	"github.com/tanist-ha/tanist/postgres"
)

// armTargetEnv makes this test binary act as an agent. It arms a guard for the process in the
// variable, and prints the result.
const armTargetEnv = "HANGTEST_ARM"

// sandboxEnv names the entry of sandboxes that applies to that agent and its guard.
const sandboxEnv = "HANGTEST_SANDBOX"

// sandboxes are sets of calls that fail with EPERM, as under a container's filter.
var sandboxes = map[string][]sysfault.Rule{
	"nothing refused":     nil,
	"no signals by pidfd": {{Call: unix.SYS_PIDFD_SEND_SIGNAL, Errno: unix.EPERM}},
	"no pidfd and no signals": {
		{Call: unix.SYS_PIDFD_OPEN, Errno: unix.EPERM},
		{Call: unix.SYS_PIDFD_SEND_SIGNAL, Errno: unix.EPERM},
		{Call: unix.SYS_KILL, Errno: unix.EPERM},
	},
}

func agentMain(target string) {
	if rules := sandboxes[os.Getenv(sandboxEnv)]; len(rules) > 0 {
		if err := sysfault.Install(rules...); err != nil {
			panic(err)
		}
	}
	if os.Getenv(sandboxEnv) == noScheduling {
		if err := sysfault.Install(sysfault.Rule{Call: unix.SYS_SCHED_SETATTR}); err != nil {
			panic(err)
		}
	}
	var p postgres.Postmaster
	if _, err := fmt.Sscan(target, &p.PID, &p.Start); err != nil {
		panic(err)
	}
	clock, err := bootclock.New()
	if err != nil {
		panic(err)
	}
	g, err := guard.New(guard.Config{Boottime: clock.Boottime})
	if err != nil {
		panic(err)
	}
	later := clock.Now().Add(time.Hour)
	err = g.Arm(context.Background(), ha.FenceOrder{Postmaster: &p, Fast: later, Quit: later, Kill: later})
	if refused, ok := errors.AsType[*guard.RefusedError](err); ok {
		fmt.Println(refused.Why, "hint:", refused.Hint())
		return
	}
	fmt.Println("not refused:", err)
}

// Claim 5.10: Arm detects and reports what a platform lacks.
//
//evidence:c3 may-skip
func TestRefused(t *testing.T) {
	privilege.NeedMounts(t)
	p, _ := startTarget(t)
	space := exec.Command("sleep", "1000")
	space.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if err := space.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = space.Process.Kill()
		_ = space.Wait()
	}()
	program := copyTestBinary(t)
	for _, c := range []struct {
		name   string
		target postgres.Postmaster
		before string // what a shell does first, in a mount namespace of its own
		asUser uint32
		want   string
	}{
		{"another user", p, ":", 65534, "belongs to another user"},
		{"hidden", p, "mount -t proc -o hidepid=invisible proc /proc", 65534, "/proc does not show"},
		{"another pid namespace", identify(t, space.Process.Pid), ":", 0, "another pid namespace"},
	} {
		t.Run(c.name, func(t *testing.T) {
			script := fmt.Sprintf("%s; exec setpriv --reuid=%d --regid=%d --clear-groups %s",
				c.before, c.asUser, c.asUser, program)
			cmd := exec.Command("unshare", "--mount", "/bin/sh", "-ec", script)
			cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d %d", armTargetEnv, c.target.PID, c.target.Start))
			output, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
			if !strings.Contains(string(output), c.want) {
				t.Errorf("it said %q, want %q", output, c.want)
			}
		})
	}
}

// Claim 5.10: a guard that can see its server but not signal it, as under a container's filter,
// could not stop it at the deadline. So it refuses to be armed. Without a filter it accepts.
//
//evidence:c3 may-skip
func TestRefusedSignals(t *testing.T) {
	p, _ := startTarget(t)
	for sandbox := range sandboxes {
		t.Run(sandbox, func(t *testing.T) {
			want := "it may not signal that process hint: run the agent as the user that owns the server"
			if len(sandboxes[sandbox]) == 0 {
				want = "not refused: <nil>"
			}
			cmd := exec.Command("/proc/self/exe")
			target := fmt.Sprintf("%s=%d %d", armTargetEnv, p.PID, p.Start)
			cmd.Env = append(os.Environ(), target, sandboxEnv+"="+sandbox)
			output, err := cmd.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
			if !strings.Contains(string(output), want) {
				t.Errorf("it said %q, want %q", output, want)
			}
		})
	}
}

// copyTestBinary is a copy of this test binary where every user can execute it.
func copyTestBinary(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hangtest")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "program")
	if err := os.WriteFile(name, text, 0o755); err != nil {
		t.Fatal(err)
	}
	return name
}
