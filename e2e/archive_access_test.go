//go:build linux

package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// TestMemberThatCannotArchive adds a member to a cluster with pgBackRest, and forgets its file.
func TestMemberThatCannotArchive(t *testing.T) {
	tier.NeedAll(t)
	needTraits(t, machineWith(t, pgtest.BinDir(t)), []string{"pgbackrest"})
	c := newCluster(t, testcluster.Options{Nodes: 1})
	b, leader := newBackupRepo(c), c.Nodes[0]
	b.configure(leader, nil)
	c.must(leader.Start())
	c.awaitHealthy()
	b.run(leader, "stanza-create")
	n, err := c.AddNode("n2")
	c.must(err)
	b.configure(n, nil)
	c.must(os.Remove(filepath.Join(n.Dir, "pgbackrest.conf")))
	c.must(n.Start())
	c.awaitHealthy()
	b.run(leader, "check") // it returns when a segment is in the archive
	c.awaitQuery(leader, "0", "select count(*) from pg_ls_archive_statusdir() where name like '%.ready'")
	before := b.listRepository()

	const problem = "n2 could not archive WAL after a promotion"
	expect := func(isFound bool) {
		t.Helper()
		isUnreachable := func(f finding.Finding) bool { return f.Kind == finding.ArchiveUnreachable }
		hasPassed := func(c doctor.Check) bool { return c.Name == doctor.ArchiveAccess && c.Outcome == doctor.Passed }
		eventually(t, fmt.Sprint("doctor finds it: ", isFound), func() (bool, string) { // it may run out of time
			d, _, out := c.diagnose()
			return slices.ContainsFunc(d.Findings, isUnreachable) == isFound &&
				slices.ContainsFunc(d.Checks, hasPassed) != isFound, out
		})
		out, code, err := c.Ctl(t.Context(), "switchover", "--dry-run")
		if err != nil || (code == 1) != isFound ||
			strings.Contains(out, problem) != isFound || strings.Contains(out, "pgbackrest.conf") != isFound {
			t.Errorf("the dry run must fail, and quote the tool: %t; exit %d, %v\n%s", isFound, code, err, out)
		}
	}
	expect(true)
	b.writeConf(n)
	expect(false)

	b.configure(n, map[string]any{"postgresql.recovery_conf": nil}) // the check derives the command
	c.ctl("reload", "--force", c.Scope, n.Name)
	expect(false)
	c.must(os.Remove(filepath.Join(n.Dir, "pgbackrest.conf")))
	expect(true)

	if after := b.listRepository(); !slices.Equal(before, after) {
		t.Errorf("the checks have changed the repository from\n%q\nto\n%q", before, after)
	}
	if _, err := os.Stat(n.DataDir + ".probed"); err == nil {
		t.Error("the fetched file was kept")
	}
}

// listRepository returns the name, size and time of each file.
func (b *backupRepo) listRepository() (files []string) {
	b.must(filepath.Walk(b.repository, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			files = append(files, fmt.Sprint(path, info.Size(), info.ModTime()))
		}
		return err
	}))
	return files
}
