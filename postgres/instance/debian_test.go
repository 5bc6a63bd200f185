package instance

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// registerWithDebian gives cfg the config_dir of a Debian cluster of that version, below a private
// root.
func registerWithDebian(t *testing.T, cfg *Config, major int) {
	root := t.TempDir()
	t.Setenv("PG_CLUSTER_CONF_ROOT", root)
	cfg.ConfigDir = filepath.Join(root, strconv.Itoa(major), "main")
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "data_directory = '"+cfg.DataDir+"'\ninclude_dir = 'conf.d'\n")
	if err := os.Mkdir(cfg.ConfigDir+"/conf.d", 0o700); err != nil {
		t.Fatal(err)
	}
}

// wantListed compares with Debian's own view, by which a purge decides what to delete.
func (n *node) wantListed(want bool) {
	n.t.Helper()
	out, err := exec.Command("pg_lsclusters").CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		pgtest.Missing(n.t, "pg_lsclusters: install the package postgresql-common")
	}
	if n.must(err); strings.Contains(string(out), n.cfg.DataDir) != want {
		n.t.Fatalf("listed: want %t:\n%s", want, out)
	}
}

// wantReload fails unless the running server reads the file that the agent writes.
func (n *node) wantReload(workMem string) {
	n.t.Helper()
	s := n.settings()
	s.Parameters = map[string]string{"work_mem": workMem}
	maps.Copy(s.Parameters, n.cfg.Settings.Parameters)
	n.must(n.Configure(n.t.Context(), s))
	if got := n.sql("SHOW work_mem"); got != workMem {
		n.t.Errorf("work_mem is %s, want %s", got, workMem)
	}
}

// A server that runs with the registered file, as 0.5.0 has left it, keeps that until its restart.
func TestDebianForgetsDataOfAnotherVersion(t *testing.T) {
	cfg := testConfig(t, needServerAlone(t), "a")
	registerWithDebian(t, &cfg, pgtest.Major(t, cfg.BinDir)-1)
	a := newPrimary(t, cfg) // a bootstrap does not rename the file
	a.wantListed(true)
	a.wantReload("5MB")

	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.startAsPrimary()
	a.wantListed(false)
	a.wantReload("6MB")

	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "# put back by a configuration manager\n")
	a.wantReload("7MB")

	// What pg_dropcluster deletes of a cluster that is not registered.
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	for _, name := range []string{"postgresql.conf", "pg_hba.conf", "pg_ident.conf", "conf.d"} {
		a.must(os.Remove(filepath.Join(cfg.ConfigDir, name)))
	}
	a.startAsPrimary()
	a.wantListed(false)
}

func TestDebianListsDataOfItsVersion(t *testing.T) {
	cfg := testConfig(t, needServerAlone(t), "a")
	registerWithDebian(t, &cfg, pgtest.Major(t, cfg.BinDir))
	a := newPrimary(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	// As an upgrade that was rolled back has left it.
	a.must(os.Rename(cfg.ConfigDir+"/postgresql.conf", cfg.ConfigDir+"/postgresql.tanist.conf"))
	a.startAsPrimary()
	a.wantListed(true)
	a.wantReload("5MB")
}

func TestDebianCloneScriptOnlyForItsVersion(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	script := filepath.Join(t.TempDir(), "pg_clonecluster_patroni")
	mustWrite(t, script, "#!/bin/sh\ntouch \"$0.ran\"; exit 1\n")
	for _, major := range []int{a.data.Major() - 1, a.data.Major()} {
		cfg := testConfig(t, a.cfg.BinDir, "b")
		cfg.Scope = fmt.Sprintf("%d-main", major)
		cfg.Settings.ReplicaMethods = []postgres.ReplicaMethod{{Name: "pg_clonecluster", Command: script}}
		_, err := newNode(t, cfg).tryRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
		if want := major == a.data.Major(); disk.SurelyExists(script+".ran") != want || (err != nil) != want {
			t.Errorf("scope %s: %v; the script should run: %t", cfg.Scope, err, want)
		}
	}
}
