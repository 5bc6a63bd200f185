package instance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

//tier:core
func TestBootstrapStaysClosedUntilOpened(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.BootstrapUsers = []User{
		{Name: "admin", Password: "admin", Options: []string{"createrole", "createdb"}},
		// The agent's own roles are left out.
		{Name: "replicator", Password: "stale", Options: []string{"createdb"}},
		{Name: "rewinder", Options: []string{"rewind"}},
	}
	cfg.InitDB = append(cfg.InitDB, "--username=another")
	script := filepath.Join(filepath.Dir(cfg.DataDir), "post.sh")
	mustWrite(t, script, "#!/bin/sh\nexec "+cfg.BinDir+"/psql -X -d \"$1\" -c 'CREATE TABLE made (n int)'\n")
	cfg.PostBootstrap = script
	n := newNode(t, cfg)

	if got := n.observe().DataDir; got != postgres.DataDirEmpty {
		t.Fatalf("data directory is %s", got)
	}
	out := n.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	o := n.observe()
	if !o.Closed || o.SQL == nil || o.SQL.InRecovery || o.Accepting != postgres.AcceptingYes {
		t.Fatalf("after bootstrap: %+v, SQL %+v", o, o.SQL)
	}
	if out.SystemID == "" || out.SystemID != o.Control.SystemID || o.SQL.Timeline != 1 || o.SQL.Flush == 0 {
		t.Errorf("outcome %+v, observation %+v %+v", out, o.Control, o.SQL)
	}
	login := func() error {
		ctx, cancel := testContext()
		defer cancel()
		conn, err := n.cfg.Connector.Connect(ctx, postgres.ConnectParams{
			Conninfo: session.Role{Username: "admin", Password: "admin"}.Conninfo("127.0.0.1", cfg.Port, "postgres"),
		})
		if err == nil {
			sqlresult.Close(conn)
		}
		return err
	}
	if code := sqlresult.Code(login()); code != postgres.CodeInvalidAuth {
		t.Fatalf("a client at the closed server: %v", login())
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if err := login(); err != nil {
		t.Fatalf("a client at the open server: %v", err)
	}
	if n.observe().Closed {
		t.Error("still closed")
	}
	got := n.sql(
		"SELECT rolname, rolcreatedb, rolreplication FROM pg_roles WHERE rolname IN ('admin', 'replicator', 'rewinder') ORDER BY 1",
	)
	if diff := cmp.Diff("admin|t|f\nreplicator|f|t\nrewinder|f|f", got); diff != "" {
		t.Error(diff)
	}
	if got := n.sql("SELECT count(*) FROM public.made"); got != "0" {
		t.Errorf("table of post_bootstrap: %s", got)
	}
	if got := n.sql("SELECT has_function_privilege('rewinder', 'pg_read_binary_file(text)', 'execute')"); got != "t" {
		t.Error("the rewind role lacks its grants")
	}
	if log, _ := os.ReadFile(n.cfg.LogFile); strings.Contains(string(log), "secret") {
		t.Error("a password is in the server's log")
	}
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "not empty")
}

func TestBootstrapFailure(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.PostBootstrap = "sh -c 'echo no such luck; exit 3'"
	n := newNode(t, cfg)
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "post_bootstrap", "exit status 3", "no such luck")
	o := n.observe()
	if o.DataDir != postgres.DataDirUnfinished || o.Unfinished != postgres.TaskBootstrap || !o.Closed {
		t.Errorf("after a failed bootstrap: %+v", o)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
	n.mustRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	if o := n.observe(); o.DataDir != postgres.DataDirEmpty {
		t.Errorf("after the wipe: %+v", o)
	}
	if !disk.SurelyExists(n.cfg.DataDir + ".failed/PG_VERSION") {
		t.Error("the failed directory was not kept")
	}
}

func TestBootstrapWithInitdbsAccessRules(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.HBA = nil
	cfg.BootstrapHBA = []string{"host replication replicator 127.0.0.1/32 scram-sha-256"}
	n := newPrimary(t, cfg)
	raw, err := os.ReadFile(n.conf.HBAPath())
	if err != nil {
		t.Fatal(err)
	}
	s := string(raw)
	hasRules := strings.Contains(s, cfg.BootstrapHBA[0]) && strings.Contains(s, "127.0.0.1/32            scram-sha-256")
	if !hasRules || strings.HasPrefix(s, conf.ClosedMark) {
		t.Errorf("pg_hba.conf:\n%s", s)
	}
}

func TestOpenRefusesBrokenAccessRules(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.HBA = []string{"host all all nonsense"}
	n := newNode(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskOpen})
	wantError(t, err, "pg_hba.conf has an error", "line 2")
	if !n.observe().Closed {
		t.Error("the server counts as open")
	}
}

// TestUserAccessFilesAreRestored: a bootstrap replaces the access files in the user's folder. They
// are restored when the server is opened, or when the bootstrap fails and the node becomes a
// replica.
func TestUserAccessFilesAreRestored(t *testing.T) {
	const ident = "people joe postgres\n"
	hba := strings.Join(testSettings("").HBA, "\n") + "\n"
	with := func(name string) Config {
		cfg := testConfig(t, pgtest.BinDir(t), name)
		cfg.ConfigDir = filepath.Join(t.TempDir(), "etc")
		cfg.Settings.HBA = nil
		mustWrite(t, cfg.ConfigDir+"/pg_hba.conf", hba)
		mustWrite(t, cfg.ConfigDir+"/pg_ident.conf", ident)
		return cfg
	}
	check := func(n *node) {
		t.Helper()
		h, _ := os.ReadFile(n.conf.HBAPath())
		i, _ := os.ReadFile(n.cfg.ConfigDir + "/pg_ident.conf")
		if n.observe().Closed || !strings.HasPrefix(string(h), hba) || string(i) != ident {
			t.Errorf("%s: closed %v, pg_hba.conf %q, pg_ident.conf %q", n.cfg.Name, n.observe().Closed, h, i)
		}
	}
	needServer(t)
	a := newNode(t, with("a"))
	a.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	// The machine dies while the server is opened: one file is open, the other is closed.
	if err := a.Kill("test"); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, a.cfg.ConfigDir+"/pg_ident.conf", ident)
	for _, held := range []bool{false, true} {
		a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: held})
		if o := a.observe(); !o.Closed || o.SQL == nil {
			t.Fatalf("the closed server after its start: %+v", o)
		}
		a.mustRun(postgres.Task{Kind: postgres.TaskStop})
		mustWrite(t, a.cfg.ConfigDir+"/pg_ident.conf", ident)
	}
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	a.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	check(a)

	cfg := with("b")
	cfg.PostBootstrap = "false"
	b := newNode(t, cfg)
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "post_bootstrap")
	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	b.mustRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	b.awaitStreaming()
	check(b)
}
