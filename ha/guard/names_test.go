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

// People end an agent that hangs by `pkill -9 tanist`, `pkill -f /usr/bin/tanist` or `killall
// tanist`. A guard that goes with it leaves a server that nobody ends. Such tools read the name and
// the command line of a process.
func TestGuardHasNotTheNameOfItsAgent(t *testing.T) {
	s := startSignalLog(t)
	_, busy := startAgent(t, s.cmd.Process.Pid, time.Hour, time.Hour, time.Hour)
	g, _ := newGuard(t)
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for what, pid := range map[string]int{"armed": busy, "idle": g.Process(), "spare": g.Spare(t)} {
		name, line := read(t, pid, "comm"), read(t, pid, "cmdline")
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

// An agent of the first releases finds a guard by the number in the name of its socket: there must
// be something of that number, of this user and with the old name. It gets no answer that it
// believes, so it arms a guard of its own and kills that number.
func TestEarlierAgentFindsTheGuard(t *testing.T) {
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	_, guard := startAgent(t, p.PID, time.Hour, time.Hour, time.Hour)
	h := hold(t, guard)
	sockets, err := os.ReadFile("/proc/net/unix")
	if err != nil {
		t.Fatal(err)
	}
	_, after, ok := strings.Cut(string(sockets), fmt.Sprintf("@tanist-guard/%d-%d/", p.PID, p.Start))
	var number int
	if _, err := fmt.Sscanf(after, "%d.", &number); !ok || err != nil {
		t.Fatalf("no socket tells of the guard (%v)", err)
	}
	if got := read(t, number, "comm"); got != "tanist-guard" {
		t.Errorf("%d is called %q", number, got)
	}
	if got, want := read(t, number, "status"), fmt.Sprintf("\nUid:\t%d\t%d\t", os.Getuid(), os.Geteuid()); !strings.Contains(got, want) {
		t.Errorf("%d is of another user: %s", number, got)
	}
	if err := syscall.Kill(number, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	h.ended(t)
	if state, err := procs.Stat(p.PID); err != nil || !state.Alive() {
		t.Error("the server has ended with its guard")
	}
}

func read(t *testing.T, pid int, file string) string {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimRight(string(raw), "\x00\n")
}
