package instance

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// idleParentMark makes the test binary act like an init process that reaps no children. It runs a
// program, reports how that ended, and keeps its orphans as zombies until its input ends.
const idleParentMark = "idle-parent"

func idleParent(argv []string) (code int) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 3
	}
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		_, _ = os.Stderr.Write(out)
		return 4
	}
	_, _ = os.Stdout.WriteString("done\n")
	_, _ = io.Copy(io.Discard, os.Stdin)
	return 0
}

// underIdleParent runs a program whose orphans nobody reaps while the test lasts.
func underIdleParent(t *testing.T, argv ...string) {
	t.Helper()
	cmd := exec.Command("/proc/self/exe", append([]string{idleParentMark}, argv...)...)
	cmd.Stderr = os.Stderr
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err1 != nil || err2 != nil || cmd.Start() != nil {
		t.Fatal("start the idle parent")
	}
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
	})
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "done\n" {
		t.Fatalf("%v: %q, %v", argv, line, err)
	}
}

// TestZombiePostmaster: a restarted agent is not the parent of its server. A killed postmaster
// stays a zombie until its parent reaps it, and PostgreSQL takes the pid in its lock files for a
// live server.
//
//evidence:c8
func TestZombiePostmaster(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	second := filepath.Join(cfg.Settings.Parameters[conf.SocketDirectories], "second")
	if err := os.Mkdir(second, 0o700); err != nil {
		t.Fatal(err)
	}
	cfg.Settings.Parameters[conf.SocketDirectories] += `, "` + second + `"`
	a := newPrimary(t, cfg)
	a.sql("CREATE TABLE public.kept (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.detach()
	underIdleParent(t, filepath.Join(cfg.BinDir, "pg_ctl"), "-D", cfg.DataDir, "-l", cfg.DataDir+".log", "-w", "start")

	a = newNode(t, cfg)
	pid := a.observe().Postmaster.PID
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	a.awaitExit()
	if p, err := proc.Read(pid); err != nil || !p.Zombie() {
		t.Fatalf("it is no zombie: this test proves nothing (%+v, %v)", p, err)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	if got := a.sql("SELECT count(*) FROM public.kept"); got != "0" {
		t.Errorf("after the restart: %s", got)
	}
}
