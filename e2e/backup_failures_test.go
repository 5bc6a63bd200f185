//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func (s *scheduled) appendTo(path, lines string) {
	s.t.Helper()
	raw, err := os.ReadFile(path)
	s.must(err)
	s.must(os.WriteFile(path, append(raw, lines...), 0o600))
}

// TestFailedBackupSetupLeavesWhatWorked begins with settings that the DCS does not show.
func TestFailedBackupSetupLeavesWhatWorked(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	s := startScheduled(t, testcluster.Options{Nodes: 1, Dynamic: longTTL()})
	n := s.awaitHealthy()
	s.query(n, "alter system set archive_command = 'true'")
	s.checkCtlFails("overrides archive_command", s.setUpArgs()...)
	s.query(n, "alter system reset archive_command")

	s.ctl("edit-config", "--force", "-s", "tanist.backups.command=sh -c false")
	s.checkCtlFails("the previous settings are back", s.setUpArgs()...)
	s.awaitQuery(n, "true", "show archive_command")
	if config := s.ctl("show-config"); strings.Contains(config, "pgbackrest") || strings.Contains(config, never) {
		t.Errorf("after the failure:\n%s", config)
	}

	s.appendTo(n.DataDir+"/postgresql.base.conf", "archive_command = 'test -e %p'\n")
	s.ctl("edit-config", "--force", "-p", "archive_command=null")
	s.awaitQuery(n, "test -e %p", "show archive_command")
	s.checkCtlFails("another archive_command, from "+n.DataDir+"/postgresql.base.conf", s.setUpArgs()...)
}

// TestBackupWithTwoRepositories has pgBackRest complete a backup, and fail to expire older ones.
func TestBackupWithTwoRepositories(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	s := startScheduled(t, testcluster.Options{Nodes: 2, Dynamic: longTTL()})
	second := s.Nodes[0].Dir + "/second"
	for _, n := range s.Nodes {
		s.appendTo(n.Dir+"/pgbackrest.conf", "repo2-retention-full=2\nrepo2-path="+second+"\n")
	}
	checkContains(t, s.ctl(s.setUpArgs()...), "repo2 has no backup")
	checkContains(t, s.ctl("list"), "backup-missing")
	first := s.awaitFullBackup("")
	s.ctl(s.setUpArgs()...)
	s.checkRepository(first)

	s.must(os.Chmod(second+"/backup", 0))
	s.checkCtlFails("is complete, but the tool has then failed", "backup")
	s.must(os.Chmod(second+"/backup", 0o750))
	checkContains(t, s.ctl("list"), s.awaitFullBackup(first)+" is complete")

	s.ctl("edit-config", "--force", "-s", "tanist.backups.command=sh -c 'for r in 1 2; do "+s.command+
		" --repo=$r --type=$BACKUP_TYPE --expire-auto=$BACKUP_EXPIRE backup || s=$?; done; exit ${s:-0}'")
	s.ctl("backup", "--type", "incremental")
	if out := s.ctl("list"); strings.Contains(out, "backup-") {
		t.Errorf("with a backup in each repository:\n%s", out)
	}
}

// TestKeepWithADamagedPage restores on a standby, to a time that is not archived yet.
func TestKeepWithADamagedPage(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	s := startScheduled(t, testcluster.Options{Nodes: 2, Dynamic: longTTL()})
	s.query(s.awaitHealthy(), "create table logs as select 1 n")
	s.ctl(s.setUpArgs()...)
	n := s.awaitHealthy()
	path := n.DataDir + "/" + s.query(n, "select pg_relation_filepath('logs')")
	page, err := os.ReadFile(path)
	s.must(err)
	page[4000]++
	s.must(os.WriteFile(path, page, 0o600))
	out, _, err := s.Ctl(t.Context(), "backup") // pgBackRest 2.60 then refuses to expire the sound one
	s.must(err)
	checkContains(t, out, "invalid page checksum")
	ended := s.backups().Full.Success.Ended.Unix()
	s.awaitQuery(n, "true", fmt.Sprint("select extract(epoch from now()) > ", ended+1))
	out = s.ctl("restore", "--keep", "--member", s.standby(n).Name, "--to", s.query(n, "select now()::text"))
	if !strings.Contains(out, "The copy is running") || strings.Contains(out, "invalid option") {
		t.Errorf("restore --keep:\n%s", out)
	}
}

// TestMajorUpgradeTriesPgBackRest is refused by an old pgBackRest, and backed up by a new one.
func TestMajorUpgradeTriesPgBackRest(t *testing.T) {
	versions := majorUpgrades(t)[0]
	s := startScheduled(t, testcluster.Options{
		Nodes: 1, Dynamic: longTTL(), PGBin: versions.old.bin,
		Env: []string{"PATH=" + versions.new.bin + ":" + os.Getenv("PATH")},
	})
	s.command = s.program + " --stanza=demo --config=" + s.Nodes[0].Dir + "/pgbackrest.conf"
	s.ctl(s.setUpArgs()...)
	s.ctl("edit-config", "--force", "-s", "tanist.backups=null")
	major := strconv.Itoa(versions.new.major)
	out, code, err := s.Ctl(t.Context(), "upgrade", "--force", "--no-rollback", "--new-version", major)
	if s.must(err); code != 0 {
		checkContains(t, out, "pgBackRest does not support PostgreSQL "+major, "control version")
		return
	}
	checkContains(t, s.ctl("upgrade", "--force", "--finish"), "has not completed a backup of PostgreSQL "+major)
	s.ctl("backup")
}
