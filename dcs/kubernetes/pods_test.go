package kubernetes_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// awaitPod waits for the labels that the pod has besides the cluster's, and for a text in its
// status. An empty text means no status.
func (w *world) awaitPod(name string, labels map[string]string, status string) {
	w.t.Helper()
	want := maps.Clone(podLabels)
	maps.Copy(want, labels)
	w.await("pod "+name+" has its labels and status "+status, func() bool {
		m := w.meta(kubetest.Pods, name)
		got, has := m.Annotations["status"]
		return maps.Equal(m.Labels, want) && has == (status != "") && strings.Contains(got, status)
	})
}

func (a *agent) publish(role dcs.Role, state dcs.State) {
	a.w.t.Helper()
	a.data.Role, a.data.State = role, state
	a.w.must(a.PutMember(a.w.t.Context(), a.data))
}

func TestLabels(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	w.configure = func(c *kubernetes.Config) {
		c.RoleLabel, c.TmpRoleLabel, c.BootstrapLabels = "db/role", "tmp", map[string]string{"busy": "yes"}
		c.LeaderLabelValue, c.StandbyLeaderLabelValue, c.FollowerLabelValue = "master", "remote", "standby"
	}
	a := w.join("a")
	for _, state := range []dcs.State{dcs.StateInitializing, dcs.StateCreating} {
		a.publish(dcs.RoleUninitialized, state)
		w.awaitPod("a", map[string]string{"busy": "yes"}, string(state))
	}
	a.publish(dcs.RoleReplica, dcs.StateStarting)
	w.awaitPod("a", nil, `"state":"starting"`)
	a.publish(dcs.RolePrimary, dcs.StateRunning) // without the key
	w.awaitPod("a", nil, `"role":"primary"`)
	a.publish(dcs.RoleReplica, dcs.StateRunning)
	w.awaitPod("a", map[string]string{"db/role": "standby", "tmp": "replica"}, `"role":"replica"`)
	a.data.Role = dcs.RolePromoted
	w.must(a.acquire(t.Context(), a.load()))
	w.awaitPod("a", map[string]string{"db/role": "master", "tmp": "primary"}, `"role":"promoted"`)
	a.publish(dcs.RoleStandbyLeader, dcs.StateRunning)
	w.awaitPod("a", map[string]string{"db/role": "remote", "tmp": "primary"}, `"role":"standby_leader"`)
	a.data.Role, a.data.State = dcs.RoleDemoted, dcs.StateStopped
	a.release()
	w.awaitPod("a", nil, `"role":"demoted"`)
	w.must(a.Close(t.Context()))
	a.kill()
	w.awaitPod("a", nil, "")
}

func TestOnePodHasTheLabelAfterTheLeadersDeath(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		primary := map[string]string{"role": "primary"}
		a := w.lead("a")
		w.awaitPod("a", primary, "running")
		a.kill()
		w.patroni().register("primary") // a dead leader of Patroni keeps its label too
		label := kubetest.Object{"metadata": kubetest.Object{"labels": primary}}
		w.must(w.ns.Admin.Do(t.Context(), http.MethodPatch, w.ns.Path(kubetest.Pods, "p"), label, nil))

		b := w.start("b")
		b.load()
		w.skip(ttl)
		w.await("the session of a has ended", func() bool { return b.load().Leader == nil })
		b.keepAlive()
		w.must(b.acquire(t.Context(), b.load()))
		w.awaitPod("b", primary, "running")
		w.awaitPod("a", nil, "")
		w.awaitPod("p", nil, "") // or each election would wait for that primary
		w.expectSubsets(w.pod("b"), defaultPort)
	})
}

func TestPositionsReachThePodOnlyForPatroni(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	a, replica := w.join("a"), map[string]string{"role": "replica"}
	a.Hints()
	w.awaitPod("a", replica, "running")
	writes := a.countPodWrites()
	for range 5 {
		a.data.XLogLocation++
		a.keepAlive()
	}
	a.publish(dcs.RoleReplica, dcs.StateStopping)
	w.awaitPod("a", nil, `"state":"stopping"`)
	if n := writes.Load(); n > 2 { // one more if a minute has passed
		t.Errorf("%d writes for one change of state", n)
	}
	w.patroni().register("replica")
	a.data.XLogLocation = 77
	a.keepAlive()
	w.awaitPod("a", nil, `"xlog_location":77`)
}

func TestReplacedPodIsNotOurs(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	ctx, a, old := t.Context(), w.join("a"), w.pod("a")
	w.awaitPod("a", map[string]string{"role": "replica"}, "running")
	w.must(w.ns.Delete(ctx, kubetest.Pods, "a"))
	delete(w.pods, "a")
	w.pod("a")
	writes := a.countPodWrites()
	w.must(a.acquire(ctx, a.load()))
	w.await("a has tried to write the pod", func() bool { return writes.Load() > 0 })
	w.awaitPod("a", nil, "")
	uid, err := a.backend.PodUID(ctx)
	w.must(err)
	w.expectEqual("uid", uid, old.UID)
}

// On the way back to Patroni, nobody ends the session of the last agent.
func TestLeftKeyHidesNoPatroni(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	last := w.join("p")
	last.load() // learns its pod
	last.publish(dcs.RoleReplica, dcs.StateStopping)
	last.kill()
	w.must(w.ns.Delete(t.Context(), kubetest.Pods, "p"))
	delete(w.pods, "p")
	w.patroni().register("replica")
	if m := w.start("").load().Members; len(m) != 1 || m[0].Data.Tanist != "" || m[0].Data.State != dcs.StateRunning {
		t.Errorf("members: %+v", m)
	}
}

// countPodWrites counts those that were answered from now on.
func (a *agent) countPodWrites() *atomic.Int32 {
	var n atomic.Int32
	a.link.set(func(c call, send sender) (*http.Response, error) {
		if c.isForPods() && c.isWrite() {
			defer n.Add(1)
		}
		return send(c)
	})
	return &n
}

//evidence:kubernetes
func TestEndpointsFollowThePodsAddress(t *testing.T) {
	w := newWorld(t, kubetest.Endpoints)
	ctx, a, pod := t.Context(), w.lead("a"), w.pod("a")
	w.awaitPod("a", map[string]string{"role": "primary"}, "running")
	pod.IP = "198.51.100.20"
	status := kubetest.Object{"status": kubetest.Object{"podIP": pod.IP, "podIPs": []kubetest.Object{{"ip": pod.IP}}}}
	w.must(w.ns.Admin.Do(ctx, http.MethodPatch, w.ns.Path(kubetest.Pods, "a/status"), status, nil))
	w.await("the Endpoints have the new address", func() bool {
		a.load()
		w.must(a.renew(ctx, dcs.Renew{}))
		var gate json.RawMessage
		w.must(w.ns.Admin.Do(ctx, http.MethodGet, w.ns.Path(kubetest.Endpoints, w.gate), nil, &gate))
		return strings.Contains(string(gate), pod.IP)
	})
	w.expectSubsets(pod, defaultPort)
}
