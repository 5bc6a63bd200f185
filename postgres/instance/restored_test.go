package instance

import (
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestRestoredByHand starts a manually restored backup, with the settings that backup tools leave
// in postgresql.auto.conf. With a recovery target the start is refused. Without one the server
// replays the whole archive.
func TestRestoredByHand(t *testing.T) {
	archive := t.TempDir()
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+archive+"/%f"
	a := newPrimary(t, cfg)
	b := newNode(t, testConfig(t, cfg.BinDir, "b"))
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	a.sql("CREATE TABLE public.late AS SELECT 1 AS x")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	restore := "restore_command = 'cp " + archive + "/%f \"%p\"'\n"
	mustWrite(t, b.cfg.DataDir+"/recovery.signal", "")
	mustWrite(t, b.cfg.DataDir+"/postgresql.auto.conf", restore+"recovery_target_time = '2020-01-01 00:00:00'\n")
	b.configure(b.settings())
	_, err := b.tryRun(postgres.Task{Kind: postgres.TaskStart})
	wantError(t, err, "recovery_target_time = '2020-01-01 00:00:00'", "without the agent")
	mustWrite(t, b.cfg.DataDir+"/postgresql.auto.conf", restore)
	checkBootstrapFromBackup(t, b, restore)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart})
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	if got := b.sql("SELECT x FROM public.late"); got != "1" {
		t.Errorf("rows: %s", got)
	}
}

// checkBootstrapFromBackup bootstraps a new cluster from b's data, a backup with the settings that
// its restore left.
func checkBootstrapFromBackup(t *testing.T, b *node, restore string) {
	cfg := testConfig(t, b.cfg.BinDir, "c")
	pushed := t.TempDir()
	altered := "cp %p " + pushed + "/altered-%f" // by ALTER SYSTEM on the server that was backed up
	mustWrite(t, b.cfg.DataDir+"/postgresql.auto.conf", restore+"archive_command = '"+altered+"'\n")
	cfg.Settings.Parameters["archive_mode"], cfg.Settings.Parameters["archive_command"] = "on", "cp %p "+pushed+"/%f"
	cfg.Bootstrap = &BootstrapMethod{
		Name:         "copy",
		Command:      "cp -a " + b.cfg.DataDir + " " + cfg.DataDir,
		Plain:        true,
		KeepRecovery: true,
	}
	cfg.Superuser.Password = "another"
	c := newNode(t, cfg)
	c.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
	if o := c.observe(); !o.Closed || o.SQL == nil || o.SQL.InRecovery || o.SQL.Timeline != 2 {
		t.Fatalf("after the bootstrap: %+v, SQL %+v", o, o.SQL)
	}
	if got := c.sql("SELECT x, current_setting('archive_command') FROM public.late"); got != "1|" {
		t.Errorf("before it is opened: %s", got)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if got := c.sql("SELECT current_setting('archive_command')"); got != altered {
		t.Errorf("the open server archives by %q", got)
	}
	if p, differs := c.differences()["hot_standby"]; differs {
		t.Errorf("hot_standby of its recovery counts as a difference: %+v", p)
	}
	c.mustRun(postgres.Task{Kind: postgres.TaskStop})
}
