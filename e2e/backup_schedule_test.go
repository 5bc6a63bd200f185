//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// scheduled is a cluster whose members have pgBackRest's file, and know nothing else about backups.
type scheduled struct {
	*backupRepo
	command string // calls pgBackRest on any member
}

// pgBackRestScript gives each host its own file. The processes of a backup hold a lock that all
// hosts share, so the file overlaps shows whether two backups have run at once. A backup that
// would expire older ones waits while the file hold exists.
const pgBackRestScript = `#!/bin/sh
case "$*" in *" backup")
	exec 9>>%[1]s/backup.lock
	flock -n 9 || echo "$(date) $TESTNODE" >>%[1]s/overlaps
	case "$*" in *no-expire-auto*) ;; *) while [ -e %[1]s/hold ]; do sleep 0.1; done; esac
esac
export PGBACKREST_START_FAST=y PGBACKREST_COMPRESS_TYPE=lz4 PGBACKREST_REPO1_RETENTION_FULL=1
exec %[2]s --config="$TESTNODE/pgbackrest.conf" --stanza=demo "$@"
`

func startScheduled(t *testing.T, o testcluster.Options) *scheduled {
	if o.PGBin == "" {
		o.PGBin = pgtest.BinDir(t)
	}
	needTraits(t, machineWith(t, o.PGBin), []string{"pgbackrest"})
	o.Config = func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		cfg, err := testcluster.BaseConfig(c, n)
		testcluster.Set(cfg, "postgresql.pg_hba", []any{
			"local all all trust", "host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust",
		})
		return cfg, err
	}
	s := &scheduled{backupRepo: newBackupRepo(newCluster(t, o))}
	for _, n := range s.Nodes {
		s.writeConf(n)
	}
	var err error
	s.command, err = s.WriteFile("pgbackrest", fmt.Sprintf(pgBackRestScript, s.Dir, s.program))
	s.must(err)
	s.must(os.Chmod(s.command, 0o755))
	s.must(s.StartAll())
	s.awaitHealthy()
	return s
}

// longTTL keeps the leader through the load of backups and restores.
func longTTL() map[string]any { return map[string]any{"ttl": 20, "loop_wait": 2, "retry_timeout": 8} }

// never is a schedule that no test meets.
const never = "0 0 29 2 *"

func (s *scheduled) setUpArgs() []string {
	return []string{
		"backup", "--setup", "--force", "--command", s.command,
		"--full", never, "--incremental", never, "--verify", never,
	}
}

// backups reads /backups. The record is empty if the DCS does not answer.
func (c *cluster) backups() (b dcs.Backups) {
	if kv, err := c.Store.Get(c.t.Context(), c.Key("backups")); err == nil && kv != nil {
		c.must(json.Unmarshal([]byte(kv.Value), &b))
	}
	return b
}

// awaitFullBackup waits for another one than that with the given label, and returns its label.
func (c *cluster) awaitFullBackup(last string) (label string) {
	c.t.Helper()
	eventually(c.t, "a new full backup", func() (bool, string) {
		b := c.backups()
		label = b.Full.Success.Label
		return label != "" && label != last, fmt.Sprintf("%+v", b)
	})
	return label
}

// checkRepository compares the full backups in the repository.
func (s *scheduled) checkRepository(labels ...string) {
	s.t.Helper()
	found, err := filepath.Glob(s.repository + "/backup/demo/*F")
	s.must(err)
	for i := range found {
		found[i] = filepath.Base(found[i])
	}
	if got, want := strings.Join(found, " "), strings.Join(labels, " "); got != want {
		s.t.Errorf("the repository has the backups %s, want %s", got, want)
	}
}

// TestBackupSetup goes from pgBackRest's file to a verified backup with one command.
func TestBackupSetup(t *testing.T) {
	t.Parallel()
	s := startScheduled(t, testcluster.Options{Nodes: 2, Dynamic: longTTL()})
	s.checkCtlFails("no backup tool is configured", "backup")
	s.checkCtlFails("must have five fields", "edit-config", "--force", "-s", "tanist.backups.full=0 0 1 * * *")

	checkContains(t, s.doctorText(), "does not archive its WAL")

	standby := s.standby(s.awaitHealthy())
	elsewhere := *s.backupRepo
	elsewhere.repository = standby.Dir
	elsewhere.writeConf(standby)
	s.checkCtlFails("all members must use the same repository", s.setUpArgs()...)
	if config := s.ctl("show-config"); strings.Contains(config, "archive_command") {
		t.Errorf("archiving was turned on nevertheless:\n%s", config)
	}

	s.writeConf(standby)
	out := s.ctl(s.setUpArgs()...)
	t.Log(out)
	checkContains(t, out, "the next full backups are due on", "Success: full backup 2",
		"has a backup that can be restored", "Restorable from ", " UTC to ")
	checkContains(t, s.ctl("backup", "--type", "incremental"), "Success: incremental backup 2", "| "+never+" |")
	for path, want := range map[string]string{
		"/metrics": `type="incremental"`, "/ui/data": "incremental backup at ",
	} {
		eventually(t, path+" shows the backup", func() (bool, string) {
			_, body, err := standby.REST(t.Context(), http.MethodGet, path, nil)
			return strings.Contains(body, want), fmt.Sprint(err)
		})
	}
	s.checkStatusNamesAGap()
	s.must(os.Chmod(s.repository+"/backup", 0))
	s.checkCtlFails("Permission denied", "backup")
	s.must(os.Chmod(s.repository+"/backup", 0o750))
	checkContains(t, s.ctl("backup", "--status"), "The full backup failed on n", "ERROR: [0")
}

// checkStatusNamesAGap loses a segment that PostgreSQL takes for archived.
func (s *scheduled) checkStatusNamesAGap() {
	if out := s.ctl("backup", "--status"); strings.Contains(out, "gap") {
		s.t.Errorf("the archive is complete, but the status is:\n%s", out)
	}
	leader := s.awaitHealthy()
	s.query(leader, "create table dropped ()")
	name := s.query(leader, "select pg_walfile_name(pg_switch_wal() - 1)")
	s.awaitQuery(leader, name, "select last_archived_wal from pg_stat_archiver")
	files, err := filepath.Glob(s.repository + "/archive/demo/*/*/" + name + "-*")
	s.must(err)
	s.must(os.Remove(files[0]))
	checkContains(s.t, s.ctl("backup", "--status"), "only up to a gap", name+" is missing")
}

// TestBackupAfterARestore restores twice from a backup that pgBackRest's retention would expire.
func TestBackupAfterARestore(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	s := startScheduled(t, testcluster.Options{Nodes: 1, Dynamic: longTTL()})
	s.ctl(s.setUpArgs()...)
	n, first := s.awaitHealthy(), s.awaitFullBackup("")
	s.query(n, "create table orders as select 1 n")
	target := s.query(n, "select clock_timestamp()::text")
	s.query(n, "drop table orders")

	// A backup that began before the restore must not go on to expire the first one.
	hold, err := s.WriteFile("hold", "")
	s.must(err)
	log, _, err := s.Spawn("backup", s.Programs.Tanistctl(), "-c", n.ConfigFile, "backup")
	s.must(err)
	eventually(t, "the backup runs", func() (bool, string) { return s.backups().Running.ID != "", "" })
	checkContains(t, s.ctl("restore", "--force", "--to", target), "the leader takes a new backup")
	s.must(os.Remove(hold))
	eventually(t, "it was cancelled", func() (bool, string) {
		out, _ := os.ReadFile(log)
		// Either the member that runs the tool or the leader's schedule notices the restore first.
		return strings.Contains(string(out), "a restore of the cluster has begun") ||
			strings.Contains(string(out), "the cluster is being restored"), string(out)
	})
	restored := s.awaitFullBackup(first)
	s.ctl("restore", "--force", "--rollback")
	rolledBack := s.awaitFullBackup(restored)
	s.checkRepository(first, restored, rolledBack)
	checkContains(t, s.ctl("list"), "backup-expiry-held")
	s.ctl("restore", "--verify")

	s.ctl("restore", "--force", "--to", target)
	s.awaitFullBackup(rolledBack)
	s.awaitQuery(n, "1", "select n from orders")
	s.ctl("restore", "--force", "--finish")
	s.ctl("backup")
	s.checkRepository(s.awaitFullBackup(""))
}

// TestMajorUpgradeTakesABackup needs a pgBackRest that knows both versions.
func TestMajorUpgradeTakesABackup(t *testing.T) {
	versions := majorUpgrades(t)[0]
	needTraits(t, machineWith(t, versions.new.bin), []string{"pgbackrest"})
	s := startScheduled(t, testcluster.Options{
		Nodes: 2, Dynamic: longTTL(), PGBin: versions.old.bin,
		Env: []string{"PATH=" + versions.new.bin + ":" + os.Getenv("PATH")},
	})
	s.ctl(s.setUpArgs()...)
	first := s.awaitFullBackup("")
	s.ctl("upgrade", "--force", "--new-version", strconv.Itoa(versions.new.major))
	upgraded := s.awaitFullBackup(first)
	s.ctl("restore", "--verify", "--member", s.awaitNewLeader(nil).Name)
	s.ctl("upgrade", "--force", "--rollback")
	s.checkRepository(first, upgraded, s.awaitFullBackup(upgraded))
	s.ctl("restore", "--verify", "--member", s.awaitNewLeader(nil).Name)
}

// TestBackupWithBarman has Barman keep its backups from a restore until --finish.
func TestBackupWithBarman(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "barman", 1, longTTL())
	b.archive("before_the_backup")
	// Barman may wait for the segment after the backup, which an idle server never fills.
	b.ctl("edit-config", "--force", "-s", "tanist.backups.full="+never, "-p", "archive_timeout=5")
	b.ctl("backup")
	first := b.awaitFullBackup("")
	b.awaitNextSecond()
	b.query(b.leader, "create table orders as select 1 n")
	target := b.now()
	b.archive("after_the_target")
	b.ctl("restore", "--force", "--to", target)
	b.awaitFullBackup(first)
	checkKeep := func(want string) {
		out, _, err := b.Run(t.Context(), "barman", "-c", b.Dir+"/barman.conf", "keep", "--status", "demo", first)
		b.must(err)
		checkContains(t, out, "Keep: "+want)
	}
	checkKeep("full")
	checkContains(t, b.ctl("backup", "--status"), "Restorable from ")
	b.ctl("restore", "--force", "--finish")
	b.ctl("backup")
	checkKeep("nokeep")
}

// TestBackupCommandEndsWithItsAgent uses the operator's own command, whose child ignores SIGTERM.
func TestBackupCommandEndsWithItsAgent(t *testing.T) {
	t.Parallel()
	c := startCluster(t, testcluster.Options{Nodes: 1, Dynamic: longTTL()})
	n, pidFile := c.Nodes[0], c.Dir+"/backup.pid"
	script, err := c.WriteFile("backup.sh", `
[ "$BACKUP_TYPE $BACKUP_EXPIRE" = "full y" ] && [ -e "$PGDATA/base" ] || exit 1
(trap "" TERM; exec sleep 600) &
echo $! >`+pidFile+".new && mv "+pidFile+".new "+pidFile+"\nwait\n")
	c.must(err)
	c.ctl("edit-config", "--force", "-s", "tanist.backups.command=sh "+script)
	log, _, err := c.Spawn("backup", c.Programs.Tanistctl(), "-c", n.ConfigFile, "backup")
	c.must(err)
	var pid []byte
	eventually(t, "the command runs", func() (bool, string) {
		pid, err = os.ReadFile(pidFile)
		return err == nil, fmt.Sprint(err)
	})
	c.mustDo(n.KillAgent)
	eventually(t, "its child has ended", func() (bool, string) {
		line, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline") // empty for a zombie
		return len(line) == 0, string(line)
	})
	c.must(n.Start())
	eventually(t, "tanistctl reports the interruption", func() (bool, string) {
		out, _ := os.ReadFile(log)
		return strings.Contains(string(out), "its agent has stopped"), string(out)
	})
}
