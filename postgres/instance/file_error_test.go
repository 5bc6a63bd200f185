package instance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
)

//tier:newest
func TestErrorThatBlocksReloads(t *testing.T) {
	n := newPrimary(t, testConfig(t, needServer(t), "a"))
	write := func(line string) {
		n.must(os.WriteFile(filepath.Join(n.data.Path, "postgresql.base.conf"), []byte(line), 0o600))
	}
	for line, blocks := range map[string]bool{
		"work_mem = 8 MB": true, "include 'missing'": true, "wrok_mem = 8MB": true,
		"work_mem = much": false, "max_files_per_process = 77": false,
	} {
		write(line)
		if why, err := conf.FileError(t.Context(), n.localConn.Query); err != nil || (why != "") != blocks {
			t.Errorf("%s: %q, %v", line, why, err)
		}
	}

	const want = "postgresql.base.conf:1: unrecognized configuration parameter: wrok_mem"
	write("wrok_mem = 8MB")
	ctx, cancel := testContext()
	defer cancel()
	n.ReloadNext()
	if err := n.Configure(ctx, n.settings()); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("a reload: %v", err)
	}
	write("work_mem = 8MB")
	n.must(n.Configure(ctx, n.settings()))
	if got := n.sql("SHOW work_mem"); got != "8MB" {
		t.Errorf("work_mem is %s after the correction", got)
	}
}
