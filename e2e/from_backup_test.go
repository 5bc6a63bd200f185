//go:build linux

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/agent/patroni"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/operate"
)

// The tests of package packaging run these commands on hosts with systemd.

// spareHost has only pgBackRest's file, for the repository of a source cluster.
type spareHost struct {
	*cluster
	node     *testcluster.Node
	toolFile string
	target   string
	purpose  []string // the flags that choose between a replacement and a copy
	environ  []string // gives init the ports of node
}

// unwelcomeOptions must not change what is restored. The last two change pgBackRest's help.
const unwelcomeOptions = `archive-mode=off
db-exclude=app
recovery-option=work_mem=1MB
pg2-path=/standby
pg2-host=standby.invalid
`

func newSpareHost(t *testing.T, source *backedUp) *spareHost {
	file := source.Dir + "/spare.conf"
	path := os.Getenv("PATH")
	if program := os.Getenv("PGBACKREST"); program != "" { // init knows no other way to find it
		path = filepath.Dir(program) + ":" + path
	}
	c := newCluster(t, testcluster.Options{Nodes: 1, Env: []string{"PGBACKREST_CONFIG=" + file, "PATH=" + path}})
	n := c.Nodes[0]
	(&backupRepo{cluster: c, repository: source.Nodes[0].Dir + "/repository"}).writeConf(n)
	text, err := os.ReadFile(n.Dir + "/pgbackrest.conf")
	c.must(err)
	c.must(os.WriteFile(file, append(text, unwelcomeOptions...), 0o644))
	c.must(os.RemoveAll(n.ConfigFile))
	h := &spareHost{cluster: c, node: n, toolFile: file, environ: []string{
		"PATRONI_RESTAPI_LISTEN=" + n.RESTAddress(), "PATRONI_POSTGRESQL_LISTEN=" + n.PGAddress(),
		"PATRONI_POSTGRESQL_BIN_DIR=" + c.PGBin,
	}}
	h.purpose = []string{"--scope", "demo", "--from-backup"}
	for _, kind := range []string{"PEER", "CLIENT"} {
		port, err := c.FreePort()
		c.must(err)
		h.environ = append(h.environ, fmt.Sprintf("PATRONI_EMBEDETCD_%s_LISTEN=%s:%d", kind, n.Host, port))
	}
	return h
}

// startAgent adds what no variable can set, so that the agent uses nothing of this machine.
func (h *spareHost) startAgent(context.Context) error {
	text, err := os.ReadFile(h.node.ConfigFile)
	h.must(err)
	h.must(h.node.WriteConfigText(strings.Replace(string(text), "\npostgresql:\n", "\nwatchdog: {mode: 'off'}\n"+
		"postgresql:\n  parameters: {unix_socket_directories: "+h.node.SocketDir+"}\n", 1)))
	return h.node.Start()
}

func (h *spareHost) initFromBackup(wantCode int, texts ...string) (output string) {
	h.t.Helper()
	ctx, cancel := h.ctx()
	defer cancel()
	out, code, err := h.Run(ctx, slices.Concat([]string{"env"}, h.environ, []string{
		h.Programs.Tanist(), "init", "--force", "--no-start", "--config", h.node.ConfigFile, "--name", "spare",
		"--address", h.node.Host, "--to", cmp.Or(h.target, "latest"),
	}, h.purpose)...)
	if h.t.Log(out); err != nil || code != wantCode {
		h.t.Fatalf("init: exit %d, %v", code, err)
	}
	checkContains(h.t, out, texts...)
	return out
}

// checkOnlyInitContinues follows a failed init. A plain restore would neither detach a copy nor
// look for former members.
func (h *spareHost) checkOnlyInitContinues() {
	ctl := func(args ...string) string {
		ctx, cancel := h.ctx()
		defer cancel()
		out, _, err := h.Run(ctx, append([]string{h.Programs.Tanistctl(), "-c", h.node.ConfigFile}, args...)...)
		h.must(err)
		return out
	}
	checkContains(h.t, ctl("restore", "--to", "latest", "--timeline", "1", "--force"), "repeat that tanist init")
	eventually(h.t, "explain names the command", func() (bool, string) {
		out := ctl("explain")
		return strings.Contains(out, "waiting for tanist init"), out
	})
}

// TestInitFromBackup replaces a paused cluster that has a WAL directory and a tablespace.
//
//evidence:restore
func TestInitFromBackup(t *testing.T) {
	t.Parallel()
	b := startBackedUp(t, "pgbackrest", 1, nil)
	wal, space := b.leader.Dir+"/wal", b.leader.Dir+"/space"
	b.mustDo(b.leader.Stop)
	b.run("sh", "-c", `mkdir "$3" && mv "$1" "$2" && ln -s "$2" "$1"`, "sh", b.leader.DataDir+"/pg_wal", wal, space)
	b.must(b.leader.Start())
	b.query(b.awaitHealthy(), "create tablespace space location '"+space+"'")
	b.query(b.leader, "create table orders tablespace space as select 1 n")
	b.query(b.leader, "create database app")
	b.ctl("edit-config", "--force", "-p", "work_mem=7MB")
	b.ctl("pause", "--wait")
	b.backUp()
	b.query(b.leader, "insert into orders values (2)")
	last := b.archive("last")

	h := newSpareHost(t, b)
	h.initFromBackup(0, "repeat this command")
	h.mustDo(h.startAgent)
	h.initFromBackup(1, "the tablespace in "+space+" is not empty")
	h.checkOnlyInitContinues()
	b.mustDo(b.leader.Wipe)
	b.run("find", wal, space, "-mindepth", "1", "-delete")
	// The host was lost while it archived, and the operator gives the time of the outage.
	b.run("touch", filepath.Dir(last)+"/"+filepath.Base(last)[:22]+"FF"+filepath.Base(last)[24:]+".pgbackrest.tmp")
	h.target = time.Now().Format(time.RFC3339Nano)
	h.initFromBackup(0, "work_mem: 7MB", "archive-push", "no commit after the target", "last commit:   2",
		"on ONE host only", "restore --finish")
	h.query(h.node, "insert into orders values (3)")
	h.initFromBackup(0, "nothing is restored")
	h.awaitQuery(h.node, "6|7MB|on|"+space, `select concat_ws('|', sum(n), current_setting('work_mem'),
		current_setting('archive_mode'),
		(select pg_tablespace_location(max(oid)) from pg_tablespace)) from orders`)
	if link, err := os.Readlink(h.node.DataDir + "/pg_wal"); link != wal {
		t.Errorf("pg_wal links to %q: %v", link, err)
	}
}

const (
	keptCopy   = "the restored data are kept"
	reusedCopy = "using the data that the last attempt has restored"
)

// followHint takes the target that a failed rebuild has offered.
func (h *spareHost) followHint(output string) {
	h.t.Helper()
	m := regexp.MustCompile(`repeat the command with --to (\S+)`).FindStringSubmatch(output)
	if m == nil {
		h.t.Fatal("the hint has no target")
	}
	h.target = m[1]
}

// TestRefusedRebuildKeepsItsData meets a damaged segment and a former member, and restores once.
func TestRefusedRebuildKeepsItsData(t *testing.T) {
	t.Parallel()
	b := startBackedUp(t, "pgbackrest", 1, nil)
	b.backUp()
	b.query(b.leader, "create table orders as select 1 n")
	b.archive("sound")
	b.query(b.leader, "insert into orders values (2)")
	damaged := b.archive("damaged")
	b.archive("last")
	b.run("dd", "if=/dev/zero", "of="+damaged, "bs=8k", "count=1", "conv=notrunc")

	h := newSpareHost(t, b)
	h.initFromBackup(0, "repeat this command")
	h.mustDo(h.startAgent)
	h.followHint(h.initFromBackup(1, "missing from the archive, or damaged", keptCopy))
	h.initFromBackup(1, reusedCopy, "a former member still answers", keptCopy)
	b.mustDo(b.leader.KillHost)
	h.initFromBackup(0, reusedCopy, "last commit:   2")
	h.awaitQuery(h.node, "1", "select sum(n) from orders")
}

// TestCopyWithTargetsThatItCannotReach also shows that only the offered target reuses the data.
func TestCopyWithTargetsThatItCannotReach(t *testing.T) {
	tier.NeedAll(t)
	b := startBackedUp(t, "pgbackrest", 1, nil)
	b.backUp()
	b.query(b.leader, "create table orders as select 1 n")
	b.archive("last")
	tooLate := b.now()

	h := newSpareHost(t, b)
	h.purpose, h.target = []string{"--scope", "staging", "--copy-of", "demo", "--data-dir", h.node.DataDir}, tooLate
	h.initFromBackup(0, "repeat this command")
	h.mustDo(h.startAgent)
	h.initFromBackup(1, "commit something on the source", keptCopy)
	h.target = "name:misspelled"
	h.initFromBackup(1, "replaying WAL", "it is misspelled")
	h.target = tooLate
	h.followHint(h.initFromBackup(1, "replaying WAL", keptCopy))
	b.query(b.leader, "insert into orders values (2)")
	b.archive("later")
	h.initFromBackup(0, reusedCopy, "last commit:   2")
	h.awaitQuery(h.node, "1", "select sum(n) from orders")
}

// TestCopyByTheLibrary copies a running cluster as of a point in time.
func TestCopyByTheLibrary(t *testing.T) {
	tier.NeedAll(t)
	b := startBackedUp(t, "pgbackrest", 1, nil)
	b.query(b.leader, "create subscription orders connection 'host=/publisher' publication p with (connect = false)")
	b.backUp()
	b.query(b.leader, "create table orders as select 1 n")
	target := operate.RecoveryTarget{Time: time.Now()}
	b.query(b.leader, "drop table orders")
	b.archive("last")

	h := newSpareHost(t, b)
	t.Setenv("PGBACKREST_CONFIG", h.toolFile)
	n := h.node
	h.mustDo(func(ctx context.Context) error {
		return patroni.InitFromBackup(ctx,
			patroni.Host{File: n.ConfigFile, Name: "copy", Address: n.Host, DataDir: n.DataDir, Out: t.Output()},
			patroni.InitOptions{Scope: "staging", Environ: h.environ},
			patroni.BackupOptions{Stanza: "demo", Copy: true, Target: target, StartAgent: h.startAgent})
	})
	h.awaitQuery(n, "1|off|t", "select concat_ws('|', n, current_setting('archive_mode'), subslotname is null) "+
		"from orders, pg_subscription")
}
