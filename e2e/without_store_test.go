//go:build linux

package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestToolsWithoutMajority loses two of three hosts of a generated cluster, and asks the survivor.
func TestToolsWithoutMajority(t *testing.T) {
	p := newMembersPage(t, testcluster.EmbedEtcdStore, 3)
	survivor := p.createCluster()
	p.shell(survivor,
		"tanistctl edit-config -s tanist.minimum_ttl=10 -s ttl=10 -s loop_wait=2 -s retry_timeout=4 --force")
	var lost []*testcluster.Node
	for _, n := range p.Nodes {
		if n != survivor {
			lost = append(lost, n)
			p.must(n.Partition())
		}
	}
	const advice = "tanistctl etcd recover"
	page := func() string {
		_, report, err := survivor.RESTWithoutTimeout(t.Context(), http.MethodGet, "/ui/data", nil)
		p.must(err)
		return report
	}
	eventually(t, "the status page names the lost majority", func() (bool, string) {
		report := page()
		return strings.Contains(report, "The store has lost its majority") && strings.Contains(report, advice), report
	})
	for command, code := range map[string]string{"list": "1", "explain": "1", "doctor": "2"} {
		out := p.shell(survivor, "tanistctl "+command+"; echo exit $?")
		for _, want := range []string{"store-majority-lost", advice, "node1", "node2", "node3", "exit " + code} {
			if !strings.Contains(out, want) {
				t.Errorf("%s does not say %q", command, want)
			}
		}
		if strings.Contains(out, "disks") {
			t.Errorf("%s advises other disks", command)
		}
	}
	if out := p.shell(survivor, "tanistctl list -f json 2>/dev/null; echo exit $?"); out != "exit 1" {
		t.Errorf("a script gets %q", out)
	}

	for _, n := range lost {
		p.must(n.Heal())
	}
	p.awaitHealthy()
	eventually(t, "the finding ends", func() (bool, string) {
		out := p.shell(survivor, "tanistctl list") + page()
		return !strings.Contains(out, advice), out
	})
}
