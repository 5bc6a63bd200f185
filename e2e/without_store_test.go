//go:build linux

package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestToolsWithoutMajority loses two of three hosts of a generated cluster, and asks the survivor.
//
//evidence:wrong-setting may-skip
func TestToolsWithoutMajority(t *testing.T) {
	p := newMembersPage(t, testcluster.EmbedEtcdStore, 3)
	survivor := p.createCluster()
	p.shell(survivor, "tanistctl edit-config --ttl 10 --force")
	p.awaitAgentRecords(survivor)
	var lost []*testcluster.Node
	for _, n := range p.Nodes {
		if n != survivor {
			lost = append(lost, n)
			p.must(n.Partition())
		}
	}
	p.checkLostMajorityShown(survivor)
	p.mustDo(survivor.KillAgent) // the next one never reads the store
	p.must(survivor.Start())
	p.checkLostMajorityShown(survivor)
	if out := p.shell(survivor, "tanistctl list -f json 2>/dev/null; echo exit $?"); out != "exit 1" {
		t.Errorf("a script gets %q", out)
	}

	for _, n := range lost {
		p.must(n.Heal())
	}
	p.awaitHealthy()
	eventually(t, "the finding ends", func() (bool, string) {
		out := p.shell(survivor, "tanistctl list") + statusReport(t, survivor)
		return !strings.Contains(out, recoveryAdvice), out
	})
}

// awaitAgentRecords waits until the etcd member on n has stored the addresses of all agents. A host
// that has just joined may need a second attempt to record its own, and no command shows them.
func (p *membersPage) awaitAgentRecords(n *testcluster.Node) {
	p.t.Helper()
	for _, other := range p.Nodes {
		eventually(p.t, n.Name+" has the record of "+other.Name, func() (bool, string) {
			record := `"scope":"[^"]*","name":"` + other.Name + `"` // the roster has the names without a scope
			out, isFound := p.try(n, "grep -c '"+record+"' "+p.home+"/etcd/member/snap/db")
			return isFound, out
		})
	}
}

const recoveryAdvice = "tanistctl etcd recover"

// statusReport returns the data of the status page, or why there are none.
func statusReport(t testing.TB, n *testcluster.Node) string {
	_, report, err := n.RESTWithoutTimeout(t.Context(), http.MethodGet, "/ui/data", nil)
	if err != nil {
		return err.Error()
	}
	return report
}

// checkLostMajorityShown demands the finding, the way back, and what became of each agent.
func (p *membersPage) checkLostMajorityShown(survivor *testcluster.Node) {
	p.t.Helper()
	eventually(p.t, "the status page names the lost majority, and has three members", func() (bool, string) {
		report := statusReport(p.t, survivor)
		return strings.Contains(report, "The DCS has lost its quorum") &&
			strings.Contains(report, recoveryAdvice) && strings.Count(report, `"role"`) == 3, report
	})
	for command, code := range map[string]string{"list": "1", "explain": "1", "doctor": "2"} {
		out := p.shell(survivor, "tanistctl "+command+"; echo exit $?")
		for _, want := range []string{"store-majority-lost", recoveryAdvice, "exit " + code} {
			if !strings.Contains(out, want) {
				p.t.Errorf("%s does not say %q", command, want)
			}
		}
		if strings.Contains(out, "disks") {
			p.t.Errorf("%s advises other disks", command)
		}
		for _, n := range p.Nodes {
			if !strings.Contains(out, n.Name) || command == "list" && !strings.Contains(out, "  "+n.Name+": ") {
				p.t.Errorf("%s says nothing of the agent of %s", command, n.Name)
			}
		}
	}
}
