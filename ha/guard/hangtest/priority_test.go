//go:build linux

package hangtest

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/internal/testing/privilege"
)

// Each thread of a guard has real-time priority where this process may give it. Elsewhere the guard
// says so.
//
//evidence:c3
func TestPriority(t *testing.T) {
	other, _ := startTarget(t)
	isAllowed := unix.SchedSetAttr(other.PID, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}, 0) == nil
	clock, err := bootclock.New()
	if err != nil {
		t.Fatal(err)
	}
	g, err := guard.New(guard.Config{Boottime: clock.Boottime})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	if err := g.PriorityError(); isAllowed != (err == nil) {
		t.Errorf("allowed: %v; the guard says: %v", isAllowed, err)
	}
	var pid int
	if _, err := fmt.Sscanf(g.Describe(), "guard %d", &pid); err != nil {
		t.Fatal(err)
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil || len(threads) < 2 {
		t.Fatalf("%d threads, %v", len(threads), err)
	}
	for _, thread := range threads {
		tid, _ := strconv.Atoi(thread.Name())
		if attr, err := unix.SchedGetAttr(tid, 0); err != nil || (attr.Policy == unix.SCHED_RR) != isAllowed {
			t.Errorf("thread %d has %+v, %v", tid, attr, err)
		}
	}
}

// noScheduling is the sandbox that kills a process which asks for a priority.
const noScheduling = "no scheduling"

// An agent that may not have the priority does not ask for it, and so survives a hardened unit.
func TestPriorityUnderAFilter(t *testing.T) {
	privilege.NeedRoot(t)
	p, _ := startTarget(t)
	cmd := exec.Command("prlimit", "--rtprio=0", "setpriv", "--bounding-set=-sys_nice", copyTestBinary(t))
	cmd.Env = append(os.Environ(), fmt.Sprintf("%s=%d %d", armTargetEnv, p.PID, p.Start), sandboxEnv+"="+noScheduling)
	if output, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(output), "not refused: <nil>") {
		t.Errorf("the agent ended with %v, and said %q", err, output)
	}
}
