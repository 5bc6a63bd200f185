//go:build linux

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// fakeWatchdog is a named pipe that stands in for a node's watchdog. It records what the agent
// writes.
type fakeWatchdog struct {
	path string
	file *os.File
	done sync.WaitGroup

	mu      sync.Mutex
	written string
}

// newFakeWatchdog makes the pipe and reads it until the test ends.
func newFakeWatchdog(t *testing.T, path string) *fakeWatchdog {
	t.Helper()
	if err := unix.Mkfifo(path, 0o666); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o666); err != nil { // whatever the umask says
		t.Fatal(err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK, 0) // needs no writer to be opened, and Close ends a read
	if err != nil {
		t.Fatal(err)
	}
	d := &fakeWatchdog{path: path, file: f}
	d.done.Go(func() {
		buf := make([]byte, 4096)
		for {
			n, err := f.Read(buf)
			d.mu.Lock()
			d.written += string(buf[:n])
			d.mu.Unlock()
			if err != nil {
				return
			}
		}
	})
	t.Cleanup(func() { f.Close(); d.done.Wait() })
	return d
}

func (d *fakeWatchdog) received() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.written
}

// awaitWrites waits until everything written to the device, from the given offset on, matches
// pattern.
func (d *fakeWatchdog) awaitWrites(c *cluster, what string, from int, pattern string) {
	c.t.Helper()
	re := regexp.MustCompile("^(?:" + pattern + ")$")
	eventually(c.t, what, func() (bool, string) {
		written := d.received()[from:]
		return re.MatchString(written), written
	})
}

// startWithWatchdogs starts agents whose watchdog is required and is a named pipe.
func startWithWatchdogs(
	t *testing.T, nodes int, layout testcluster.Layout,
) (*cluster, map[*testcluster.Node]*fakeWatchdog) {
	c := newCluster(t, testcluster.Options{Nodes: nodes, Layout: layout,
		Dynamic: map[string]any{
			"ttl": 10, "loop_wait": 2, "retry_timeout": 3, "tanist": map[string]any{"minimum_ttl": 5},
		},
		Config: func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
			cfg, err := testcluster.BaseConfig(c, n)
			cfg["watchdog"] = map[string]any{
				"mode": "required", "driver": "testing", "safety_margin": 4, "device": filepath.Join(n.Dir, "watchdog"),
			}
			return cfg, err
		}})
	devices := map[*testcluster.Node]*fakeWatchdog{}
	for _, n := range c.Nodes {
		devices[n] = newFakeWatchdog(t, filepath.Join(n.Dir, "watchdog"))
	}
	c.must(c.StartAll())
	return c, devices
}

// TestWatchdog checks everything that the agents would send to a real device.
//
//evidence:c3
func TestWatchdog(t *testing.T) {
	c, devices := startWithWatchdogs(t, 2, testcluster.Loopback)
	first := c.awaitHealthy()
	second := c.standby(first)
	one, two := devices[first], devices[second]

	one.awaitWrites(c, "the leader's watchdog counts ttl less margin, and is kept alive", 0, `Ctimeout=6\n1{3,}`)
	if written := two.received(); written != "" {
		t.Errorf("the standby's watchdog received %q", written)
	}
	out := c.ctl("explain", c.Scope, first.Name)
	if !strings.Contains(out, "(testing), armed: the machine is reset 6s after it was last kept alive") {
		t.Errorf("explain does not show the watchdog:\n%s", out)
	}

	eventually(t, "list shows it", func() (bool, string) {
		out := c.ctl("list")
		return strings.Contains(out, "Watchdog: armed on "+first.Name), out
	})

	c.mustDo(func(ctx context.Context) error { return c.PatchConfig(ctx, map[string]any{"ttl": 12}) })
	one.awaitWrites(c, "another ttl changes what it counts", 0, `Ctimeout=6\n1+Ctimeout=8\n1{2,}`)

	c.ctl("pause", "--wait")
	one.awaitWrites(c, "it is stopped in maintenance mode", 0, `Ctimeout=6\n1+Ctimeout=8\n1+V`)
	paused := len(one.received())
	c.ctl("resume", "--wait")
	one.awaitWrites(c, "it is armed again afterwards", paused, `Ctimeout=8\n1{2,}`)

	c.mustDo(func(ctx context.Context) error { return c.Switchover(ctx, first, second) })
	one.awaitWrites(c, "it is stopped when nothing can write any more", paused, `Ctimeout=8\n1+V`)
	two.awaitWrites(c, "the new leader's is armed", 0, `Ctimeout=8\n1{2,}`)

	// A node that cannot arm it does not lead, and says so.
	c.must(os.Remove(one.path))
	eventually(t, first.Name+" says that its watchdog fails", func() (bool, string) {
		_, reply, err := first.REST(t.Context(), "GET", "/patroni", nil)
		return err == nil && strings.Contains(reply, `"watchdog_failed":true`), reply
	})
	code, reply, err := second.REST(t.Context(), "POST", "/failover", map[string]any{"candidate": first.Name})
	if err != nil || code != 412 {
		t.Errorf("a failover to a node without its watchdog: %d %s %v", code, reply, err)
	}
	c.must(unix.Mkfifo(one.path, 0o666))
	c.must(os.Chmod(one.path, 0o666))
	again, err := os.OpenFile(one.path, os.O_RDWR|unix.O_NONBLOCK, 0)
	c.must(err)
	defer again.Close()

	// A frozen agent sends no keepalives. The guard stops the server, and the other node leads.
	c.must(second.FreezeAgent())
	frozen := len(two.received())
	if leader := c.awaitNewLeader(second); leader != first {
		t.Errorf("%s leads", leader.Name)
	}
	// One keepalive may have been on its way when the signal was sent.
	written := two.received()[frozen:]
	if written != "" && written != "1" {
		t.Errorf("a frozen agent tells its watchdog %q", written)
	}
	frozen += len(written)
	c.must(second.ThawAgent())
	two.awaitWrites(c, "it is stopped once it is seen that nothing can write", frozen, `V`)
	c.awaitHealthy()

	buf := make([]byte, 4096)
	c.mustDo(first.Stop)
	n, err := again.Read(buf)
	if written := string(buf[:n]); err != nil || !regexp.MustCompile(`^Ctimeout=8\n1+V$`).MatchString(written) {
		t.Errorf("an agent that ends in order has sent its watchdog %q, %v", written, err)
	}
}

// Only a synchronous standby can take over, so it must be one that can arm its watchdog. But
// commits must not wait for such a standby to catch up.
func TestSynchronousStandbyLosesItsWatchdog(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c, devices := startWithWatchdogs(t, 3, testcluster.Namespaces)
	leader := c.awaitHealthy()
	c.mustDo(func(ctx context.Context) error { return c.PatchConfig(ctx, map[string]any{"synchronous_mode": true}) })
	unfit, fit := c.standbys(leader)
	if c.syncStandby() != unfit {
		unfit, fit = fit, unfit
	}

	c.must(fit.Throttle(8))
	c.query(leader, "select pg_logical_emit_message(true, '', repeat('x', 1000000)) from generate_series(1, 80)")
	c.must(os.Remove(devices[unfit].path))
	c.awaitLogLine(unfit, "watchdog-failed")
	c.catchesUpAsynchronously(leader, fit, 10<<20)
	c.must(fit.Throttle(0))

	c.awaitSyncKey("another standby is synchronous", func(value string) bool {
		return strings.Contains(value, `"sync_standby":"`+fit.Name+`"`)
	})
	c.writeAndAwait(leader, "confirmed", fit)
	c.mustDo(leader.KillHost)
	if next := c.awaitNewLeader(leader); next != fit {
		t.Errorf("%s leads, and not the synchronous standby %s", next.Name, fit.Name)
	}
}

// catchesUpAsynchronously checks that no commit waits for a standby while it receives that much.
func (c *cluster) catchesUpAsynchronously(leader, standby *testcluster.Node, bytes int) {
	c.t.Helper()
	row := " from pg_stat_replication where application_name = '" + standby.Name + "'"
	goal := c.query(leader, fmt.Sprintf("select flush_lsn + %d", bytes)+row)
	eventually(c.t, standby.Name+" reaches "+goal, func() (bool, string) {
		if names := c.query(leader, "show synchronous_standby_names"); strings.Contains(names, standby.Name) {
			c.t.Fatalf("commits wait for %s, which lags", names)
		}
		return c.query(leader, "select (flush_lsn >= '"+goal+"')::text"+row) == "true", "it has not"
	})
}
