package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/operate/clusterfile"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

const asExample = "RUN_AS_EXAMPLE"

func TestMain(m *testing.M) {
	if os.Getenv(asExample) != "" {
		main()
		return
	}
	pgtest.Main(m)
}

func TestCreateJoinAndReexec(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd and PostgreSQL")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	t.Chdir(t.TempDir())
	install(t)
	t.Setenv(asExample, "1")
	t.Setenv("PATRONI_POSTGRESQL_BIN_DIR", pgtest.BinDir(t))
	for _, server := range []string{"RESTAPI", "POSTGRESQL", "EMBEDETCD_PEER", "EMBEDETCD_CLIENT"} {
		t.Setenv("PATRONI_"+server+"_LISTEN", fmt.Sprint("127.0.0.2:", pgtest.FreePort(t)))
	}
	setUp(t, "a", "-address", "127.0.0.2", "-init", "batman")
	start(t, "a", cancel)
	cluster, err := clusterfile.Open(ctx, "a.yml", clusterfile.Options{})
	check(t, err)
	defer cluster.Close()
	await(ctx, t, cluster, "a", "running")

	token, _, err := cluster.CreateToken(ctx, operate.CreateTokenOptions{})
	check(t, err)
	t.Setenv("TOKEN", token)
	out := setUp(t, "b", "-address", "127.0.0.3", "-join", os.Getenv("PATRONI_RESTAPI_LISTEN"))
	if !strings.Contains(out, "host lists and HAProxy's configuration") {
		t.Errorf("the join does not say that clients lack the new host:\n%s", out)
	}
	pid := start(t, "b", cancel)
	await(ctx, t, cluster, "b", "streaming")

	// A reexec is refused unless the new binary starts well within ttl. With the race detector, on
	// a busy machine, that takes seconds.
	check(t, cluster.EditConfig(ctx, operate.EditConfigOptions{Patch: []byte(`{"ttl": 120}`)}))
	install(t)
	check(t, cluster.Reexec(ctx, operate.ReexecOptions{Members: []string{"b"}}))
	if binary, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); !strings.HasSuffix(binary, "/myagent") {
		t.Errorf("after the reexec, b runs %q: %v", binary, err)
	}
}

// install puts a new copy of this binary in place, as a package upgrade does.
func install(t *testing.T) {
	binary, err := os.ReadFile("/proc/self/exe")
	check(t, err)
	check(t, files.Replace("myagent", binary, 0o700))
}

func example(t *testing.T, name string, args ...string) *exec.Cmd {
	cmd := exec.Command("./myagent", append([]string{"-config", name + ".yml"}, args...)...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	return cmd
}

func setUp(t *testing.T, name string, args ...string) string {
	cmd := example(t, name, append(args, "-name", name, "-data-dir", name, "-socket-dir", t.TempDir())...)
	cmd.Stdout, cmd.Stderr = nil, nil
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	check(t, err)
	return string(out)
}

// shareMachine keeps a member away from the machine's watchdog. A member that joins inherits that.
func shareMachine(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	check(t, err)
	if !strings.Contains(string(text), "\nwatchdog:") {
		check(t, os.WriteFile(file, append(text, "watchdog: {mode: 'off'}\n"...), 0o600))
	}
}

func start(t *testing.T, name string, onExit func()) (pid int) {
	shareMachine(t, name+".yml")
	agent, exited := example(t, name), make(chan error, 1)
	check(t, agent.Start())
	go func() { exited <- agent.Wait(); onExit() }()
	t.Cleanup(func() {
		check(t, agent.Process.Signal(syscall.SIGTERM))
		check(t, <-exited)
		if _, err := os.Stat(name + "/postmaster.pid"); err == nil {
			t.Errorf("PostgreSQL is still running after a clean shutdown of %s", name)
		}
	})
	return agent.Process.Pid
}

func await(ctx context.Context, t *testing.T, cluster *clusterfile.Cluster, name, state string) {
	for tick := time.Tick(200 * time.Millisecond); ; <-tick {
		o, err := cluster.Overview(ctx)
		if err == nil && o.Leader != "" && slices.ContainsFunc(o.Members, func(m operate.Member) bool {
			return m.Name == name && m.State == state && strings.HasPrefix(m.APIURL, "https://")
		}) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%s is not %s with TLS: %+v, %v", name, state, o, err)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
