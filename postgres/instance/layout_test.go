package instance

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

func (n *node) cloneAndStream(up *node) {
	n.t.Helper()
	n.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: up.upstream()})
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: up.upstream()})
	n.awaitStreaming()
}

// TestCopiesGetTheConfiguration clones a member that keeps its configuration in config_dir, while
// it is closed, into each other layout. The rules come from bootstrap.pg_hba alone.
func TestCopiesGetTheConfiguration(t *testing.T) {
	tier.NeedAll(t)
	binDir := needServer(t)
	member := func(name, configDir string) Config {
		cfg := testConfig(t, binDir, name)
		cfg.ConfigDir, cfg.Settings.HBA = configDir, nil
		cfg.BootstrapHBA = []string{"host all all 192.0.2.0/24 md5", "host all all 198.51.100.0/24 md5"}
		return cfg
	}
	check := func(n *node, want string) {
		t.Helper()
		got := n.sql("SELECT string_agg(address, ' '), current_setting('work_mem') " +
			"FROM pg_hba_file_rules WHERE address LIKE '19%'")
		if got != want || n.observe().Held {
			t.Errorf("%s has %s, want %s; closed: %t", n.cfg.Name, got, want, n.observe().Held)
		}
	}
	cfg := member("a", t.TempDir())
	cfg.BootstrapHBA = cfg.BootstrapHBA[:1]
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "work_mem = '7MB'\ninclude_dir = 'conf.d'\n")
	mustWrite(t, cfg.ConfigDir+"/conf.d/empty.conf", "")
	a := newPrimary(t, cfg)
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})

	readOnly := t.TempDir()
	if err := os.Chmod(readOnly, 0o500); err != nil {
		t.Fatal(err)
	}
	refused := newNode(t, member("refused", readOnly+"/main"))
	_, err := refused.tryRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()})
	if wantError(t, err, "config_dir", "hint"); disk.SurelyExists(refused.cfg.DataDir) {
		t.Error("data were copied in vain")
	}

	missing, inside := newNode(t, member("missing", t.TempDir()+"/17/main")), newNode(t, member("inside", ""))
	for _, n := range []*node{missing, inside} {
		n.cloneAndStream(a)
		check(n, "192.0.2.0|7MB")
	}

	cfg = member("packaged", t.TempDir())
	mustWrite(t, cfg.ConfigDir+"/postgresql.conf", "work_mem = '9MB'\n")
	mustWrite(t, cfg.ConfigDir+"/pg_hba.conf", "local all all trust\n")
	packaged := newNode(t, cfg)
	packaged.cloneAndStream(inside)
	check(packaged, "192.0.2.0|9MB")

	inside.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	inside.mustRun(postgres.Task{Kind: postgres.TaskStop})
	a.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	a.sql("ALTER ROLE rewinder CONNECTION LIMIT 9") // a writes past the fork point
	inside.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: a.upstream()})
	inside.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: a.upstream()})
	check(inside, "192.0.2.0|7MB")
}

// TestClosedStartReadsAllRules: the standbys' rules are found however they are written, and a
// linked pg_hba.conf is a link again afterwards.
func TestClosedStartReadsAllRules(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	cfg.Settings.HBA = nil
	n := newPrimary(t, cfg)
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	rules := "local all all trust\nhost all, \\\n replication all 192.0.2.1/32 md5\n" +
		"host @databases all 192.0.2.2/32 md5\n" +
		"host \"replication\" all 192.0.2.9/32 md5\n"
	want := "192.0.2.1 192.0.2.2"
	if n.Major() >= 16 {
		rules, want = rules+"include_dir rules\n", want+" 192.0.2.3"
	}
	mustWrite(t, n.data.Under("managed"), rules)
	mustWrite(t, n.data.Under("databases"), "app\nreplication\n")
	mustWrite(t, n.data.Under("rules/members.conf"), "host @../databases all 192.0.2.3/32 md5\n")
	if err := disk.Link("managed", n.conf.HBAPath()); err != nil {
		t.Fatal(err)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true, Closed: true})
	const query = "SELECT string_agg(address, ' '), bool_and(database = '{replication}') " +
		"FROM pg_hba_file_rules WHERE type = 'host'"
	if got := n.sql(query); got != want+"|t" || !n.observe().Held {
		t.Errorf("the closed server lets in %s, want %s", got, want)
	}
	n.mustRun(postgres.Task{Kind: postgres.TaskOpen})
	if target, err := os.Readlink(n.conf.HBAPath()); target != "managed" {
		t.Errorf("pg_hba.conf is no link any more: %v", err)
	}
}

// TestWALDirectoryThatWasLeft empties a data directory by hand, and clones again.
func TestWALDirectoryThatWasLeft(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	wal := filepath.Join(t.TempDir(), "wal")
	member := func(name string) *node {
		cfg := testConfig(t, a.cfg.BinDir, name)
		cfg.Settings.BaseBackup = []string{"--waldir=" + wal}
		return newNode(t, cfg)
	}
	list := func(folder string) (names []string) {
		entries, _ := os.ReadDir(folder)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		return names
	}
	clone := postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream()}
	b := member("b")
	b.cloneAndStream(a)
	_, err := member("c").tryRun(clone)
	wantError(t, err, "in use by the server on "+b.data.Real())

	b.mustRun(postgres.Task{Kind: postgres.TaskStop})
	if err := os.RemoveAll(b.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	left := list(wal)
	for name, why := range map[string]string{
		"notes":                    "not a WAL file",
		"0000000900000000000000FF": "system identifier",
	} {
		mustWrite(t, filepath.Join(wal, name), strings.Repeat("x", 40))
		_, err = b.tryRun(clone)
		wantError(t, errors.Join(err, os.Remove(filepath.Join(wal, name))), why, "left unchanged")
	}
	b.cloneAndStream(a)
	aside, _ := filepath.Glob(wal + ".left-*")
	if len(aside) != 1 || !slices.Equal(list(aside[0]), left) || b.data.LinkedWAL() != wal {
		t.Errorf("%q was left, and is in %q; pg_wal is in %q", left, aside, b.data.LinkedWAL())
	}
}

// TestLinksOutliveCopies: pg_rewind refuses a link where its source has a file or a folder.
func TestLinksOutliveCopies(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.sql("CREATE TABLE public.lost (n int)")
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})

	links := map[string]string{"postgresql.auto.conf": os.DevNull, "log": t.TempDir()}
	mustWrite(t, links["log"]+"/own.log", "")
	mustWrite(t, b.data.Under("log/other.log"), "")
	for name, target := range links {
		if err := disk.Link(target, a.data.Under(name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, steps := range [][]postgres.TaskKind{{postgres.TaskRewind}, {postgres.TaskWipe, postgres.TaskClone}} {
		for _, kind := range append(steps, postgres.TaskStart, postgres.TaskStop) {
			a.mustRun(postgres.Task{Kind: kind, Upstream: b.upstream()})
		}
		for name, target := range links {
			if got, err := os.Readlink(a.data.Under(name)); got != target ||
				!disk.SurelyExists(links["log"]+"/own.log") {
				t.Errorf("after %s: %s leads to %q (%v), or the log is gone", steps, name, got, err)
			}
		}
	}
}

// TestLinkedRulesOutliveTheRewindOfAClosedServer: while it is closed, the link has another name.
func TestLinkedRulesOutliveTheRewindOfAClosedServer(t *testing.T) {
	a := newPrimary(t, testConfig(t, needServer(t), "a"))
	b := standbyOf(t, a, "b")
	b.mustRun(postgres.Task{Kind: postgres.TaskPromote})
	b.mustRun(postgres.Task{Kind: postgres.TaskCheckpoint})
	a.mustRun(postgres.Task{Kind: postgres.TaskStop})
	s, rules := a.settings(), filepath.Join(t.TempDir(), "pg_hba.conf")
	mustWrite(t, rules, strings.Join(s.HBA, "\n")+"\n")
	s.HBA = nil
	a.configure(s)
	if err := disk.Link(rules, a.conf.HBAPath()); err != nil {
		t.Fatal(err)
	}
	if err := a.conf.Hold(); err != nil {
		t.Fatal(err)
	}
	a.conf.LoadAccessState()
	a.mustRun(postgres.Task{Kind: postgres.TaskRewind, Upstream: b.upstream()})
	a.mustRun(postgres.Task{Kind: postgres.TaskStart, Upstream: b.upstream()})
	if got, err := os.Readlink(a.conf.HBAPath()); got != rules || a.awaitStreaming().Held {
		t.Errorf("pg_hba.conf leads to %q (%v), or the server is closed", got, err)
	}
}

// TestConfigDirInsideTheDataDirectory: initdb and pg_basebackup need an empty data directory, so
// such a config_dir is created after them.
func TestConfigDirInsideTheDataDirectory(t *testing.T) {
	binDir := needServer(t)
	member := func(name, folder string) Config {
		cfg := testConfig(t, binDir, name)
		cfg.ConfigDir = filepath.Join(cfg.DataDir, folder)
		return cfg
	}
	a := newPrimary(t, member("a", "conf"))
	b := newNode(t, member("b", "etc"))
	b.cloneAndStream(a)
	if got := b.sql("SHOW hba_file"); got != filepath.Join(b.cfg.ConfigDir, "pg_hba.conf") {
		t.Errorf("the copy reads %s", got)
	}
}
