package instance

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// TestStopWithClientsThatHang stops a server cleanly while two replication clients do not read: a
// logical consumer that is not a member, and a member's receiver. wal_sender_timeout is disabled.
//
//evidence:c15
func TestStopWithClientsThatHang(t *testing.T) {
	t.Parallel()
	for _, titles := range []string{"on", "off"} {
		t.Run("titles "+titles, func(t *testing.T) { stopWithClientsThatHang(t, titles) })
	}
}

func stopWithClientsThatHang(t *testing.T, titles string) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	cfg.Settings.Parameters["wal_sender_timeout"] = "0"
	cfg.Settings.Parameters["update_process_title"] = titles
	cfg.Settings.HBA = append(cfg.Settings.HBA, "local replication all trust")
	n := newPrimary(t, cfg)
	n.sql("CREATE TABLE public.t (x int)")
	common := []string{
		"-h", cfg.Settings.Parameters["unix_socket_directories"],
		"-p", strconv.Itoa(n.cfg.Port),
		"-U", "postgres",
		"-w",
	}
	create := exec.Command(
		filepath.Join(cfg.BinDir, "pg_recvlogical"),
		append(common, "-d", "postgres", "-S", "cdc", "--create-slot", "-P", "test_decoding")...,
	)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create the slot: %v: %s", err, out)
	}
	logical := startReplicationClient(
		t, n, "pg_recvlogical", append(common, "-d", "postgres", "-S", "cdc", "--start", "-f", os.DevNull),
		"cdc",
	)
	member := startReplicationClient(t, n, "pg_receivewal", append(common, "-D", t.TempDir()), "b")
	for _, c := range []*exec.Cmd{logical, member} {
		if err := c.Process.Signal(unix.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	n.sql("INSERT INTO public.t SELECT generate_series(1, 300000)")

	began := time.Now()
	out := n.mustRun(postgres.Task{
		Kind:      postgres.TaskStop,
		Stop:      postgres.StopFast,
		Receivers: []string{"b"},
		Patience:  2 * time.Second,
	})
	took := time.Since(began)
	if !out.Clean || out.End == 0 {
		t.Errorf("outcome %+v, want an orderly end", out)
	}
	if took < 2*time.Second {
		t.Errorf("the member's receiver was waited for for %s only", took)
	}
	var reported []string
	for _, p := range n.phases {
		reported = append(reported, p.Text)
	}
	for _, name := range []string{"cdc (user postgres", "b (user postgres"} {
		if !strings.Contains(strings.Join(reported, "\n"), name) {
			t.Errorf("the task does not name the client %q: %q", name, reported)
		}
	}
}

// startReplicationClient starts a replication client with that name, and waits until it streams.
func startReplicationClient(t *testing.T, n *node, program string, args []string, name string) *exec.Cmd {
	t.Helper()
	c := exec.Command(filepath.Join(n.cfg.BinDir, program), args...)
	c.Env = append(os.Environ(), "PGAPPNAME="+name)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	n.eventually(name+" streams", func(o postgres.Observation) bool {
		for _, s := range o.SQL.Senders {
			if s.Application == name && s.State == "streaming" {
				return true
			}
		}
		return false
	})
	return c
}

// TestSyncSettlesBesideLogicalSender: an idle logical sender has another wait event than a physical
// one.
func TestSyncSettlesBesideLogicalSender(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Controlled["wal_level"] = "logical"
	cfg.Settings.Parameters["synchronous_standby_names"] = "listed"
	n := newPrimary(t, cfg)
	for _, name := range []string{"listed", "other"} {
		n.sql("SELECT pg_create_logical_replication_slot('" + name + "', 'test_decoding')")
		startReplicationClient(t, n, "pg_recvlogical", []string{
			"-h", cfg.Settings.Parameters["unix_socket_directories"],
			"-p", strconv.Itoa(n.cfg.Port), "-U", "postgres", "-w", "-d", "postgres", "-S", name,
			"--start", "-F", "1", "-s", "1", "-f", filepath.Join(t.TempDir(), name),
		}, name)
	}
	n.eventually("settled with a listed consumer", func(o postgres.Observation) bool {
		counts := func(s postgres.Sender) bool { return s.SyncPriority > 0 }
		return o.SQL != nil && o.SQL.SyncSettled && slices.ContainsFunc(o.SQL.Senders, counts)
	})
}
