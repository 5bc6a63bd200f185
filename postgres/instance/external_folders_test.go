package instance

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// TestCloneWithTablespace: what an interrupted clone leaves in a tablespace's folder does not block
// the next clone, and other servers' files there are not touched.
func TestCloneWithTablespace(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	space, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	a.sql("CREATE TABLE public.t TABLESPACE s AS SELECT 42 AS n")
	cfg := testConfig(t, a.cfg.BinDir, "b")
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}

	b := newNode(t, cfg)
	_, err := b.tryRun(clone)
	wantError(t, err, "exists but is not empty", "tablespace-mapping") // a uses it
	if got := a.sql("SELECT n FROM public.t"); got != "42" {
		t.Fatalf("the clone took the leader's tablespace: %s", got)
	}
	changed := b.settings()
	changed.BaseBackup = []string{"--tablespace-mapping=" + space + "=" + cfg.DataDir + "/space"}
	b.conf.Set(changed)
	must(t, os.Mkdir(a.cfg.DataDir+"/space", 0o700))
	_, err = b.tryRun(clone)
	wantError(t, err, "File exists", "inside the data directory")
	changed.BaseBackup = []string{"--tablespace-mapping=" + space + "=" + copied}
	b.conf.Set(changed)

	// A pg_basebackup that breaks off in the tablespace, and one whose agent is killed then.
	half := filepath.Join(copied, b.data.TablespacePrefix()+"1")
	broken := filepath.Join(t.TempDir(), "pg_basebackup")
	mustWrite(t, broken, "#!/bin/sh\nmkdir -p "+half+"/5\necho half >"+half+"/5/1234\nexit 1\n")
	b.programs.Names = map[string]string{"pg_basebackup": outsideBinDir(broken)}
	_, err = b.tryRun(clone)
	wantError(t, err, "copy from a")
	if disk.SurelyExists(half) {
		t.Error("a broken clone leaves its half in the tablespace")
	}
	b.data.RecordCreated(&datadir.Marker{Work: postgres.TaskClone}, nil) // nothing new: no marker
	if disk.SurelyExists(b.data.MarkerPath()) {
		t.Error("there is a marker without work")
	}
	mustWrite(t, half+"/5/1234", "half")
	b.data.RecordCreated(&datadir.Marker{Work: postgres.TaskClone}, []string{copied})
	b.programs.Names = nil
	b.mustRun(clone)
	b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	if got := b.sql("SELECT n FROM public.t"); got != "42" {
		t.Errorf("the copy has %s", got)
	}

	// A copy of b by hand has links into b's tablespace.
	hand := newNode(t, testConfig(t, a.cfg.BinDir, "hand"))
	mustWrite(t, hand.cfg.DataDir+"/PG_VERSION", strconv.Itoa(b.data.Major()))
	if err := os.CopyFS(hand.cfg.DataDir+"/pg_tblspc", os.DirFS(t.TempDir())); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(copied, hand.cfg.DataDir+"/pg_tblspc/16999"); err != nil {
		t.Fatal(err)
	}
	hand.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	if entries, err := os.ReadDir(copied); err != nil || len(entries) != 1 {
		t.Errorf("the tablespace of another server was emptied: %v, %v", entries, err)
	}
}

// TestRefusedBackupWithTablespace: pg_basebackup takes over from a method that has restored a
// backup of another major over the member's data. Folders that were there before are kept.
func TestRefusedBackupWithTablespace(t *testing.T) {
	tier.NeedAll(t)
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	space, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	wayBack := filepath.Join(t.TempDir(), "PG_12_1")
	mustWrite(t, wayBack+"/5/1234", "rows")
	a.sql("CREATE TABLESPACE s LOCATION '" + space + "'")
	cfg := testConfig(t, a.cfg.BinDir, "b")
	cfg.Settings.BaseBackup = []string{"--tablespace-mapping=" + space + "=" + copied}
	b := newNode(t, cfg)
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}
	b.mustRun(clone)

	script := filepath.Join(t.TempDir(), "restore")
	tool := postgres.ReplicaMethod{Name: "tool", Command: script, Plain: true, KeepData: true}
	fallback := postgres.ReplicaMethod{Name: postgres.MethodBaseBackup}
	reinit := func(does string, methods ...postgres.ReplicaMethod) error {
		mustWrite(t, script, "#!/bin/sh\nrm -f "+cfg.DataDir+"/pg_tblspc/*\n"+does+"\nexit 1\n")
		s := b.settings()
		s.ReplicaMethods = methods
		b.conf.Set(s)
		b.mustRun(postgres.Task{Kind: postgres.TaskWipe})
		_, err := b.tryRun(clone)
		return err
	}
	restores := "mkdir -p " + copied + "/PG_13_1/5"
	must(t, reinit(restores, tool, fallback))

	wantError(t, reinit(restores, tool), "tool")
	_, err := b.tryRun(clone)
	wantError(t, err, "tool")
	if entries, err := os.ReadDir(copied); err != nil || len(entries) != 2 {
		t.Errorf("the method cannot resume from %v, %v", entries, err)
	}
	clone.Methods = []postgres.ReplicaMethod{fallback}
	b.mustRun(clone)
	clone.Methods = nil

	time.Sleep(1100 * time.Millisecond) // wayBack is older than the clone
	for _, does := range []string{"mv " + wayBack + " " + copied, restores} {
		wantError(t, reinit(does, tool, fallback), "exists but is not empty")
		if !disk.SurelyExists(copied + "/PG_12_1/5/1234") {
			t.Fatalf("the data from before an upgrade are deleted after: %s", does)
		}
	}
}

// TestBootstrapWithSeparateWALDir: a failed bootstrap leaves nothing in the WAL directory that
// blocks the next one.
func TestBootstrapWithSeparateWALDir(t *testing.T) {
	tier.NeedAll(t)
	cfg := testConfig(t, needServer(t), "a")
	cfg.InitDB = append(cfg.InitDB, "--waldir="+filepath.Join(t.TempDir(), "log"))
	cfg.PostBootstrap = "false"
	a := newNode(t, cfg)
	_, err := a.tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "post_bootstrap")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
	a.bootstrapper.PostBootstrap = ""
	a.mustRun(postgres.Task{Kind: postgres.TaskBootstrap})
}

// TestVolumeMountedDuringClone: the agent starts before its data volume is mounted, and copies into
// the empty mount point. When the real data appears there, the copy fails. Neither pg_basebackup
// nor a wipe deletes that data.
func TestVolumeMountedDuringClone(t *testing.T) {
	cfg := testConfig(t, needServer(t), "b")
	volume := cfg.DataDir + ".volume"
	mustWrite(t, volume+"/PG_VERSION", "15\n")
	mustWrite(t, volume+"/global/pg_control", "all there is")
	time.Sleep(1100 * time.Millisecond) // it is older than the clone
	script := filepath.Join(t.TempDir(), "fills")
	mustWrite(t, script, `#!/bin/sh
mkdir -p `+cfg.DataDir+` && mv `+cfg.DataDir+` `+cfg.DataDir+`.below && mv `+volume+` `+cfg.DataDir+`
case " $* " in *" --no-clean "*) ;; *) rm -r `+cfg.DataDir+`/* ;; esac
echo "directory is not empty"; exit 1
`)
	cfg.BinNames = map[string]string{"pg_basebackup": outsideBinDir(script), "initdb": outsideBinDir(script)}
	b := newNode(t, cfg)
	nobody := &postgres.Upstream{Name: "a", Host: "127.0.0.1", Port: cfg.Port}
	for _, task := range []postgres.Task{{Kind: postgres.TaskClone, Upstream: nobody}, {Kind: postgres.TaskBootstrap}} {
		_, err := b.tryRun(task)
		wantError(t, err, "directory is not empty")
		if o := b.observe(); o.DataDir != postgres.DataDirForeign || !strings.Contains(o.Problem, b.data.MarkerPath()) {
			t.Errorf("after the %s: %+v", task.Kind, o)
		}
		_, err = b.tryRun(postgres.Task{Kind: postgres.TaskWipe, Rename: true})
		wantError(t, err, b.data.MarkerPath())
		if !disk.SurelyExists(b.data.ControlPath()) || disk.SurelyExists(cfg.DataDir+"/bootstrap-failed.txt") {
			t.Fatalf("the %s has changed the data of the volume", task.Kind)
		}
		if err := errors.Join(os.Rename(cfg.DataDir, volume), os.RemoveAll(cfg.DataDir+".below")); err != nil {
			t.Fatal(err)
		}
	}
}
