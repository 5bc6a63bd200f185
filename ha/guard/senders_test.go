package guard_test

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// A replication client that does not read blocks the server's last checkpoint, forever if there is
// no wal_sender_timeout. The guard waits for it until a second after T_kill.
//
//evidence:c15
func TestClientThatDoesNotRead(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startServer(t, binDir)
		c.Query(t, "ALTER SYSTEM SET wal_sender_timeout = 0")
		c.Query(t, "SELECT pg_reload_conf()")
		client := exec.Command(filepath.Join(binDir, "pg_receivewal"),
			"-D", t.TempDir(), "-d", c.ConnString("postgres"))
		if err := client.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Process.Kill(); _ = client.Wait() })
		const countStreaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
		for end := time.Now().Add(time.Minute); c.Query(t, countStreaming) != "1"; {
			if time.Now().After(end) {
				t.Fatal("pg_receivewal does not stream")
			}
		}
		if err := client.Process.Signal(unix.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		c.Query(t, "CREATE TABLE t AS SELECT generate_series(1, 300000)") // overfills the buffers
		g, clock := newGuard(t)
		o := newOrder(clock, identify(t, c.PID()), 3300*time.Millisecond, 3600*time.Millisecond, 3800*time.Millisecond)
		arm(t, g, o)
		// The shutdown is clean, unless the guard got no CPU to observe the server and killed it.
		select {
		case <-c.Exited():
		case <-time.After(waitTimeout):
			t.Fatalf("the server still waits for its client:\n%s", c.Log())
		}
		if now := clock.Now(); now.Before(o.Quit) {
			t.Errorf("the server exited %v before T_quit:\n%s", o.Quit.Sub(now), c.Log())
		}
	})
}
