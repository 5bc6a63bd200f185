//go:build linux

package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// These tests follow docs/backup-repositories.md: its files and commands are read from the page.

// repositoryRecipe is a section of that page.
type repositoryRecipe struct{ files, commands []string }

var (
	recipeFile    = regexp.MustCompile("(?s)\n```\\w*\n(.*?\n)```\n")
	recipeCommand = regexp.MustCompile(`(?m)^    sudo -u postgres (.*)$`)
)

// recipe reads a section, and replaces pairs of texts in it.
func (s *remoteSite) recipe(heading string, pairs ...string) (r repositoryRecipe) {
	page, err := os.ReadFile("../docs/backup-repositories.md")
	s.must(err)
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		s.t.Fatalf("the page has no section %q", heading)
	}
	section, _, _ = strings.Cut(strings.NewReplacer(pairs...).Replace(section), "\n## ")
	for _, m := range recipeFile.FindAllStringSubmatch(section, -1) {
		r.files = append(r.files, m[1])
	}
	for _, m := range recipeCommand.FindAllStringSubmatch(section, -1) {
		r.commands = append(r.commands, m[1])
	}
	return r
}

// shell runs a command that must succeed. A restore makes dozens of calls to the repository, which
// take longer than waitTimeout on a busy machine.
func (s *remoteSite) shell(command string) string {
	s.t.Helper()
	out, code, err := s.Run(s.t.Context(), "sh", "-c", command)
	if err != nil || code != 0 {
		s.t.Fatalf("%s: exit %d, %v\n%s", command, code, err, out)
	}
	return out
}

// follow starts a cluster without an archive, and runs the commands that lead to a verified backup.
func (s *remoteSite) follow(commands []string) {
	s.must(s.StartAll())
	s.query(s.awaitHealthy(), "create table orders as select 1 n")
	for _, command := range commands {
		s.shell(command)
	}
	s.leader = s.awaitHealthy()
	if s.query(s.leader, "show archive_mode") != "on" {
		s.t.Fatal("the recipe has not turned archiving on")
	}
	s.t.Logf("commands to a verified backup: %d", len(commands))
}

// failOver loses the leader's host, with a row that it has not archived.
func (s *remoteSite) failOver() (old *testcluster.Node) {
	old = s.leader
	s.awaitQuery(old, "1", "select count(*) from pg_stat_replication where sync_state = 'sync'")
	s.query(old, "insert into orders values (2)")
	s.mustDo(old.KillHost)
	s.leader = s.awaitNewLeader(old)
	s.query(s.leader, "insert into orders values (3)")
	return old
}

// clone replaces the data of a member that is down with the backup, and not with pg_basebackup.
func (s *remoteSite) clone(n *testcluster.Node, method string) {
	s.mustDo(n.Wipe)
	before := len(n.Log())
	s.must(n.Start())
	s.awaitHealthy()
	s.awaitQuery(n, "6", "select sum(n) from orders")
	checkContains(s.t, n.Log()[before:], "the data were copied", "method="+method)
}

// checkRestores restores the backup from before the failover, as a test and then to a time.
func (s *remoteSite) checkRestores() {
	target := s.query(s.leader, "select clock_timestamp()::text")
	s.query(s.leader, "drop table orders")
	s.archiveNow(s.leader)
	checkContains(s.t, s.shell("tanistctl restore --verify"), "Success", "on timeline 3")
	s.shell("tanistctl restore --force --to '" + target + "'")
	s.awaitHealthy()
	for _, n := range s.Nodes {
		s.awaitQuery(n, "6", "select sum(n) from orders")
	}
}

const pageDataDir = "/var/lib/postgresql/batman"

func TestRepositoryInS3(t *testing.T) {
	s := newRemoteSite(t)
	s.startS3()
	s.wrap("pgbackrest", "--config=$TESTNODE/pgbackrest.conf")
	const heading = "pgBackRest with S3"
	for _, n := range s.Nodes {
		ownServer := strings.Join([]string{
			s.Address, "repo1-s3-uri-style=path", "repo1-storage-port=" + s3Port,
			"repo1-storage-ca-file=" + s.Authority.CA(), "lock-path=" + n.Dir, "log-path=" + n.Dir,
		}, "\n")
		r := s.recipe(heading, "s3.eu-central-1.amazonaws.com", ownServer, "ACCESS_KEY", s3Key, "SECRET_KEY", s3Secret,
			pageDataDir, n.DataDir+"\npg1-socket-path="+n.SocketDir)
		_, err := n.WriteFile("pgbackrest.conf", r.files[0])
		s.must(err)
	}
	s.follow(s.recipe(heading).commands)
	s.ctl("edit-config", "--force", "-s", "postgresql.create_replica_methods=[pgbackrest, basebackup]", "-s",
		"postgresql.pgbackrest={command: pgbackrest --stanza=batman --delta restore, keep_data: true, no_params: true}")
	s.clone(s.failOver(), "pgbackrest")
	out := s.shell("tanistctl backup --status")
	if !strings.Contains(out, "Restorable") || strings.Contains(out, "gap") {
		t.Errorf("the check for gaps does not confirm the archive:\n%s", out)
	}
	s.checkRestores()
}

func TestRepositoryOfBarmanOverSSH(t *testing.T) {
	s := newRemoteSite(t)
	s.startSSH()
	recipeOf := func(n *testcluster.Node) repositoryRecipe {
		return s.recipe("Barman over SSH", "node1,node2,node3", s.Nodes[0].Host+","+s.Nodes[1].Host,
			"barman@", "postgres@", "-U barman", "-U postgres", "user=barman", "user=postgres",
			"streaming_barman", "replicator", "node1", n.Host, pageDataDir, n.DataDir)
	}
	for _, n := range s.Nodes {
		cfg, err := testcluster.BaseConfig(s.Cluster, n)
		s.must(err)
		var own map[string]map[string]any
		s.must(yaml.Unmarshal([]byte(recipeOf(n).files[2]), &own))
		for key, value := range own["postgresql"] {
			testcluster.Set(cfg, "postgresql."+key, value)
		}
		s.must(n.WriteConfig(cfg))
	}
	r := recipeOf(s.Nodes[0])
	home, err := s.MakeDir("barman")
	s.must(err)
	global := fmt.Sprintf("[barman]\nbarman_user = postgres\nbarman_home = %[1]s\nlog_file = %[1]s/log\n"+
		"path_prefix = %s\n", home, s.PGBin)
	s.wrap("barman", "-c "+s.write("barman.conf", global+r.files[0]))
	s.write("backups.yml", r.files[1])
	s.follow(r.commands)
	s.clone(s.failOver(), "barman")
	s.checkRestores()
}
