package etcdmember

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
)

// Both commands have passed their checks before either member acts on its decision.
func TestSimultaneousRecoveriesOfMovedMembers(t *testing.T) {
	pair := runCluster(t, 2)
	for _, r := range pair {
		r.stop()
		r.setAddress(newAddress(t))
	}
	listEachOther(pair...)
	for _, r := range pair {
		stopped := embedetcd.MovedMember{Config: toEtcdConfig(&r.section, r.log)}
		if err := stopped.Recover(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	launchAsOneCluster(t, pair)
}

func TestSimultaneousRecoveriesOfEmptyMembers(t *testing.T) {
	t.Parallel()
	pair := []*running{prepare(t, "n1", "existing"), prepare(t, "n2", "existing")}
	listEachOther(pair...)
	for _, r := range pair {
		if err := embedetcd.PermitBootstrap(r.section.DataDir); err != nil {
			t.Fatal(err)
		}
	}
	launchAsOneCluster(t, pair)
}

func launchAsOneCluster(t *testing.T, pair []*running) {
	t.Helper()
	for _, r := range pair {
		r.launch()
	}
	alone := 0
	for _, r := range pair {
		if !r.awaitReady(r.ctx, r.Started()) {
			t.Fatalf("%s is not ready: %s", r.section.Name, r.reported())
		}
		if len(r.currentServer().Members(r.ctx)) == 1 {
			alone++
		}
	}
	if alone > 1 {
		t.Fatal("split brain: each member runs a DCS of its own")
	}
	awaitWhole(pair...)
}

func TestKeyOfADroppedLeaderIsAFinding(t *testing.T) {
	pair := runCluster(t, 2)
	r := pair[0]
	pair[1].stop()
	r.await("the recovery", func() bool { // it refuses until it has noticed the loss
		_, err := r.ask(etcdsocket.Request{Confirmed: true})
		return err == nil
	})
	st := &ha.Status{Name: "n1"}
	for i, leader := range []string{"n2", "n1", "n2"} {
		st.Cluster.Leader = &dcs.Leader{Name: leader}
		found := r.checkDroppedLeader(r.ctx, r.currentServer(), st)
		if has := len(found) > 0 && strings.Contains(found[0].Message, "without the leader"); has != (i == 0) {
			t.Errorf("leader %d, %s: %v", i, leader, found)
		}
	}
}
