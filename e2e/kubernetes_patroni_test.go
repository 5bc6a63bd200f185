//go:build linux

package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// TestKubernetesPatroni changes the image of a StatefulSet from Patroni to tanist and back, in
// synchronous mode, under a writing client. In each mixed state, a leader of each program is
// killed. Each tool is used on the other's members, and awaitLayout must hold for both programs.
//
//evidence:kubernetes may-skip
func TestKubernetesPatroni(t *testing.T) {
	kubetest.Require(t)
	patroni, tanist := patroniPrograms(t), builtPrograms(t)
	for _, kind := range testcluster.KubernetesKinds {
		t.Run(string(kind), func(t *testing.T) {
			r := &rollout{kubeCluster: startKubeCluster(t, testcluster.Options{
				Programs: patroni, Kind: kind, Dynamic: map[string]any{
					"ttl": 20, "loop_wait": 2, "retry_timeout": 5, "failsafe_mode": true,
					"synchronous_mode": true, "synchronous_node_count": 2, // see rollout.setCopies
				},
			})}
			r.ledger = r.startLedger(r.awaitHealthy())
			r.awaitWorking("Patroni runs all members")
			r.checkTool(tanist.Tanistctl(), "4MB")
			r.update("tanist", tanist)
			r.checkTool(patroni.Tanistctl(), "5MB")
			r.update("Patroni", patroni)
			r.checkTool(patroni.Tanistctl(), "6MB")
			r.checkNothingLost()
			r.checkRemove(patroni.Tanistctl())
		})
	}
}

// rollout is a cluster whose pods are replaced.
type rollout struct {
	*kubeCluster
	ledger *ledger
}

// update replaces the pods from the last to the first, as a StatefulSet does, whichever leads.
func (r *rollout) update(name string, to testcluster.Programs) {
	for i, n := range slices.Backward(r.Nodes) {
		r.mustDo(n.Stop)
		r.mustDo(func(ctx context.Context) error { return r.Kubernetes.ReplacePod(ctx, n) })
		r.must(n.Install(to))
		r.must(n.Start())
		r.awaitWorking(name + " runs " + n.Name)
		if i > 0 {
			r.killAsLeader(n)
			r.killAsLeader(r.Nodes[0])
			r.handOver(r.Nodes[i-1]) // so that the next step replaces a leader
		}
	}
}

func (r *rollout) handOver(to *testcluster.Node) {
	if leader := r.awaitHealthy(); leader != to {
		r.mustDo(func(ctx context.Context) error { return r.Switchover(ctx, leader, to) })
		r.awaitWorking(leader.Name + " has handed over to " + to.Name)
	}
}

func (r *rollout) killAsLeader(n *testcluster.Node) {
	r.handOver(n)
	r.setCopies(1)
	synchronous := r.awaitOnlySynchronous(n)
	r.mustDo(n.KillHost)
	next := r.awaitNewLeader(n)
	if next != synchronous {
		r.t.Fatalf("%s has taken over from %s, but /sync named only %s", next.Name, n.Name, synchronous.Name)
	}
	r.must(n.Start())
	r.awaitHealthy()
	r.setCopies(2)
	r.awaitWorking(n.Name + " was killed, and " + next.Name + " has taken over")
}

// setCopies sets synchronous_node_count. With two, either standby may be the candidate of a
// switchover. With one, an election has to heed /sync, whichever program wrote it.
func (r *rollout) setCopies(n int) {
	r.mustDo(func(ctx context.Context) error {
		return r.PatchConfig(ctx, map[string]any{"synchronous_node_count": n})
	})
}

// awaitOnlySynchronous returns the standby that /sync names, once it names only one. Until the
// server waits for only one too, the leader may still change its choice.
func (r *rollout) awaitOnlySynchronous(leader *testcluster.Node) (standby *testcluster.Node) {
	r.awaitQuery(leader, "1", "select count(*) from pg_stat_replication where sync_state = 'sync'")
	r.await("/sync names one standby", func() (err error) {
		for _, standby = range r.Nodes {
			want := map[string]string{"leader": leader.Name, "sync_standby": standby.Name}
			if err = r.checkAnnotations(r.Kubernetes.Objects()[2], want); err == nil {
				break
			}
		}
		return err
	})
	return standby
}

// awaitWorking waits until both standbys are synchronous, and rows are written.
func (r *rollout) awaitWorking(after string) {
	r.t.Helper()
	r.t.Log(after)
	leader := r.awaitHealthy()
	var standbys []string
	for _, n := range r.Nodes {
		if n != leader {
			standbys = append(standbys, n.Name)
		}
	}
	r.await("/sync names both standbys", func() error {
		return r.checkAnnotations(r.Kubernetes.Objects()[2], map[string]string{
			"leader": leader.Name, "sync_standby": strings.Join(standbys, ",") + "|" + standbys[1] + "," + standbys[0],
		})
	})
	r.awaitLayout(leader)
	r.ledger.awaitProgress()
}

func (r *rollout) checkNothingLost() {
	r.ledger.Finish()
	r.writeAndAwait(r.awaitHealthy(), "the_end", r.Nodes...)
	for _, n := range r.Nodes {
		if lost := r.ledger.lost(n); len(lost) > 0 {
			r.t.Errorf("%s lacks the acknowledged rows %v", n.Name, lost)
		}
	}
	r.t.Logf("%d rows were acknowledged", len(r.ledger.Acks))
}
