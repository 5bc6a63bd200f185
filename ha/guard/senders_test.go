package guard_test

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// A replication client that does not read keeps a server from its last checkpoint, for ever without
// a wal_sender_timeout. Its guard waits for it until a second after T_kill.
func TestClientThatDoesNotRead(t *testing.T) {
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		c := startServer(t, binDir)
		c.Query(t, "ALTER SYSTEM SET wal_sender_timeout = 0")
		c.Query(t, "SELECT pg_reload_conf()")
		client := exec.Command(filepath.Join(binDir, "pg_receivewal"), "-D", t.TempDir(), "-d", c.ConnString("postgres"))
		if err := client.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Process.Kill(); _ = client.Wait() })
		for end := time.Now().Add(time.Minute); c.Query(t, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") != "1"; {
			if time.Now().After(end) {
				t.Fatal("pg_receivewal does not stream")
			}
		}
		if err := client.Process.Signal(unix.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		c.Query(t, "CREATE TABLE t AS SELECT generate_series(1, 300000)") // more than fits on the way
		g, clock := newGuard(t)
		o := order(clock, identify(t, c.PID()), 3300*time.Millisecond, 3600*time.Millisecond, 3800*time.Millisecond)
		arm(t, g, o)
		<-c.Exited() // in order, unless the guard had no processor to look at it: then it was killed
	})
}
