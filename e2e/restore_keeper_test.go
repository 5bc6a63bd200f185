//go:build linux

package e2e

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestMajorUpgradeAndRestore restores the new version while the keeper still has the old one. The
// keeper must take no part, and must stay the way back from the upgrade.
//
//evidence:upgrade may-skip
func TestMajorUpgradeAndRestore(t *testing.T) {
	t.Parallel()
	versions, dynamic := majorUpgrades(t)[0], shortTimeouts()
	maps.Copy(dynamic, strictWithLongTTL())
	c := newCluster(t, testcluster.Options{
		Nodes: 3, PGBin: versions.old.bin, Dynamic: dynamic,
		Env: []string{"PATH=" + os.Getenv("PATH") + ":" + versions.new.bin},
	})
	b := &backedUp{cluster: c, collect: func() {}}
	b.start("custom")
	b.query(b.leader, "create table orders as select 1 n")
	keeper := b.standby(b.leader)
	b.ctl("upgrade", "--new-version", fmt.Sprint(versions.new.major), "--keeper", keeper.Name, "--same-archive",
		"--force")
	b.PGBin = versions.new.bin
	b.backUp()
	b.query(b.leader, "insert into orders values (2)")
	target := b.now()
	b.query(b.leader, "drop table orders")

	if out := b.ctl("restore", "--force", "--to", target); strings.Contains(out, keeper.Name) {
		t.Errorf("%s has taken part:\n%s", keeper.Name, out)
	}
	b.awaitQuery(b.leader, "2|3", ordersQuery)
	b.ctl("restore", "--finish", "--force")
	b.checkNoCopyIsLeft()
	b.checkNoFormerDataAreLeft()

	b.ctl("upgrade", "--rollback", "--force")
	b.awaitQuery(keeper, "1|1", ordersQuery)
}
