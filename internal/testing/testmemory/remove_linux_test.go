package testmemory_test

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testmemory"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// TestRemove checks that the memory of a killed server is removed, and that of another server is
// not.
func TestRemove(t *testing.T) {
	if testing.Short() {
		t.Skip("starts PostgreSQL servers")
	}
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		killed, left := startServer(t, binDir)
		_, kept := startServer(t, binDir)
		want := kept()
		if err := unix.Kill(killed.PID(), unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		killed.Ended(t)
		if n := left(); n < 2 {
			t.Fatalf("the killed server left %d segments, want one of each kind or more", n)
		}
		testmemory.Remove(killed.DataDir)
		if left() != 0 || kept() != want {
			t.Errorf("the killed server has %d segments; its neighbor has %d of %d", left(), kept(), want)
		}
	})
}

// startServer starts a server. The returned function counts how many of the segments that a backend
// had mapped still exist.
func startServer(t *testing.T, binDir string) (*pgtest.Cluster, func() int) {
	c := pgtest.Init(t, binDir)
	c.Start(t)
	maps := c.Query(t, "SELECT pg_read_file('/proc/self/maps')")
	return c, func() (n int) {
		for _, file := range regexp.MustCompile(`/dev/shm/\S+`).FindAllString(maps, -1) {
			if _, err := os.Stat(file); err == nil {
				n++
			}
		}
		for _, m := range regexp.MustCompile(`/SYSV(\w+)`).FindAllStringSubmatch(maps, -1) {
			key, _ := strconv.ParseUint(m[1], 16, 32)
			if _, err := unix.SysvShmGet(int(int32(key)), 0, 0); err == nil {
				n++
			}
		}
		return n
	}
}
