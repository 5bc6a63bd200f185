//go:build linux

package failover

import (
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// withSlowArchive configures members that archive to a shared folder, and wait that long before
// they read a file from it.
func withSlowArchive(delay time.Duration) func(*testcluster.Cluster, *testcluster.Node) (map[string]any, error) {
	return func(c *testcluster.Cluster, n *testcluster.Node) (map[string]any, error) {
		dir, err := c.MakeDir("archive")
		if err != nil {
			return nil, err
		}
		cfg, err := testcluster.BaseConfig(c, n)
		if err != nil {
			return nil, err
		}
		testcluster.Set(cfg, "postgresql.parameters.archive_mode", "on")
		testcluster.Set(cfg, "postgresql.parameters.archive_command",
			fmt.Sprintf("cp %%p %[1]s.$$ && mv %[1]s.$$ %[1]s/%%f", dir))
		testcluster.Set(cfg, "postgresql.recovery_conf.restore_command",
			fmt.Sprintf("sleep %g; cp %s/%%f %%p", delay.Seconds(), dir))
		return cfg, nil
	}
}
