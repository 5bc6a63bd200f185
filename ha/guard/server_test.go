package guard_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/guard"
	"github.com/tanist-ha/tanist/ha/guard/internal/guardproc"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// startServer starts a server with room for a hundred clients.
func startServer(t testing.TB, binDir string) *pgtest.Cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	c := pgtest.Init(t, binDir)
	c.Configure(t, "max_connections = 150")
	c.Start(t)
	return c
}

// session is one client connection, by psql; its backend is held by a pidfd.
type session struct {
	pid     int // of the backend
	backend processHandle
	in      *os.File
}

// connect opens a session and runs sql in it. The session stays open.
func connect(t testing.TB, c *pgtest.Cluster, params, sql string) *session {
	t.Helper()
	cmd := exec.Command(filepath.Join(c.BinDir, "psql"), "-X", "-A", "-t", "-q", "-d", c.ConnString("postgres")+params)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdin, cmd.Stdout = in, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	out.Close()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		w.Close()
		r.Close()
	})
	fmt.Fprintln(w, "SELECT pg_backend_pid();")
	line, err := bufio.NewReader(r).ReadString('\n')
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	s := &session{in: w}
	if s.pid, err = strconv.Atoi(strings.TrimSpace(line)); err != nil {
		t.Fatalf("connect: %v", err)
	}
	s.backend = openProcess(t, s.pid)
	fmt.Fprintln(w, sql)
	return s
}

// findChild finds a child of the postmaster by its title.
func findChild(t testing.TB, postmaster int, title string) int {
	t.Helper()
	for end := time.Now().Add(waitTimeout); time.Now().Before(end); {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", postmaster, postmaster))
		if err != nil {
			t.Fatal(err)
		}
		for pid := range strings.FieldsSeq(string(raw)) {
			cmdline, _ := os.ReadFile("/proc/" + pid + "/cmdline")
			if strings.HasPrefix(string(cmdline), "postgres: "+title) {
				n, _ := strconv.Atoi(pid)
				return n
			}
		}
	}
	t.Fatalf("postmaster %d has no %s", postmaster, title)
	return 0
}

// openServerProcesses opens a pidfd for each process of the server.
func openServerProcesses(t testing.TB, postmaster int) []processHandle {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", postmaster, postmaster))
	if err != nil {
		t.Fatal(err)
	}
	all := []processHandle{openProcess(t, postmaster)}
	for pid := range strings.FieldsSeq(string(raw)) {
		n, _ := strconv.Atoi(pid)
		if fd, err := unix.PidfdOpen(n, 0); err == nil {
			t.Cleanup(func() { unix.Close(fd) })
			all = append(all, processHandle{fd})
		}
	}
	return all
}

// A long checkpoint after T_fast may finish, even after T_kill, because such a server serves no
// client (claim 5.4). It does not matter how long refused clients stay connected.
//
//evidence:c3
func TestCheckpointMayFinish(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startServer(t, binDir)
		p := identify(t, c.PID())
		checkpointer := findChild(t, p.PID, "checkpointer")
		g, clock := newGuard(t)
		freeze(t, checkpointer)
		o := newOrder(clock, p, 3300*time.Millisecond, 6300*time.Millisecond, 6500*time.Millisecond)
		arm(t, g, o)
		leave := connectSilently(t, c)
		h := openProcess(t, p.PID)
		fired, stop := clock.At(o.Kill.Add(time.Second))
		defer stop()
		<-fired
		if h.exitsWithin(0) {
			t.Fatalf("the server was ended before its checkpoint:\n%s", c.Log())
		}
		leave()
		thaw(t, checkpointer)
		<-c.Exited()
	})
}

// connectSilently keeps opening connections that send nothing, until leave is called. A server that
// is shutting down keeps a process for each of them, for up to authentication_timeout.
func connectSilently(t *testing.T, c *pgtest.Cluster) (leave func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		again := time.NewTicker(200 * time.Millisecond)
		defer again.Stop()
		for {
			if conn, err := net.Dial("unix", fmt.Sprintf("%s/.s.PGSQL.%d", c.SocketDir, c.Port)); err == nil {
				defer conn.Close()
			}
			select {
			case <-again.C:
			case <-ctx.Done():
				return
			}
		}
	}()
	leave = func() { cancel(); <-done }
	t.Cleanup(leave)
	return leave
}

// The same server with a backend that hangs is killed, all of it, at T_kill.
//
//evidence:c3
func TestHungBackendIsKilled(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startServer(t, binDir)
		p := identify(t, c.PID())
		hung := connect(t, c, "", "SELECT 1;")
		frozen := findChild(t, p.PID, "checkpointer")
		all := openServerProcesses(t, p.PID)
		g, clock := newGuard(t)
		freeze(t, hung.pid)
		freeze(t, frozen)
		o := newOrder(clock, p, 3300*time.Millisecond, 3600*time.Millisecond, 3800*time.Millisecond)
		arm(t, g, o)
		for _, h := range all {
			h.awaitExit(t)
		}
		hung.backend.awaitExit(t)
		if now := clock.Now(); now.Before(o.Kill) {
			t.Errorf("ended %v before T_kill", o.Kill.Sub(now))
		}
		<-c.Exited()
	})
}

// busyQueries keep a backend working after its postmaster has died.
var busyQueries = map[string]string{
	"DO loop":    `DO $$ BEGIN LOOP PERFORM 1; END LOOP; END $$;`,
	"pipelining": strings.Repeat("SELECT count(*) FROM generate_series(1,100000);\n", 500),
}

// Claim 5.4: the children of a killed postmaster are killed at once, but a server that starts
// afterwards is not.
//
//evidence:c3
func TestOrphansAreSwept(t *testing.T) {
	for name, sql := range busyQueries {
		t.Run(name, func(t *testing.T) {
			c := startServer(t, pgtest.BinDir(t))
			p := identify(t, c.PID())
			orphan := connect(t, c, "", sql)
			g, clock := newGuard(t)
			arm(t, g, newOrder(clock, p, time.Hour, 2*time.Hour, 3*time.Hour))
			if err := syscall.Kill(p.PID, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			orphan.backend.awaitExit(t)
			<-c.Exited()
			// Acknowledged only after the sweep.
			arm(t, g, newOrder(clock, nil, time.Hour, 2*time.Hour, 3*time.Hour))
			c2 := *c
			restart(t, g, &c2)
		})
	}
}

// restart starts the server of c again through the shim and stops it.
func restart(t *testing.T, g *guard.Guard, c *pgtest.Cluster) {
	t.Helper()
	s := startThroughShim(t, g, c)
	if err := g.Attach(t.Context(), s.pid); err != nil {
		t.Fatal(err)
	}
	s.release(t)
	s.awaitReady(t, c)
	if err := syscall.Kill(s.pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if state := s.wait(t); state.ExitCode() != 0 {
		t.Errorf("the server ended: %v", state)
	}
	if err := g.Disarm(t.Context(), nil); err != nil {
		t.Errorf("Disarm: %v", err)
	}
}

// shimmedServer is a server that is started through the shim.
type shimmedServer struct {
	pid   int
	proc  *os.Process
	gate  *os.File
	log   string
	ended chan *os.ProcessState
}

func startThroughShim(t *testing.T, g *guard.Guard, c *pgtest.Cluster) *shimmedServer {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	s := &shimmedServer{gate: w, log: filepath.Join(t.TempDir(), "log"), ended: make(chan *os.ProcessState, 1)}
	log, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	path, args := g.Command([]string{filepath.Join(c.BinDir, "postgres"), "-D", c.DataDir})
	s.proc, err = os.StartProcess(path, args, &os.ProcAttr{
		Dir: c.DataDir, Env: os.Environ(), Files: []*os.File{nil, log, log, r},
		Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.pid = s.proc.Pid
	go func() {
		state, _ := s.proc.Wait()
		s.ended <- state
	}()
	t.Cleanup(func() {
		w.Close()
		_ = s.proc.Signal(syscall.SIGQUIT)
	})
	return s
}

func (s *shimmedServer) release(t *testing.T) {
	t.Helper()
	if _, err := s.gate.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
}

func (s *shimmedServer) wait(t *testing.T) *os.ProcessState {
	t.Helper()
	return await(t, s.ended)
}

func (s *shimmedServer) awaitReady(t *testing.T, c *pgtest.Cluster) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); ; {
		raw, _ := os.ReadFile(filepath.Join(c.DataDir, "postmaster.pid"))
		lines := strings.Split(string(raw), "\n")
		if len(lines) >= 8 && lines[0] == strconv.Itoa(s.pid) && strings.TrimSpace(lines[7]) == "ready" {
			return
		}
		if time.Now().After(end) {
			log, _ := os.ReadFile(s.log)
			t.Fatalf("the server does not get ready:\n%s", log)
		}
	}
}

// Claim 5.3: the shim becomes the server under its own pid only after its byte, and the guard holds
// it before.
//
//evidence:c3
func TestShim(t *testing.T) {
	c := startServer(t, pgtest.BinDir(t))
	c.Stop(t)
	g, clock := newGuard(t)
	t.Run("end of file", func(t *testing.T) {
		s := startThroughShim(t, g, c)
		s.gate.Close()
		if state := s.wait(t); state.ExitCode() != 125 {
			t.Errorf("the shim ended: %v", state)
		}
		if _, err := os.Stat(filepath.Join(c.DataDir, "postmaster.pid")); err == nil {
			t.Error("a server ran")
		}
	})
	t.Run("not armed", func(t *testing.T) {
		s := startThroughShim(t, g, c)
		var refused *guard.RefusedError
		if err := g.Attach(t.Context(), s.pid); !errors.As(err, &refused) {
			t.Errorf("Attach = %v", err)
		}
		s.gate.Close()
		s.wait(t)
	})
	t.Run("fires", func(t *testing.T) {
		arm(t, g, newOrder(clock, nil, time.Hour, time.Hour, time.Hour))
		s := startThroughShim(t, g, c)
		if err := g.Attach(t.Context(), s.pid); err != nil {
			t.Fatal(err)
		}
		s.release(t)
		s.awaitReady(t, c)
		orphan := connect(t, c, "", busyQueries["DO loop"])
		arm(t, g, newOrder(clock, nil, time.Hour, time.Hour, time.Hour)) // it has not been observed yet
		arm(t, g, newOrder(clock, identify(t, s.pid), time.Hour, time.Hour, time.Hour))
		if err := g.Arm(t.Context(), newOrder(clock, nil, time.Hour, time.Hour, time.Hour)); err == nil {
			t.Error("armed for a start beside a server that runs")
		}
		if err := syscall.Kill(s.pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		orphan.backend.awaitExit(t)
		s.wait(t)
	})
}

// agentMain runs this test binary as an agent. It arms its guard for a postmaster, prints the
// guard's pid, and waits to be killed.
func agentMain() {
	var pid int
	var start uint64
	var fast, quit, kill time.Duration
	if _, err := fmt.Sscan(os.Getenv(agentEnv), &pid, &start, &fast, &quit, &kill); err != nil {
		panic(err)
	}
	clock, err := bootclock.New()
	if err != nil {
		panic(err)
	}
	g, err := guard.New(guard.Config{Boottime: clock.Boottime, CountFile: os.Getenv(countEnv)})
	if err != nil {
		panic(err)
	}
	p := identifyProcess(pid)
	now := clock.Now()
	err = g.Arm(context.Background(), ha.FenceOrder{
		Postmaster: &p,
		Fast:       now.Add(fast),
		Quit:       now.Add(quit),
		Kill:       now.Add(kill),
		At:         now,
	})
	if err != nil {
		panic(err)
	}
	fmt.Println(g.Describe())
	select {}
}

const (
	agentEnv = "GUARD_TEST_AGENT"
	countEnv = "GUARD_TEST_COUNT_FILE"
)

// startAgent starts an agent whose guard is armed, and returns both.
func startAgent(t *testing.T, pid int, fast, quit, kill time.Duration) (agent *exec.Cmd, guardPID int) {
	t.Helper()
	agent = exec.Command("/proc/self/exe")
	agent.Env = append(os.Environ(), fmt.Sprintf("%s=%d 0 %d %d %d", agentEnv, pid, fast, quit, kill))
	agent.Stderr = os.Stderr
	agent.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	agent.Stdout = w
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	t.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
	})
	line, err := bufio.NewReader(r).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscanf(line, "guard %d", &guardPID); err != nil {
		t.Fatalf("the agent said %q", line)
	}
	h := openProcess(t, guardPID)
	t.Cleanup(func() { _ = unix.PidfdSendSignal(h.fd, unix.SIGKILL, nil, 0) })
	return agent, guardPID
}

//evidence:c3
func TestAgentIsKilled(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startServer(t, binDir)
		loop := connect(t, c, "", busyQueries["DO loop"])
		agent, guardPID := startAgent(t, c.PID(), 3500*time.Millisecond, 3700*time.Millisecond, 3800*time.Millisecond)
		ended := openProcess(t, guardPID)
		_ = agent.Process.Kill()
		_ = agent.Wait()
		<-c.Exited()
		loop.backend.awaitExit(t)
		ended.awaitExit(t)
	})
}

// Claim 5.6: takeover from a guard that replies, one that is frozen, and one that was killed.
//
//evidence:c3
func TestTakeover(t *testing.T) {
	for _, state := range []string{"alive", "frozen", "killed"} {
		t.Run(state, func(t *testing.T) { takeOver(t, state) })
	}
}

func takeOver(t *testing.T, state string) {
	c := startServer(t, pgtest.BinDir(t))
	agent, old := startAgent(t, c.PID(), time.Minute, 2*time.Minute, 3*time.Minute)
	_ = agent.Process.Kill()
	_ = agent.Wait()
	h := openProcess(t, old)
	switch state {
	case "frozen":
		freeze(t, old)
	case "killed":
		_ = syscall.Kill(old, syscall.SIGKILL)
		h.awaitExit(t)
	}
	g, clock := newGuard(t)
	if state == "alive" {
		g.SetTakeoverTimeout(waitTimeout) // a busy machine must not make the old guard look frozen
		before := g.CountForeignGuards(t.Context(), *identify(t, c.PID()))
		g.Started(*identify(t, c.PID()))
		if after := g.CountForeignGuards(t.Context(), *identify(t, c.PID())); before != 1 || after != 0 {
			t.Errorf("%d guards of other agents are found, and %d for a server of our own", before, after)
		}
		g.Started(postgres.Postmaster{})
	}
	o := newOrder(clock, identify(t, c.PID()), 20*time.Second, 30*time.Second, time.Hour)
	arm(t, g, o)
	h.awaitExit(t)
	r := g.State()
	if got, want := r.Kill, clock.Boottime(o.Kill); got != want {
		t.Errorf("T_kill %v, want the later one, %v", got, want)
	}
	if state == "alive" && r.Fast <= clock.Boottime(o.Fast) {
		t.Errorf("T_fast %v is the new one, though the old one was later", r.Fast)
	}
	if state != "alive" && r.Fast != clock.Boottime(o.Fast) {
		t.Errorf("T_fast %v, want the new one's", r.Fast)
	}
	select {
	case <-c.Exited():
		if state == "alive" {
			t.Error("the server was ended")
		}
	default:
	}
}

// A guard that has fired, and replies, cannot be taken over: Arm is refused, and the old guard
// keeps running. (One that does not reply in time counts as frozen, see TestTakeover.)
func TestTakeoverFromFiredGuard(t *testing.T) {
	skipIfShort(t)
	s := startSignalLog(t)
	pid := s.cmd.Process.Pid
	_, oldPID := startAgent(t, pid, 3300*time.Millisecond, time.Hour, time.Hour)
	old := openProcess(t, oldPID)
	if got := await(t, s.received); got != "INT" {
		t.Fatalf("got %q, want INT", got)
	}
	g, clock := newGuard(t)
	g.SetTakeoverTimeout(waitTimeout) // a busy machine must not make the old guard look frozen
	err := g.Arm(t.Context(), newOrder(clock, identify(t, pid), time.Hour, time.Hour, time.Hour))
	var refused *guard.RefusedError
	if !errors.As(err, &refused) || !refused.Fired || refused.Guard != oldPID {
		t.Errorf("Arm = %v, want a refusal because guard %d has fired", err, oldPID)
	}
	if r := g.Query(t); r.State != guardproc.StateIdle {
		t.Errorf("the new guard is not idle: %+v", r)
	}
	if old.exitsWithin(0) {
		t.Error("the fired guard has exited before its server")
	}
}

// Claim 5.7.
//
//evidence:c3
func TestGuardIsKilled(t *testing.T) {
	g, clock := newGuard(t)
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	old := g.Process()
	if err := syscall.Kill(old, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if l := await(t, g.Lost()); l.Fired {
		t.Errorf("Lost() = %+v", l)
	}
	began := clock.Now()
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	t.Logf("armed again after %v", clock.Now().Sub(began))
	if now := g.Process(); now == old || now == 0 {
		t.Errorf("guard %d after guard %d", now, old)
	}
}

// An agent whose guard is killed at startup starts another one, because nothing may be there to
// restart the agent.
func TestGuardIsKilledWhileItStarts(t *testing.T) {
	dir := t.TempDir()
	program, first, self := filepath.Join(dir, "program"), filepath.Join(dir, "first"), filepath.Join(dir, "self")
	if b, err := os.ReadFile("/proc/self/exe"); err != nil {
		t.Fatal(err)
	} else if err := os.WriteFile(self, b, 0o755); err != nil {
		t.Fatal(err)
	}
	title := fmt.Sprintf("%-*s", guardproc.TitleBytes, guardproc.GuardTitle)
	script := fmt.Sprintf("#!/bin/bash\n[ -e %[1]s ] || { : >%[1]s; kill -9 $$; }\nexec -a %[2]q %[3]s\n",
		first, title, self)
	if err := os.WriteFile(program, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	clock := newClock(t)
	g, err := guard.New(guard.Config{Executable: program, Boottime: clock.Boottime})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	if _, err := os.Stat(first); err != nil {
		t.Error("no guard was killed: ", err)
	}
	if g.Process() == 0 {
		t.Error("there is no guard: ", g.Describe())
	}
}

//evidence:c3
func TestSilentGuardIsReplaced(t *testing.T) {
	g, clock := newGuard(t)
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	old := g.Process()
	h := openProcess(t, old)
	freeze(t, old)
	o := newOrder(clock, p, 2*time.Hour, 2*time.Hour, 2*time.Hour)
	arm(t, g, o)
	h.awaitExit(t)
	if r := g.State(); r.Guard == old || r.Kill != clock.Boottime(o.Kill) {
		t.Errorf("state %+v", r)
	}
}

func TestDisarmedGuardDoesNotFire(t *testing.T) {
	skipIfShort(t)
	g, clock := newGuard(t)
	s := startSignalLog(t)
	p := identify(t, s.cmd.Process.Pid)
	o := newOrder(clock, p, 3200*time.Millisecond, 3300*time.Millisecond, 3400*time.Millisecond)
	arm(t, g, o)
	if err := g.Disarm(t.Context(), nil); err == nil {
		t.Error("the guard released a running server that was reported as down")
	}
	if err := g.Disarm(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, clock.Boottime(o.Kill))
	if r := g.Query(t); r.State != 0 || len(s.received) != 0 {
		t.Errorf("after the deadline: %+v, %d signals", r, len(s.received))
	}
}

// The program's file is replaced under the server, as a package upgrade does, before the postmaster
// dies.
//
//evidence:c3
func TestBinaryIsReplaced(t *testing.T) {
	bin := copiedServer(t, pgtest.BinDir(t))
	c := startServer(t, bin)
	p := identify(t, c.PID())
	orphan := connect(t, c, "", busyQueries["DO loop"])
	g, clock := newGuard(t)
	arm(t, g, newOrder(clock, p, time.Hour, time.Hour, time.Hour))
	if err := os.Rename(filepath.Join(bin, "postgres.new"), filepath.Join(bin, "postgres")); err != nil {
		t.Fatal(err)
	}
	if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", orphan.pid)); !strings.HasSuffix(exe, " (deleted)") {
		t.Fatalf("the backend runs %s", exe)
	}
	_ = syscall.Kill(p.PID, syscall.SIGKILL)
	orphan.backend.awaitExit(t)
	<-c.Exited()
}

// copiedServer is a folder like binDir with a copy of the server in it, and a second one to replace
// it.
func copiedServer(t *testing.T, binDir string) string {
	t.Helper()
	binDir, err := filepath.EvalSymlinks(binDir)
	if err != nil {
		t.Fatal(err)
	}
	// A server that was moved finds its files relative to itself, if its path ends as it did.
	dir := filepath.Join(t.TempDir(), binDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"../lib", "../share", "../../../../share"} { // the last is Debian's
		if _, err := os.Stat(filepath.Join(binDir, path)); err != nil {
			continue
		}
		if err := os.Symlink(filepath.Join(binDir, path), filepath.Join(dir, path)); err != nil {
			t.Fatal(err)
		}
	}
	programs, err := filepath.Glob(filepath.Join(binDir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range programs {
		if filepath.Base(p) != "postgres" {
			if err := os.Symlink(p, filepath.Join(dir, filepath.Base(p))); err != nil {
				t.Fatal(err)
			}
		}
	}
	raw, err := os.ReadFile(filepath.Join(binDir, "postgres"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"postgres", "postgres.new"} {
		if err := os.WriteFile(filepath.Join(dir, name), raw, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
