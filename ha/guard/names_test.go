package guard_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster/procs"
)

// Operators kill a hung agent with `pkill -9 tanist`, `pkill -f /usr/bin/tanist` or `killall
// tanist`. If that killed the guard too, nothing would stop the server. Such tools match the name
// and the command line of a process.
func TestGuardIsNotNamedLikeItsAgent(t *testing.T) {
	s := startSignalLog(t)
	_, busy := startAgent(t, s.cmd.Process.Pid, time.Hour, time.Hour, time.Hour)
	g, _ := newGuard(t)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for what, pid := range map[string]int{"armed": busy, "idle": g.Process(), "spare": g.Spare(t)} {
		name, line := readProcFile(t, pid, "comm"), readProcFile(t, pid, "cmdline")
		t.Logf("%s: %s: %s", what, name, line)
		if name == "" || line == "" {
			t.Errorf("%s: a process without a name or a command line", what)
		}
		for _, typed := range []string{"tanist", "patroni", "postgres", filepath.Base(program), "exe"} {
			if strings.Contains(name+"\n"+line, typed) {
				t.Errorf("%s: `pkill -f %s` hits %q, %q", what, typed, name, line)
			}
		}
	}
}

// An agent of the first releases finds a guard by the id in the name of its socket. A process or
// thread with that id must exist, belong to this user and have the old name. The agent does not
// trust its reply, so it arms its own guard and kills that id.
func TestEarlierAgentFindsTheGuard(t *testing.T) {
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	_, guard := startAgent(t, p.PID, time.Hour, time.Hour, time.Hour)
	h := openProcess(t, guard)
	sockets, err := os.ReadFile("/proc/net/unix")
	if err != nil {
		t.Fatal(err)
	}
	_, after, ok := strings.Cut(string(sockets), fmt.Sprintf("@tanist-guard/%d-%d/", p.PID, p.Start))
	var number int
	if _, err := fmt.Sscanf(after, "%d.", &number); !ok || err != nil {
		t.Fatalf("no socket tells of the guard (%v)", err)
	}
	if got := readProcFile(t, number, "comm"); got != "tanist-guard" {
		t.Errorf("%d is called %q", number, got)
	}
	uidLine := fmt.Sprintf("\nUid:\t%d\t%d\t", os.Getuid(), os.Geteuid())
	if got := readProcFile(t, number, "status"); !strings.Contains(got, uidLine) {
		t.Errorf("%d is of another user: %s", number, got)
	}
	if err := syscall.Kill(number, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	h.awaitExit(t)
	if state, err := procs.Stat(p.PID); err != nil || !state.Alive() {
		t.Error("the server has ended with its guard")
	}
}

func readProcFile(t *testing.T, pid int, file string) string {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimRight(string(raw), "\x00\n")
}
