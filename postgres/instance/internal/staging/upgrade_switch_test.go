package staging

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/pgupgrade"
)

// builtByRelease returns a member as 0.5.0 leaves it after pg_upgrade, and so many of these
// renames: the two of the switch, and the two of its revert.
func builtByRelease(t *testing.T, renames int) *Upgrades {
	s := stagerIn(t.TempDir())
	u := &Upgrades{Stager: s, Upgrader: &pgupgrade.Upgrader{Data: s.Data, Log: s.Log}}
	own, built, old := s.base(), u.Upgrader.NewPath(), s.base()+".old-u1"
	makeData(t, own, "old")
	makeData(t, built, "new")
	must(t, os.Rename(s.Data.ControlPath(), s.Data.ControlPath()+".old"))
	hash := sha256.Sum256([]byte("new"))
	const record = `{"stage":%q,"id":"u1","from":15,"to":17,"control":%q}`
	for name, content := range map[string]string{
		"data/PG_VERSION": "17\n", "made-by-tanist": "", "building": fmt.Sprintf(record, "building", ""),
		"built": fmt.Sprintf(record, "built", base64.StdEncoding.EncodeToString(hash[:])),
	} {
		must(t, os.WriteFile(filepath.Join(filepath.Dir(built), name), []byte(content), 0o600))
	}
	must(t, os.Symlink("restore", old+".made-by-tanist"))
	for _, r := range [][2]string{{own, old}, {built, own}, {own, built}, {old, own}}[:renames] {
		must(t, os.Rename(r[0], r[1]))
	}
	return u
}

func TestUpgradeOfAnEarlierRelease(t *testing.T) {
	results := map[postgres.UpgradeStep]string{postgres.UpgradeSwitch: "new", postgres.UpgradeRevert: "old"}
	for step, want := range results {
		for renames := range 5 {
			t.Run(fmt.Sprint(step, "/", renames), func(t *testing.T) {
				u := builtByRelease(t, renames)
				must(t, u.Run(t.Context(), postgres.UpgradeTask{Step: step, ID: "u1", NeedsData: true}, nil))
				checkData(t, u.base(), want)
				if control, err := os.ReadFile(u.Stager.Data.ControlPath()); string(control) != want {
					t.Errorf("pg_control has %q: %v", control, err)
				}
			})
		}
	}
}
