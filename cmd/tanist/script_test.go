package main

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/tanist-ha/tanist/internal/freeport"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// programEnv in the environment makes the test binary the program itself.
const programEnv = "TANIST_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(programEnv) != "" {
		main()
		return
	}
	pgtest.Main(m)
}

// waitTimeout limits waits that would otherwise hang the tests.
const waitTimeout = 3 * time.Minute

// The scripts in testdata run the program. Commands of their own:
//
//	tanist ARGS...          run it to its end, whatever its exit code
//	code N                  the exit code of the last run
//	port NAME...            put free ports into variables
//	occupy PORT             listen there until the script ends
//	expand FILE             replace $VARIABLES in a file
//	start NAME ARGS...      start it, and leave it running
//	log NAME PATTERN        wait until it has written a line that matches
//	signal NAME SIGNAL      TERM or HUP
//	ended NAME CODE         wait for its end, and compare the exit code
//
// The demo's script has more: see demoCommands.
func TestScripts(t *testing.T) {
	bin := pgtest.BinDir(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			w := &scriptState{agents: map[string]*backgroundAgent{}}
			env.Defer(w.close)
			env.Values[scriptStateKey{}] = w
			env.Setenv("PGBIN", bin)
			return nil
		},
		Cmds: commands(demoCommands),
	})
}

// scriptCommand is a command that scripts can use.
type scriptCommand func(w *scriptState, ts *testscript.TestScript, args []string)

// commands are those of TestScripts, and more.
func commands(more map[string]scriptCommand) map[string]func(*testscript.TestScript, bool, []string) {
	all := map[string]func(*testscript.TestScript, bool, []string){}
	for _, list := range []map[string]scriptCommand{more, {
		"tanist": (*scriptState).run, "code": (*scriptState).checkExitCode, "port": (*scriptState).port,
		"occupy": (*scriptState).occupyPort, "expand": (*scriptState).expand, "start": (*scriptState).start,
		"log": (*scriptState).awaitLog, "signal": (*scriptState).signal, "ended": (*scriptState).awaitExit,
	}} {
		for name, f := range list {
			all[name] = func(ts *testscript.TestScript, neg bool, args []string) {
				if neg {
					ts.Fatalf("! is not supported here")
				}
				f(ts.Value(scriptStateKey{}).(*scriptState), ts, args)
			}
		}
	}
	return all
}

type scriptStateKey struct{}

// scriptState is what one script has started.
type scriptState struct {
	exitCode  int
	agents    map[string]*backgroundAgent
	listeners []net.Listener
}

// backgroundAgent is an agent that a script has left running.
type backgroundAgent struct {
	cmd   *exec.Cmd
	out   io.Closer // our end of its output
	ended chan struct{}

	mu    sync.Mutex
	lines []string
	more  chan struct{} // closed at the next line
}

// logAgents puts what each agent has written into the log of the test.
func (w *scriptState) logAgents(ts *testscript.TestScript) {
	for name, r := range w.agents {
		r.mu.Lock()
		ts.Logf("the output of %s:\n%s", name, strings.Join(r.lines, "\n"))
		r.mu.Unlock()
	}
}

func (w *scriptState) close() {
	for _, r := range w.agents {
		_ = r.cmd.Process.Kill() // it may have ended
		<-r.ended
	}
	for _, l := range w.listeners {
		l.Close()
	}
}

func command(ts *testscript.TestScript, args []string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.Dir = ts.MkAbs(".")
	work := ts.Getenv("WORK")
	cmd.Env = []string{programEnv + "=1", "PATH=" + os.Getenv("PATH"), "HOME=" + work, "TMPDIR=" + work}
	for _, name := range []string{"PATRONI_CONFIGURATION", "PATRONI_NAME", "PATRONI_SCOPE"} {
		if v := ts.Getenv(name); v != "" {
			cmd.Env = append(cmd.Env, name+"="+v)
		}
	}
	return cmd
}

func (w *scriptState) run(ts *testscript.TestScript, args []string) {
	cmd := command(ts, args)
	cmd.Stdout, cmd.Stderr = ts.Stdout(), ts.Stderr()
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		ts.Check(err)
	}
	w.exitCode = cmd.ProcessState.ExitCode()
}

func (w *scriptState) checkExitCode(ts *testscript.TestScript, args []string) {
	if got := strconv.Itoa(w.exitCode); got != args[0] {
		ts.Fatalf("exit code %s, want %s", got, args[0])
	}
}

func (w *scriptState) port(ts *testscript.TestScript, args []string) {
	// Not the kernel's choice: a port in its range may go to any other connection or server.
	ports, err := freeport.Get(len(args))
	ts.Check(err)
	for i, name := range args {
		ts.Setenv(name, strconv.Itoa(ports[i]))
	}
}

func (w *scriptState) occupyPort(ts *testscript.TestScript, args []string) {
	l, err := net.Listen("tcp4", "127.0.0.1:"+args[0])
	ts.Check(err)
	w.listeners = append(w.listeners, l)
}

func (w *scriptState) expand(ts *testscript.TestScript, args []string) {
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(os.Expand(ts.ReadFile(args[0]), ts.Getenv)), 0o644))
}

func (w *scriptState) start(ts *testscript.TestScript, args []string) {
	r := &backgroundAgent{cmd: command(ts, args[1:]), ended: make(chan struct{}), more: make(chan struct{})}
	out, in, err := os.Pipe()
	ts.Check(err)
	r.cmd.Stdout, r.cmd.Stderr = in, in
	// If the tests die, it shuts down cleanly.
	r.cmd.SysProcAttr, r.out = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}, out
	ts.Check(r.cmd.Start())
	in.Close()
	w.agents[args[0]] = r
	go func() { // ends with the process, which holds the other end
		defer close(r.ended)
		defer out.Close()
		r.read(out)
		_ = r.cmd.Wait() // awaitExit checks the exit code
	}()
}

func (r *backgroundAgent) read(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		r.mu.Lock()
		r.lines = append(r.lines, lines.Text())
		close(r.more)
		r.more = make(chan struct{})
		r.mu.Unlock()
	}
}

func (w *scriptState) awaitLog(ts *testscript.TestScript, args []string) {
	r, pattern := w.agents[args[0]], regexp.MustCompile(args[1])
	timeout := time.After(waitTimeout)
	for {
		r.mu.Lock()
		text, more := strings.Join(r.lines, "\n"), r.more
		r.mu.Unlock()
		for _, line := range strings.Split(text, "\n") {
			if pattern.MatchString(line) {
				return
			}
		}
		select {
		case <-more:
		case <-r.ended:
			ts.Fatalf("%s has ended without a line that matches %q:\n%s", args[0], args[1], text)
		case <-timeout:
			ts.Fatalf("%s wrote no line that matches %q:\n%s", args[0], args[1], text)
		}
	}
}

func (w *scriptState) signal(ts *testscript.TestScript, args []string) {
	signals := map[string]syscall.Signal{"TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP}
	ts.Check(w.agents[args[0]].cmd.Process.Signal(signals[args[1]]))
}

func (w *scriptState) awaitExit(ts *testscript.TestScript, args []string) {
	r := w.agents[args[0]]
	select {
	case <-r.ended:
	case <-time.After(waitTimeout):
		ts.Fatalf("%s does not end:\n%s", args[0], strings.Join(r.lines, "\n"))
	}
	if got := strconv.Itoa(r.cmd.ProcessState.ExitCode()); got != args[1] {
		ts.Fatalf("%s ended with %s, want %s:\n%s", args[0], got, args[1], strings.Join(r.lines, "\n"))
	}
}
