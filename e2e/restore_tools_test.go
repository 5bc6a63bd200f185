//go:build linux

package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// backedUp is a cluster with a backup tool, for tanistctl restore.
type backedUp struct {
	*cluster
	leader *testcluster.Node
	// backUp takes a base backup of the leader.
	backUp func()
	// collect does the work of the tool's cron job, if it has one.
	collect func()
	// segments and files are patterns for a segment in the archive, and for a file of a backup.
	segments, files string
}

// backupTools configure the members of a cluster that has not started yet.
var backupTools = map[string]func(*backedUp){
	"pgbackrest": (*backedUp).usePgBackRest,
	"barman":     (*backedUp).useBarman,
	"custom":     (*backedUp).useCopies,
}

func startBackedUp(t *testing.T, tool string, nodes int, dynamic map[string]any) *backedUp {
	b := newBackedUp(t, nodes, dynamic)
	b.start(tool)
	return b
}

func newBackedUp(t *testing.T, nodes int, dynamic map[string]any) *backedUp {
	all := shortTimeouts()
	maps.Copy(all, dynamic)
	return &backedUp{cluster: newCluster(t, testcluster.Options{Nodes: nodes, Dynamic: all}), collect: func() {}}
}

func (b *backedUp) start(tool string) {
	backupTools[tool](b)
	b.must(b.StartAll())
	b.leader = b.awaitHealthy()
}

// archiveWith gives each member these commands, and the settings of its backup tool.
func (b *backedUp) archiveWith(push, get string, settings map[string]any) {
	for _, n := range b.Nodes {
		cfg, err := testcluster.BaseConfig(b.Cluster, n)
		b.must(err)
		testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
		testcluster.Set(cfg, "postgresql.parameters.archive_command", push)
		testcluster.Set(cfg, "postgresql.recovery_conf.restore_command", get)
		for key, value := range settings {
			testcluster.Set(cfg, "postgresql."+key, value)
		}
		b.must(n.WriteConfig(cfg))
	}
}

// copyInto is an archive_command that never replaces a file with another one.
func copyInto(folder string) string {
	return fmt.Sprintf("cmp -s %%p %[1]s/%%f || { test ! -e %[1]s/%%f && cp %%p %[1]s.$$ && mv %[1]s.$$ %[1]s/%%f; }",
		folder)
}

// useCopies keeps the archive and one base backup in plain directories. While the file hang exists,
// the archive does not answer a member's server that is about to be switched, or was switched.
func (b *backedUp) useCopies() {
	home, err := b.MakeDir("backups")
	b.must(err)
	b.run("mkdir", home+"/wal")
	hang := "while [ -e " + b.Dir + "/hang ] && ls .. | grep -q -e restored- -e before-; do sleep 0.1; done; "
	b.archiveWith(hang+copyInto(home+"/wal"), hang+"cp "+home+"/wal/%f %p", map[string]any{
		"backup_tool":         "custom",
		"backup_tool_command": `sh -c 'cp -a ` + home + `/base/. "$RESTORE_DATADIR"'`,
	})
	b.segments, b.files = home+"/wal/%s", home+"/base/%s"
	b.backUp = func() {
		b.must(os.RemoveAll(home + "/base"))
		b.run(filepath.Join(b.PGBin, "pg_basebackup"), "-D", home+"/base", "-c", "fast", "-X", "none", "-N",
			"-h", b.leader.Host, "-p", fmt.Sprint(b.leader.PGPort), "-U", "replicator")
	}
}

func (b *backedUp) usePgBackRest() {
	needTraits(b.t.(*testing.T), machineWith(b.t.(*testing.T), pgtest.BinDir(b.t)), []string{"pgbackrest"})
	repo := newBackupRepo(b.cluster)
	for _, n := range b.Nodes {
		repo.configure(n, map[string]any{
			"postgresql.backup_tool": "pgbackrest", "postgresql.backup_tool_command": repo.command(n),
		})
	}
	b.segments, b.files = repo.repository+"/archive/demo/*/*/%s-*", repo.repository+"/backup/demo/latest/pg_data/%s"
	b.backUp = func() {
		repo.run(b.leader, "stanza-create")
		repo.run(b.leader, "--type=full", "--start-fast", "backup")
		b.awaitNextSecond()
	}
}

func (b *backedUp) useBarman() {
	program, err := exec.LookPath("barman")
	if err != nil {
		pgtest.Missing(b.t, err.Error())
	}
	home, err := b.MakeDir("barman")
	b.must(err)
	var hosts, ports []string
	for _, n := range b.Nodes {
		hosts, ports = append(hosts, n.Host), append(ports, fmt.Sprint(n.PGPort))
	}
	user, _, err := b.Run(b.t.Context(), "id", "-un")
	b.must(err)
	primary := fmt.Sprintf("host=%s port=%s user=postgres target_session_attrs=primary",
		strings.Join(hosts, ","), strings.Join(ports, ","))
	file, err := b.WriteFile("barman.conf", strings.Join([]string{
		"[barman]", "barman_home = " + home, "barman_user = " + strings.TrimSpace(user),
		"log_file = " + home + "/barman.log", "path_prefix = " + b.PGBin,
		"[demo]", "conninfo = dbname=postgres " + primary, "streaming_conninfo = " + primary,
		"backup_method = postgres", "immediate_checkpoint = true", "archiver = on", "",
	}, "\n"))
	b.must(err)
	command := program + " -c " + file
	b.run("mkdir", "-p", home+"/demo/incoming")
	b.archiveWith(copyInto(home+"/demo/incoming"), command+" get-wal --partial demo %f > %p", map[string]any{
		"backup_tool": "barman", "backup_tool_command": command,
	})
	b.segments, b.files = home+"/demo/wals/*/%s", home+"/demo/base/*/data/%s"
	b.collect = func() { b.run(program, "-c", file, "archive-wal", "demo") }
	b.backUp = func() {
		b.archive("before_the_backup") // Barman takes no backup before it has received WAL
		b.run(program, "-c", file, "backup", "demo")
		b.awaitNextSecond()
	}
}

// awaitNextSecond makes each later time a valid target. pgBackRest and Barman give the end of a
// backup in whole seconds, so a target within that second finds no backup.
func (b *backedUp) awaitNextSecond() {
	b.awaitQuery(b.leader, "true", "select date_trunc('second', clock_timestamp()) > '"+b.now()+"'")
}

// archive commits a message, and returns the path of its segment once that is in the archive.
func (b *backedUp) archive(message string) (path string) {
	b.query(b.leader, "select pg_logical_emit_message(true, 'test', $1::text)", message)
	name := b.query(b.leader, "select pg_walfile_name(pg_switch_wal() - 1)")
	eventually(b.t, "the archive has "+name, func() (bool, string) {
		b.collect()
		found, err := filepath.Glob(fmt.Sprintf(b.segments, name))
		if len(found) > 0 {
			path = found[0]
		}
		return len(found) > 0 && !strings.HasSuffix(path, ".tmp"), fmt.Sprint(err)
	})
	return path
}

// now is the leader's time, as a recovery target.
func (b *backedUp) now() string { return b.query(b.leader, "select clock_timestamp()::text") }

// checkContains fails unless the output has each text.
func checkContains(t testing.TB, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("%q is missing from:\n%s", text, output)
		}
	}
}
