package instance

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// reinitBy wipes n, and clones up with a script that runs in the parent of the data directory.
func (n *node) reinitBy(up *node, script string, keepData bool, fallback ...postgres.ReplicaMethod) error {
	path := n.cfg.DataDir + ".restore"
	mustWrite(n.t, path, "#!/bin/sh -e\ncd "+filepath.Dir(n.cfg.DataDir)+"\n"+script+"\n")
	s := n.settings()
	tool := postgres.ReplicaMethod{Name: "tool", Command: path, Plain: true, KeepData: keepData}
	s.ReplicaMethods = append([]postgres.ReplicaMethod{tool}, fallback...)
	n.conf.Set(s)
	n.mustRun(postgres.Task{Kind: postgres.TaskWipe})
	_, err := n.tryRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	return err
}

// TestTablespaceNewerThanTheBackup: like pgBackRest, the method removes only the link of such a
// tablespace. The replay of its creation must find no old files.
func TestTablespaceNewerThanTheBackup(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	cfg, volume, oids := testConfig(t, a.cfg.BinDir, "b"), t.TempDir(), map[string]string{}
	for _, name := range []string{"linked", "mapped", "newer"} {
		space := t.TempDir()
		a.sql("CREATE TABLESPACE " + name + " LOCATION '" + space + "'")
		oids[name] = a.sql("SELECT oid FROM pg_tablespace WHERE spcname = '" + name + "'")
		cfg.Settings.BaseBackup = append(cfg.Settings.BaseBackup, "--tablespace-mapping="+space+"="+volume+"/"+name)
	}
	b := newNode(t, cfg)
	b.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	files := map[string]string{}
	for name := range oids {
		files[name] = disk.Glob(volume+"/"+name, "PG_*")[0] + "/5/1234"
		mustWrite(t, files[name], "rows")
	}

	must(t, b.reinitBy(a, fmt.Sprintf("cd data; rm pg_tblspc/%s pg_tblspc/%s; echo %[2]s %s/mapped >tablespace_map",
		oids["newer"], oids["mapped"], volume), true))
	for name, file := range files {
		if stays := disk.SurelyExists(file); stays != (name != "newer") {
			t.Errorf("the tablespace %s has its files: %t", name, stays)
		}
	}

	// The replay would use the source's location, whose files b has never linked to.
	a.sql("CREATE TABLE public.t TABLESPACE newer AS SELECT 42 AS n")
	wantError(t, b.reinitBy(a, "true", true), "is newer than the backup", "hint")
	if table := a.sql("SELECT pg_relation_filepath('public.t')"); !disk.SurelyExists(a.data.Under(table)) {
		t.Error("files of another data directory were deleted")
	}
}

// TestWALVolumeOutlivesAMethod restores a backup in which pg_wal is a directory.
func TestWALVolumeOutlivesAMethod(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	backup := newNode(t, testConfig(t, a.cfg.BinDir, "backup"))
	backup.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	restores := "mkdir -p data; find data -mindepth 1 -delete; cp -a " + backup.cfg.DataDir + "/. data"

	cfg, wal := testConfig(t, a.cfg.BinDir, "b"), filepath.Join(t.TempDir(), "wal")
	cfg.Settings.BaseBackup = []string{"--waldir=" + wal}
	b := newNode(t, cfg)
	old := wal + "/0000000900000000000000FF"
	check := func(what string, err error) {
		t.Helper()
		if must(t, err); b.data.LinkedWAL() != wal || disk.SurelyExists(old) {
			t.Fatalf("%s: pg_wal links to %q; the old WAL stays: %t", what, b.data.LinkedWAL(), disk.SurelyExists(old))
		}
		b.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
		b.awaitStreaming()
		b.mustRun(postgres.Task{Kind: postgres.TaskStop, Stop: postgres.StopImmediate})
		mustWrite(t, old, "")
	}
	must(t, os.Mkdir(cfg.DataDir, 0o700))
	check("a new member with a waldir", b.reinitBy(a, restores, false))

	s := b.settings()
	s.BaseBackup = nil
	b.conf.Set(s)
	check("keep_data", b.reinitBy(a, restores, true))
	fallback := postgres.ReplicaMethod{Name: postgres.MethodBaseBackup}
	check("the method fails", b.reinitBy(a, "rm data/pg_wal; exit 1", true, fallback))
}
