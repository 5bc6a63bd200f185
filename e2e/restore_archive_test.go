//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// TestRestoreLeavesOutNoArchivedCommit restores a cluster that has lost all data, so that only the
// archive shows how far the WAL reaches.
func TestRestoreLeavesOutNoArchivedCommit(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	b := newBackedUp(t, 1, nil)
	b.useCopies()
	wal := filepath.Dir(b.segments)
	// Each file NAME.N in that directory makes one run fail, from the request for NAME on.
	b.archiveWith(copyInto(wal), `cd=`+wal+`; [ ! -e $cd/%f.1 ] || touch $cd/down; for f in $cd/*.[123]; do `+
		`[ -e $cd/down ] && rm $f 2>/dev/null && { echo "no route to the archive" >&2; exit 1; }; done; cp $cd/%f %p`,
		map[string]any{
			"backup_tool": "custom",
			"backup_tool_command": `sh -c 'echo "WARN: one repository is offline"; cp -a ` + filepath.Dir(b.files) +
				`/. "$RESTORE_DATADIR"'`,
		})
	b.must(b.StartAll())
	b.leader = b.awaitHealthy()
	b.query(b.leader, "create table orders (n int)")
	b.backUp()
	var segments []string
	for range 3 {
		b.query(b.leader, "insert into orders values (1)")
		segments = append(segments, b.archive("order"))
	}
	b.loseAllData()

	b.must(os.Rename(segments[1], b.Dir+"/segment"))
	out, code, err := b.Ctl(t.Context(), "restore", "--to", "latest", "--force")
	checkContains(t, out, filepath.Base(segments[1])+" is missing from the archive")
	before := regexp.MustCompile(`--to (\w+/\w+) `).FindStringSubmatch(out)
	if code != 1 || before == nil {
		t.Fatalf("exit %d, %v: %s", code, err, out)
	}
	checkContains(t, b.ctl("restore", "--verify", "--to", before[1]), "Success")
	b.must(os.Rename(b.Dir+"/segment", segments[1]))

	b.run("touch", segments[1]+".1", segments[1]+".2", segments[1]+".3")
	checkContains(t, b.ctl("restore", "--to", "latest", "--force"), "no route to the archive",
		"Warning: the backup tool: one repository is offline")
	b.awaitQuery(b.leader, "3", "select count(*)::text from orders")
}
