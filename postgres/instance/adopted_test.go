package instance

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// TestReloadAfterAgentDeath: an agent writes files and dies before the reload, so the next agent
// reloads. A server that was about to be opened stays closed: only TaskOpen admits clients.
func TestReloadAfterAgentDeath(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.BootstrapUsers = []User{{Name: "client", Password: "client"}}
	n := newNode(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	restartAgent := func() {
		t.Helper()
		n.detach()
		i, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		n.Instance = i
	}
	configure := func(want bool) {
		t.Helper()
		if reloaded, err := n.Reconfigure(t.Context(), cfg.Settings); err != nil || reloaded != want {
			t.Fatalf("reloaded %v, want %v: %v", reloaded, want, err)
		}
	}
	closed := func() bool {
		conn, err := n.cfg.Connector.Connect(t.Context(), postgres.ConnectParams{
			Conninfo: session.Role{Username: "client", Password: "client"}.Conninfo("127.0.0.1", cfg.Port, "postgres"),
		})
		if err == nil {
			sqlresult.Close(conn)
		}
		return sqlresult.Code(err) == postgres.CodeInvalidAuth
	}

	if err := n.conf.BeginOpening(); err != nil {
		t.Fatal(err)
	}
	restartAgent()
	configure(false)
	n.ReloadNext()
	configure(true)
	if !n.observe().Closed || !closed() {
		t.Errorf("a server that was not opened yet: %+v", n.observe())
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if n.observe().Closed || closed() {
		t.Errorf("after it was opened: %+v", n.observe())
	}

	cfg.Settings.Parameters["work_mem"] = "9MB"
	n.conf.Set(cfg.Settings)
	if changed, err := n.conf.Adapt(t.Context()); err != nil || !changed {
		t.Fatal(changed, err)
	}
	restartAgent()
	configure(true)
	if got := n.sql("SHOW work_mem"); got != "9MB" {
		t.Errorf("work_mem is %s", got)
	}
	restartAgent()
	configure(false)
	if disk.SurelyExists(n.conf.HBAPath()+".shut") || !strings.Contains(n.sql("SHOW hba_file"), cfg.DataDir) {
		t.Error("something is left of the opening")
	}
}

// PostgreSQL starts no standby on WAL of that level, and a server that is down begins as one.
func TestAdoptMinimalWALLevel(t *testing.T) {
	tier.NeedAll(t)
	for _, mode := range []postgres.StopMode{postgres.StopFast, postgres.StopImmediate} {
		t.Run(string(mode), func(t *testing.T) {
			cfg := testConfig(t, needServer(t), "a")
			cfg.Settings.Controlled["wal_level"], cfg.Settings.Controlled["max_wal_senders"] = "minimal", "0"
			n := newPrimary(t, cfg)
			n.sql("CREATE TABLE public.kept AS SELECT generate_series(1, 100000)")
			n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: mode})
			s := n.settings()
			s.Controlled["wal_level"], s.Controlled["max_wal_senders"] = "replica", "5"
			n.conf.Set(s)
			n.mustRun(postgres.Task{Kind: postgres.TaskStart})
			if got := n.sql("SELECT pg_is_in_recovery() || ' ' || count(*) FROM public.kept"); got != "true 100000" {
				t.Errorf("in recovery, and rows: %s", got)
			}
		})
	}
}

// pg_resetwal moves the WAL position forward, so only an operator may let the member run again.
func TestResetWALStartsOnlyAfterTheRemedy(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.sql("CREATE TABLE public.kept AS SELECT 1")
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopFast})
	n.tool("pg_resetwal", n.cfg.DataDir)
	var hint string
	for range 2 { // the first attempt changes pg_control
		_, err := n.tryRun(postgres.Task{Kind: postgres.TaskStart})
		if err == nil || !strings.Contains(err.Error(), "pg_resetwal") {
			t.Fatalf("the start: %v", err)
		}
		_, hint = hinted.Split(err.Error())
	}
	_, command, _ := strings.Cut(hint, ": ")
	command = strings.Replace(command, "BINDIR", filepath.Dir(n.programs.Path("postgres")), 1)
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart})
	if got := n.sql("SELECT count(*) FROM public.kept"); got != "1" {
		t.Errorf("%s rows", got)
	}
}
