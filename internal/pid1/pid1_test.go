package pid1

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// initEnv in the environment makes the test binary act as pid 1 of a container, with a script as
// its agent.
const initEnv = "TANIST_TEST_INIT"

func TestMain(m *testing.M) {
	if script := os.Getenv(initEnv); script != "" {
		if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil { // as if it were pid 1
			panic(err)
		}
		os.Exit(runAsInit("/bin/sh", []string{"sh", "-c", script}))
	}
	pgtest.Main(m)
}

// runScriptUnderInit runs a shell script as the agent under runAsInit. Each time that output
// arrives, the next of the signals is sent.
func runScriptUnderInit(t *testing.T, script string, signals ...syscall.Signal) (output string, code int) {
	t.Helper()
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), initEnv+"="+script)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	buffer := make([]byte, 4096)
	for {
		n, err := out.Read(buffer)
		text.Write(buffer[:n])
		if n > 0 && len(signals) > 0 {
			if err := cmd.Process.Signal(signals[0]); err != nil {
				t.Fatal(err)
			}
			signals = signals[1:]
		}
		if err != nil {
			break
		}
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return text.String(), cmd.ProcessState.ExitCode()
}

func TestInitReapsOrphans(t *testing.T) {
	// The grandchild becomes a child of init when its parent exits. Once reaped, it disappears from
	// /proc.
	const script = `
		(sh -c 'exec >/dev/null; read x </proc/sys/kernel/random/uuid' & echo $!) | { read orphan
		i=0; while [ -e /proc/$orphan ] && [ $i -lt 200 ]; do i=$((i+1)); sleep 0.05; done
		[ -e /proc/$orphan ] && echo "not reaped"; echo done; }; exit 7`
	output, code := runScriptUnderInit(t, script)
	if output != "done\n" || code != 7 {
		t.Errorf("exit code %d, output %q", code, output)
	}
}

func TestInitForwardsSignals(t *testing.T) {
	const script = `trap 'echo told; kill $!; exit 5' TERM; sleep 60 >/dev/null & echo ready; wait`
	output, code := runScriptUnderInit(t, script, syscall.SIGTERM)
	if output != "ready\ntold\n" || code != 5 {
		t.Errorf("exit code %d, output %q", code, output)
	}
}

func TestInitExitCodeShowsTheSignal(t *testing.T) {
	if _, code := runScriptUnderInit(t, "kill -9 $$"); code != 137 {
		t.Errorf("exit code %d", code)
	}
}

// leavesServer ends a script that acts as an agent in maintenance mode.
const leavesServer = `; trap 'kill $!; exit 0' TERM; sleep 600 >/dev/null & echo ready; wait`

func TestInitShutsDownTheServerThatTheAgentLeaves(t *testing.T) {
	c := pgtest.Init(t, pgtest.BinDir(t))
	ctl := fmt.Sprintf("%s/pg_ctl --silent -D %s ", c.BinDir, c.DataDir)
	t.Cleanup(func() { _ = exec.Command("sh", "-c", ctl+"stop -m immediate").Run() }) // only if the test fails
	start := fmt.Sprintf("start -l /dev/null -o '-c listen_addresses= -k %s' || exit", c.SocketDir)
	if output, code := runScriptUnderInit(t, ctl+start+leavesServer, syscall.SIGTERM); code != 0 {
		t.Fatalf("exit code %d, output %q", code, output)
	}
	if control := c.Program(t, "pg_controldata", c.DataDir); !strings.Contains(control, " shut down\n") {
		t.Errorf("init has exited without a clean shutdown:\n%s", control)
	}
}

func TestSecondSignalEndsInitsWaitForTheServer(t *testing.T) {
	// This server reports the request to shut down, and runs for as long as init does.
	const server = `env --default-signal=INT sh -c '
		trap "echo asked" INT; echo $$ >postmaster.pid
		while grep -q "^State:.[^Z]" /proc/$0/status; do sleep 0.1; done' $PPID &
		until [ -s postmaster.pid ]; do sleep 0.05; done`
	output, _ := runScriptUnderInit(t, "cd "+t.TempDir()+"; "+server+leavesServer, syscall.SIGTERM, syscall.SIGTERM)
	if output != "ready\nasked\n" {
		t.Errorf("output %q", output)
	}
}
