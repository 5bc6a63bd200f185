//go:build linux

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// Of two hosts and a witness, first a standby survives, and then only the witness. At last the
// witness is removed for good.
//
//evidence:partition may-skip
func TestLostMajorityWithWitness(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	w := startWithWitness(t, generatedSettings(true))
	m := &lostMajority{cluster: w.c, leader: w.c.awaitHealthy()}
	m.awaitSync()
	m.choose(m.standby(m.leader))
	w.kill()
	m.mustDo(m.leader.KillHost)
	m.awaitQuestion()
	m.recoverAndLead(func() {})
	w.start()
	m.must(m.leader.Start())
	eventually(t, "all have a vote again", w.allMembersVote)
	if now := m.awaitHealthy(); now != m.survivor {
		t.Fatalf("%s leads, not the survivor", now.Name)
	}

	m.awaitSync()
	m.query(m.survivor, "create table before_second_loss as select 1")
	m.mustDo(m.survivor.KillHost)
	m.mustDo(m.leader.KillHost)
	eventually(t, "the witness recovers", func() (bool, string) {
		out, code, err := m.Run(t.Context(), m.Programs.Tanistctl(), "-c", w.file, "etcd", "recover", "--force")
		return err == nil && code == 0, out
	})
	m.must(m.StartAll())
	eventually(t, "all have a vote again", w.allMembersVote)
	m.query(m.awaitHealthy(), "select from after_recovery, before_second_loss")

	w.kill()
	m.ctl("remove-member", "--force", "witness")
	if out := m.ctl("etcd", "members"); strings.Contains(out, "witness") {
		t.Errorf("the witness is still a member:\n%s", out)
	}
}

// The lost hosts run 0.3.0, and return together. They cannot join by themselves, and say how.
//
//evidence:partition may-skip
func TestLostMajorityEarlierReleaseReturns(t *testing.T) {
	tier.NeedAll(t)
	release, err := builtPrograms(t).Replace(releaseDir(t, "858ce62f"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release.Remove)
	m := &lostMajority{cluster: newCluster(t, testcluster.Options{
		Kind: testcluster.EmbedEtcdStore, Layout: testcluster.Namespaces, Dynamic: generatedSettings(false),
	})}
	m.choose(m.Nodes[0])
	for _, n := range m.lost {
		m.must(n.Install(release))
	}
	m.must(m.StartAll())
	if m.awaitHealthy() == m.survivor {
		m.ctl("switchover", "--force")
		m.awaitHealthy()
	}
	m.loseHosts()
	m.recoverAndLead(func() {})

	m.checkOnlySurvivorLeads(func() {
		m.switchOn(m.lost)
		for _, n := range m.lost {
			m.mustDo(func(ctx context.Context) error { return n.WaitLog(ctx, "empty its data directory") })
		}
		m.awaitHealthy() // their agents use the survivor's store meanwhile
		for _, n := range m.lost {
			m.mustDo(n.Stop)
			m.must(os.RemoveAll(filepath.Join(n.Dir, "etcd")))
			m.must(n.Start())
		}
		m.awaitJoined(m.lost...)
	})
}
