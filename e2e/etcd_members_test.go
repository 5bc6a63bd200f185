//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// The list is beside PostgreSQL's data directory, because etcd may have a disk of its own.
func TestAgentsRememberTheEtcdMembers(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	c := startCluster(t, testcluster.Options{Kind: testcluster.EmbedEtcdStore, Nodes: 2})
	for _, n := range c.Nodes {
		eventually(t, n.Name+" remembers the other member", func() (bool, string) {
			text, err := os.ReadFile(n.DataDir + ".etcd-members")
			return strings.Contains(string(text), `"`+c.standby(n).Name+`"`), fmt.Sprint(string(text), err)
		})
	}
}
