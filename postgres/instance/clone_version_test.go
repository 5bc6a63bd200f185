package instance

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

// After an upgrade, the latest backup is still one of the old version.
func TestMajorUpgradeCloneAfterAnOldBackup(t *testing.T) {
	forEachUpgrade(t, func(t *testing.T, v versions) {
		a := newPrimary(t, testConfig(t, v.newBin, "a"))
		old := newNode(t, testConfig(t, v.oldBin, "b"))
		script := filepath.Join(filepath.Dir(old.cfg.DataDir), "tool")
		mustWrite(t, script, fmt.Sprintf("mkdir -p %s && echo %d >%[1]s/PG_VERSION\n", old.cfg.DataDir, old.Major()))
		old.mustRun(postgres.Task{Kind: postgres.TaskClone, Upstream: a.upstream(), Methods: []postgres.ReplicaMethod{
			{Name: "tool", Command: "sh " + script, Plain: true}, {Name: postgres.MethodBaseBackup},
		}})
		if old.Major() != a.Major() {
			t.Errorf("version %d, want %d", old.Major(), a.Major())
		}
	})
}

func TestNoOtherVersionRunsInitDB(t *testing.T) {
	cfg := testConfig(t, needServer(t), "a")
	installed := newNode(t, cfg)
	versions := t.TempDir()
	installed.must(os.Symlink(cfg.BinDir, filepath.Join(versions, strconv.Itoa(installed.Major()))))
	installed.detach()
	cfg.BinDir = filepath.Join(versions, "13")
	_, err := newNode(t, cfg).tryRun(postgres.Task{Kind: postgres.TaskBootstrap})
	wantError(t, err, "PostgreSQL is not installed in "+cfg.BinDir)
}
