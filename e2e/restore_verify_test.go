//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestVerifyRestore tests a backup with each tool: as it is, with a missing segment, and with a
// damaged file. The cluster's server must keep running through all of it.
//
//evidence:restore custom
//evidence:restore may-skip
func TestVerifyRestore(t *testing.T) {
	t.Parallel()
	for tool := range backupTools {
		t.Run(tool, func(t *testing.T) {
			if tool != "custom" {
				tier.NeedAll(t)
			}
			t.Parallel()
			b := startBackedUp(t, tool, 1, nil)
			started := b.query(b.leader, "select pg_postmaster_start_time()::text")
			// pgBackRest bundles files of up to 2 MB.
			b.query(b.leader, "create table orders as select generate_series(1, 100000) n")
			// The checks of the copy must not inherit a database's defaults.
			b.query(b.leader, "alter database template1 set role = pg_monitor")
			b.backUp()
			b.query(b.leader, "insert into orders values (0)")
			gap := b.archive("first")
			b.archive("second")

			b.checkVerified()
			b.checkKeep()
			b.must(os.Rename(gap, filepath.Join(b.Dir, "segment")))
			b.checkRestoresFail(filepath.Base(gap)[:24] + " is missing from the archive")
			b.must(os.Rename(filepath.Join(b.Dir, "segment"), gap))
			b.checkDamageIsFound()

			if now := b.query(b.leader, "select pg_postmaster_start_time()::text"); now != started {
				t.Errorf("the server was restarted at %s", now)
			}
			b.checkNoCopyIsLeft()
		})
	}
}

func (b *backedUp) checkVerified() {
	checkContains(b.t, b.ctl("restore", "--verify"), "last commit: 2", "all page checksums are valid", "Success")
	b.checkNoCopyIsLeft()
	if files, _ := filepath.Glob(fmt.Sprintf(b.segments, "00000002*")); len(files) > 0 {
		b.t.Errorf("the copy has archived %v", files)
	}
	out, _, err := b.Ctl(b.t.Context(), "doctor")
	b.must(err)
	checkContains(b.t, out, "Last verified restore: ")
	for path, want := range map[string]string{
		"/metrics": "tanist_restore_verified_duration_seconds{", "/ui/data": "restore verified at ",
	} {
		eventually(b.t, path+" shows the success", func() (bool, string) {
			_, body, err := b.leader.REST(b.t.Context(), http.MethodGet, path, nil)
			return strings.Contains(body, want), fmt.Sprint(err)
		})
	}
}

// checkKeep fetches rows that were deleted.
func (b *backedUp) checkKeep() {
	before := b.now()
	b.query(b.leader, "delete from orders where n = 0")
	out := b.ctl("restore", "--keep", "--to", before)
	conninfo := regexp.MustCompile(`psql "(.*)"`).FindStringSubmatch(out)
	if conninfo == nil {
		b.t.Fatalf("no connection string in:\n%s", out)
	}
	rows, _, err := b.Run(b.t.Context(), filepath.Join(b.PGBin, "psql"), "-XAt", conninfo[1], "-c",
		"select count(*), current_setting('archive_mode'), current_setting('listen_addresses'), "+
			"current_setting('huge_pages'), trim(pg_read_file('/proc/self/oom_score_adj'), E'\\n') from orders")
	if err != nil || rows != "100001|off||off|1000\n" {
		b.t.Errorf("the copy has %q, %v", rows, err)
	}
	out, _, err = b.Ctl(b.t.Context(), "doctor")
	b.must(err)
	checkContains(b.t, out, "keeps the copy of a restore in "+b.leader.DataDir+".restoring: ", "restore --cancel")
	b.checkCtlFails("its copy is still running", "restore", "--verify")
	b.ctl("restore", "--cancel")
}

func (b *backedUp) checkDamageIsFound() {
	table := b.query(b.leader, "select pg_relation_filepath('orders')")
	files, err := filepath.Glob(fmt.Sprintf(b.files, table))
	if len(files) != 1 {
		b.t.Fatalf("the backup has %v for %s: %v", files, table, err)
	}
	f, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	b.must(err)
	_, err = f.WriteAt([]byte("damage"), 20000)
	b.must(err)
	b.must(f.Close())
	b.checkRestoresFail(table)
}

// checkRestoresFail checks that a test and a real restore both report the problem.
func (b *backedUp) checkRestoresFail(problem string) {
	b.t.Helper()
	b.checkCtlFails(problem, "restore", "--verify")
	b.checkCtlFails(problem, "restore", "--to", "latest", "--force")
}

func (b *backedUp) checkNoCopyIsLeft() {
	b.t.Helper()
	for _, n := range b.Nodes {
		if left, _ := filepath.Glob(n.DataDir + ".restor*"); len(left) > 0 {
			b.t.Errorf("%v was not deleted", left)
		}
	}
}

// TestRestoreBeforeDropDatabase has no commit between the target and the DROP, so PostgreSQL
// replays all of the DROP but its commit.
func TestRestoreBeforeDropDatabase(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 1, nil)
	b.query(b.leader, "create database shop")
	b.backUp()
	beforeCommit := b.now()
	b.query(b.leader, "create table last_commit ()")
	beforeDrop := b.now()
	b.query(b.leader, "drop database shop")
	b.archive("dropped")

	const warning = "Warning: the database shop is NOT restored"
	checkContains(t, b.ctl("restore", "--keep", "--to", beforeDrop), warning)
	b.ctl("restore", "--cancel")
	b.checkCtlFails("the copy is incomplete", "restore", "--force", "--to", beforeDrop)
	if out := b.ctl("restore", "--verify", "--to", beforeCommit); strings.Contains(out, warning) {
		t.Errorf("the hint does not help:\n%s", out)
	}
}

// TestRestoreWithoutHistoryFile has a repository that was created after the last promotion.
func TestRestoreWithoutHistoryFile(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 2, nil)
	b.ctl("switchover", "--force")
	b.leader = b.awaitHealthy()
	b.archive("promoted")
	b.must(os.Remove(fmt.Sprintf(b.segments, "00000002.history")))
	b.query(b.leader, "create table beats (at timestamptz)")
	b.backUp()
	b.query(b.leader, "create table orders as select generate_series(1, 1000) n")
	beforeDrop := b.now()
	b.query(b.leader, "drop table orders")

	checkContains(t, b.ctl("restore", "--verify"), "Success")
	b.switchData("--to", beforeDrop)
	b.checkEverywhere("1000|500500", ordersQuery)
}

// TestVerifyRestoreRefusals has the cases in which a restore would harm the member or mislead.
//
//evidence:restore may-skip
func TestVerifyRestoreRefusals(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := startBackedUp(t, "custom", 1, nil)
	b.checkCtlFails("in the future", "restore", "--verify", "--to", "2999-01-01 00:00Z")
	b.backUp()
	b.archive("later")
	b.checkCtlFails("after the target", "restore", "--verify", "--to", "2001-01-01 00:00Z")
	b.checkCtlFails("name an older backup with --backup", "restore", "--verify", "--to", "name:it's missing")

	// Without a manifest, only the page checksums show the damage.
	b.query(b.leader, "create table orders with (autovacuum_enabled = off) "+ // its WAL would repair the page
		"as select generate_series(1, 100000) n")
	b.backUp()
	b.must(os.Remove(fmt.Sprintf(b.files, "backup_manifest")))
	b.checkDamageIsFound()

	location, err := b.leader.MakeDir("space", 0o700)
	b.must(err)
	b.query(b.leader, "create tablespace space location '"+location+"'")
	b.checkCtlFails("there is a tablespace in "+location, "restore", "--verify")
	b.checkNoCopyIsLeft()
}
