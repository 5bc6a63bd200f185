package instance

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// TestDirectoryOfAnEarlierRelease takes over a data directory with the files that an agent of each
// earlier format has left after a promotion.
func TestDirectoryOfAnEarlierRelease(t *testing.T) {
	t.Run("format 1", func(t *testing.T) { takeOverReleased(t, "testdata/release-1") })
	for _, format := range []string{"2", "3", "4", "5", "6", "7"} {
		t.Run("format "+format, func(t *testing.T) {
			n := takeOverReleased(t, "testdata/release-"+format)
			if forMember, _ := n.slots.CreatedHere("n2"); !forMember {
				t.Error("the slot of member n2 is not known as ours")
			}
			if _, forName := n.slots.CreatedHere("backup"); !forName {
				t.Error("the permanent slot is not known as ours")
			}
		})
	}
}

// takeOverReleased starts a server with the files of a folder. Those that are called beside.SUFFIX
// lay beside the data directory. Relation files that 0.7.0 has set aside must stay as they are.
func takeOverReleased(t *testing.T, folder string) *node {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	n.sql("CREATE TABLE public.kept AS SELECT 42 AS answer")
	database := filepath.Dir(n.sql("SELECT pg_relation_filepath('public.kept')"))
	n.mustRun(postgres.Task{Kind: postgres.TaskStop})
	n.detach()
	setAside := n.installReleased(folder, database)
	base := filepath.Join(n.cfg.DataDir, "postgresql.base.conf")
	own, err := os.ReadFile(base)
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, base, string(own)+"random_page_cost = 1.25\n") // a setting of the users' own

	now := newNode(t, n.cfg)
	if o := now.observe(); o.DataDir != postgres.DataDirReady || o.PromotionAsked {
		t.Errorf("the directory is seen as %+v", o)
	}
	now.mustRun(postgres.Task{Kind: postgres.TaskStart, AsPrimary: true})
	got := now.sql("SELECT answer, current_setting('random_page_cost'), pg_is_in_recovery() FROM public.kept")
	if got != "42|1.25|f" {
		t.Errorf("the server says %s", got)
	}
	for path, was := range setAside {
		if contentOf(t, path) != was {
			t.Errorf("%s has changed", path)
		}
	}
	return now
}

// installReleased copies the files of a folder, and returns the contents of those that it has put
// into the folder of a database.
func (n *node) installReleased(folder, database string) (setAside map[string]string) {
	in := strings.NewReplacer(
		"DATADIR", n.cfg.DataDir, "SOCKETS", n.cfg.Settings.Parameters["unix_socket_directories"], "PORT",
		strconv.Itoa(n.cfg.Port),
	)
	files, err := os.ReadDir(folder)
	if err != nil {
		n.t.Fatal(err)
	}
	setAside = map[string]string{}
	for _, f := range files {
		content := in.Replace(contentOf(n.t, filepath.Join(folder, f.Name())))
		path := filepath.Join(n.cfg.DataDir, f.Name())
		if suffix, beside := strings.CutPrefix(f.Name(), "beside"); beside {
			path = n.cfg.DataDir + suffix
		} else if strings.HasPrefix(f.Name(), "pgsql_tmp.orphaned.") {
			path = filepath.Join(n.cfg.DataDir, database, f.Name())
			setAside[path] = content
		}
		mustWrite(n.t, path, content)
	}
	return setAside
}
