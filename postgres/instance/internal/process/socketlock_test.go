package process

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// TestStaleLocks says which locks of a socket are taken for stale.
func TestStaleLocks(t *testing.T) {
	dir, err := os.MkdirTemp("", "s")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	k := New(Config{Data: &datadir.Dir{Path: filepath.Join(dir, "data"), Programs: &program.Set{}}})
	lock := filepath.Join(dir, ".s.PGSQL.5432.lock")
	write := func(content string) {
		if err := os.WriteFile(lock, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, content string
		age           time.Duration
		stale         bool
	}{
		{"of another program", strconv.Itoa(os.Getpid()) + "\n/data\n", 0, true},
		{"empty for a while", "", time.Minute, true},
		{"empty, and the clock was set back", "", -time.Hour, true},
		{"empty, as it was made this moment", "", 0, false},
	} {
		write(c.content)
		if made := time.Now().Add(-c.age); c.age != 0 {
			if err := os.Chtimes(lock, made, made); err != nil {
				t.Fatal(err)
			}
		}
		if why := k.staleLock(lock); (why != "") != c.stale {
			t.Errorf("%s: stale because %q", c.name, why)
		}
	}
	l, err := net.Listen("unix", filepath.Join(dir, ".s.PGSQL.5432"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	write(strconv.Itoa(os.Getpid()) + "\n/data\n") // the pid is of another container
	if why := k.staleLock(lock); why != "" {
		t.Errorf("somebody listens, and the lock is stale because %q", why)
	}
}
