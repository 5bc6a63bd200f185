package guard_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

var (
	killCount    = flag.Int("guard.kills", 3, "how often TestKillTakes kills a busy server")
	lossCount    = flag.Int("guard.losses", 3, "how often TestRearmTakes kills a guard")
	idleDuration = flag.Duration("guard.idle", 2*time.Second, "how long TestIdleTakesNothing measures")
)

// Measures the time from T_kill to the exit of the last process, with 100 busy clients. The figures
// are printed. The limit is generous, for slow machines.
func TestKillTakes(t *testing.T) {
	c := startServer(t, pgtest.BinDir(t))
	c.Program(t, "pgbench", "-i", "-q", "-s", "1", c.ConnString("postgres"))
	var took []time.Duration
	for i := range *killCount {
		if i > 0 {
			c.Start(t)
		}
		took = append(took, killBusy(t, c))
	}
	slices.Sort(took)
	t.Logf("T_kill to the last process gone, 100 busy clients, %d kills: median %v, p99 %v, max %v",
		len(took), took[len(took)/2], took[len(took)*99/100], took[len(took)-1])
	if worst := took[len(took)-1]; worst > 5*time.Second {
		t.Errorf("it took %v", worst)
	}
}

func killBusy(t *testing.T, c *pgtest.Cluster) time.Duration {
	t.Helper()
	bench := exec.Command(filepath.Join(c.BinDir, "pgbench"),
		"-n", "-c", "100", "-j", "2", "-T", "600", c.ConnString("postgres"))
	bench.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := bench.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = bench.Process.Kill()
		_ = bench.Wait()
	}()
	pid := c.PID()
	for end := time.Now().Add(waitTimeout); ; {
		raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
		if len(strings.Fields(string(raw))) >= 105 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("the clients do not connect")
		}
	}
	all := openServerProcesses(t, pid)
	g, clock := newGuard(t)
	const soon = 4 * time.Second // among 100 busy clients a guard may be slow to start
	o := newOrder(clock, identify(t, pid), soon, soon, soon)
	arm(t, g, o)
	for _, h := range all {
		h.awaitExit(t)
	}
	took := clock.Now().Sub(o.Kill)
	await(t, g.Lost())
	c.Ended(t)
	return took
}

// Measures the time from the death of an armed guard to the acknowledgement of the next one, with
// and without a spare guard. The figures are printed.
func TestRearmTakes(t *testing.T) {
	clock, s := newClock(t), startSignalLog(t)
	g, err := guard.New(guard.Config{Executable: os.Getenv("TANIST_PROGRAM"), Boottime: clock.Boottime})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	p := identify(t, s.cmd.Process.Pid)
	for _, hasSpare := range []bool{true, false} {
		var reported, armed []time.Duration
		for range *lossCount {
			arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
			spare, old := openProcess(t, g.Spare(t)), openProcess(t, g.Process())
			if !hasSpare {
				_ = unix.PidfdSendSignal(spare.fd, unix.SIGKILL, nil, 0)
				spare.awaitExit(t)
			}
			began := time.Now()
			_ = unix.PidfdSendSignal(old.fd, unix.SIGKILL, nil, 0)
			await(t, g.Lost())
			reported = append(reported, time.Since(began))
			began = time.Now()
			arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
			armed = append(armed, time.Since(began))
		}
		slices.Sort(reported)
		slices.Sort(armed)
		last, p99 := len(armed)-1, len(armed)*99/100
		t.Logf("spare guard: %v; death reported: median %v, p99 %v, max %v; armed again: median %v, p99 %v, max %v",
			hasSpare, reported[last/2], reported[p99], reported[last], armed[last/2], armed[p99], armed[last])
	}
}

// A waiting guard uses no CPU time.
func TestIdleTakesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("measures for seconds")
	}
	r, s := guard.StartRaw(t), startSignalLog(t)
	r.Request(armRequest(t, s.cmd.Process.Pid, time.Hour, time.Hour, time.Hour))
	before := cpuTicks(t, r.PID())
	waitUntil(t, guard.Boottime()+*idleDuration)
	if used := cpuTicks(t, r.PID()) - before; used > 1 {
		t.Errorf("%d ticks of 10 ms in %v", used, *idleDuration)
	} else {
		t.Logf("%d ticks of 10 ms in %v", used, *idleDuration)
	}
}

// cpuTicks returns the CPU time of a process in ticks of 10 ms.
func cpuTicks(t *testing.T, pid int) int {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(raw)[strings.LastIndexByte(string(raw), ')')+1:])
	var user, system int
	_, _ = fmt.Sscan(fields[11], &user)
	_, _ = fmt.Sscan(fields[12], &system)
	return user + system
}
