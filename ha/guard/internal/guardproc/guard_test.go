package guardproc

import (
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// newTestGuard returns a guard inside the test process, with no agent on its channel.
func newTestGuard(t *testing.T) *guard {
	t.Helper()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	g, err := newGuard(ends[1])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		g.becomeIdle()
		for _, fd := range []int{ends[0], ends[1], g.timer} {
			unix.Close(fd)
		}
	})
	return g
}

// startSleeper starts a process that does nothing.
func startSleeper(t *testing.T) (*exec.Cmd, *Request) {
	t.Helper()
	cmd := exec.Command("sleep", "1000")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	var p procReader
	s, errno := p.stat(cmd.Process.Pid)
	if errno != 0 {
		t.Fatal(errno)
	}
	later := now() + time.Hour
	return cmd, &Request{Kind: KindArm, PID: cmd.Process.Pid, Start: s.start, Fast: later, Quit: later, Kill: later}
}

// The garbage collector is off in a guard: what it allocated, it would keep.
func TestNothingIsAllocated(t *testing.T) {
	g := newTestGuard(t)
	_, r := startSleeper(t)
	g.request = *r
	g.handle(true)
	if g.reply.Result != ResultOK {
		t.Fatalf("arm: %+v", g.reply)
	}
	me := os.Getpid()
	for name, f := range map[string]func(){
		"order": func() {
			r.Encode((*[RequestBytes]byte)(g.in[:]))
			_ = g.request.Decode(g.in[:])
			g.handle(true)
			g.send(g.channel)
		},
		"drain":    func() { g.handlePendingRequests() },
		"act":      func() { g.runDueSteps(now()) },
		"refresh":  func() { g.proc.refresh(&g.target) },
		"children": func() { g.proc.children(me) },
		"look":     func() { g.observer.observe(me, &g.observer.observations[0]) },
		"sweep":    func() { g.proc.sweep(&g.target, &g.stuckPIDs) },
		"title":    func() { g.setTitle() },
		"shared":   func() { SharedMemory{Known: true, ID: 1}.attachCount() },
	} {
		if n := testing.AllocsPerRun(20, f); n != 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}

// On a kernel without lists of children, a scan finds the same ones.
func TestChildren(t *testing.T) {
	cmd := exec.Command("/bin/sh", "-c", "sleep 1000 >/dev/null & sleep 1000 >/dev/null & echo; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	var p procReader
	listed := slices.Clone(p.children(cmd.Process.Pid))
	if len(listed) != 2 {
		t.Errorf("the kernel lists %v, want two", listed)
	}
	if looked := p.childrenByScan(cmd.Process.Pid); !slices.Equal(looked, listed) {
		t.Errorf("found %v by looking, the kernel lists %v", looked, listed)
	}
}

// On a kernel without pidfd, SIGSTOP holds the process while its start time is checked.
func TestWithoutPidfd(t *testing.T) {
	cmd, r := startSleeper(t)
	g := newTestGuard(t)
	g.request = *r
	g.handle(true)
	closePidfd(g.target.pidfd)
	g.target.pidfd = -1
	if !g.proc.isAlive(&g.target) {
		t.Fatal("a process that runs counts as dead")
	}
	g.target.start++ // another process with the same pid
	g.proc.signal(&g.target, unix.SIGKILL)
	if g.proc.isAlive(&g.target) {
		t.Error("a process with another start time counts as the same")
	}
	g.target.start--
	if !g.proc.isAlive(&g.target) {
		t.Fatal("another process was killed")
	}
	g.proc.signal(&g.target, unix.SIGTERM)
	if err := cmd.Wait(); err == nil || err.Error() != "signal: terminated" {
		t.Errorf("it ended: %v", err)
	}
	if g.proc.isAlive(&g.target) {
		t.Error("a process that has ended counts as alive")
	}
}

func TestProcessesAreListed(t *testing.T) {
	var p procReader
	all := p.processes()
	found := false
	for pid := all.next(); pid != 0; pid = all.next() {
		found = found || pid == os.Getpid()
	}
	if !found || all.errno != 0 {
		t.Errorf("found this process: %v, error %v", found, all.errno)
	}
}

func TestParseStat(t *testing.T) {
	const text = "4711 (a) b (c) S 12 4711 4711 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 88123 1 2"
	s, ok := parseStat([]byte(text))
	if want := (procStat{state: 'S', parent: 12, start: 88123}); !ok || s != want {
		t.Errorf("got %+v %v, want %+v", s, ok, want)
	}
	for _, bad := range []string{"", "4711", "4711 (x)", "4711 (x) S 1 2"} {
		if _, ok := parseStat([]byte(bad)); ok {
			t.Errorf("%q was read", bad)
		}
	}
}
