package kubernetes_test

import (
	"errors"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

var patroniTime = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}\+00:00$`)

func (w *world) expectEqual(what string, got, want any) {
	w.t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		w.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// expectObject compares the annotations that Patroni reads. "TIME" stands for any of its times.
func (w *world) expectObject(name string, want map[string]string) {
	w.t.Helper()
	m := w.meta(w.ns.Objects, name)
	delete(m.Annotations, "tanist")
	if name != w.gate { // there it would keep the address out of the EndpointSlice
		const keep = "control-plane.alpha.kubernetes.io/leader"
		w.expectEqual(name+" survives a controller manager",
			m.Annotations[keep] != "", w.ns.Objects == kubetest.Endpoints)
		delete(m.Annotations, keep)
	}
	for key, value := range m.Annotations {
		m.Annotations[key] = patroniTime.ReplaceAllString(value, "TIME")
	}
	w.expectEqual("labels of "+name, m.Labels, podLabels)
	w.expectEqual("annotations of "+name, m.Annotations, want)
}

// expectSubsets checks where the leader's Endpoints send clients: to the pod, or nowhere.
func (w *world) expectSubsets(pod *kubetest.Pod, ports ...kubernetes.Port) {
	w.t.Helper()
	type reference struct{ Kind, Namespace, Name, UID string }
	type address struct {
		IP, Hostname, NodeName string
		TargetRef              reference
	}
	type subset struct {
		Addresses []address
		Ports     []kubernetes.Port
	}
	var got, want struct{ Subsets []subset }
	w.must(w.ns.Admin.Do(w.t.Context(), http.MethodGet, w.ns.Path(w.ns.Objects, w.gate), nil, &got))
	if pod != nil && w.ns.Objects == kubetest.Endpoints {
		to := address{pod.IP, pod.Name, pod.Node, reference{"Pod", w.ns.Name, pod.Name, pod.UID}}
		want.Subsets = []subset{{[]address{to}, ports}}
	}
	w.expectEqual("subsets", got, want)
}

var defaultPort = kubernetes.Port{Port: 5432, Protocol: "TCP"}

// bootstrap makes the requests of a member that creates a cluster, and writes all other keys.
func (w *world) bootstrap(name string) *agent {
	w.t.Helper()
	ctx, a := w.t.Context(), w.join(name)
	claim, err := a.Initialize(ctx)
	w.must(err)
	a.held, err = a.Acquire(ctx, dcs.Acquire{
		Member: a.data, Timeline: 1, Expect: dcs.Expect{InitializeCreated: claim.Entry.Created},
	})
	w.must(err)
	w.must(a.SetInitialize(ctx, a.load().Initialize, systemID))
	w.expectEqual("/initialize is the claim", a.load().Initialize.Entry.Created, claim.Entry.Created)
	w.must(a.PutConfig(ctx, 0, []byte(`{"ttl":30}`)))
	w.must(a.PutHistory(ctx, a.held.Leader, dcs.History{{Timeline: 1, LSN: 80, Reason: "why"}}))
	w.must(a.putSync(ctx, a.load(), "b"))
	w.must(a.renew(ctx, dcs.Renew{
		Status:   &dcs.Status{Optime: 1<<53 + 1, Slots: map[string]uint64{"b": 90}, RetainSlots: []string{"a", "b"}},
		Failsafe: map[string]string{"a": "http://a/patroni"},
	}))
	return a
}

func TestObjectsAreThoseOfPatroni(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		ctx, a := t.Context(), w.bootstrap("a")
		at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		w.must(a.PutFailover(ctx, 0, dcs.Failover{Leader: "a", Candidate: "b", ScheduledAt: &at}))
		gate := map[string]string{
			"leader": "a", "ttl": "3600", "acquireTime": "TIME", "renewTime": "TIME", "transitions": "0",
			"optime": "9007199254740993", "slots": `{"b":90}`, "retain_slots": `["a","b"]`,
			"failsafe": `{"a":"http://a/patroni"}`,
		}
		w.expectObject(w.gate, gate)
		w.expectSubsets(w.pod("a"), defaultPort)
		w.expectObject("demo-config", map[string]string{
			"initialize": systemID, "config": `{"ttl":30}`, "history": `[[1,80,"why"]]`,
		})
		w.expectObject("demo-sync", map[string]string{"leader": "a", "sync_standby": "b", "quorum": "0"})
		w.expectObject("demo-failover", map[string]string{
			"leader": "a", "member": "b", "scheduled_at": "2026-03-01T12:00:00+00:00",
		})
		w.expectEqual("the Service",
			w.meta(kubetest.Services, "demo-config").UID != "", w.ns.Objects == kubetest.Endpoints)

		w.must(a.ClearFailover(ctx, a.load().Failover.Version))
		w.expectObject("demo-failover", nil)
		w.must(a.putSync(ctx, a.load(), ""))
		w.expectObject("demo-sync", map[string]string{"leader": "a", "quorum": "0"})
		w.must(a.Release(ctx, dcs.Release{Leader: a.held.Leader, Member: a.data, Status: &dcs.Status{Optime: 99}}))
		delete(gate, "leader")
		gate["optime"] = "99"
		w.expectObject(w.gate, gate)
		w.expectSubsets(nil)

		ports := []kubernetes.Port{{Name: "one", Port: 1, Protocol: "TCP"}, {Name: "two", Port: 2, Protocol: "UDP"}}
		w.configure = func(c *kubernetes.Config) { c.PodIP, c.Ports = "192.0.2.7", ports }
		w.lead("b")
		gate["leader"], gate["transitions"], w.pod("b").IP = "b", "1", "192.0.2.7"
		w.expectObject(w.gate, gate)
		w.expectSubsets(w.pod("b"), ports...)
	})
}

func TestRenewalIsTwoRequests(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		a := w.bootstrap("a")
		var sent []string
		a.link.set(func(c call, send sender) (*http.Response, error) {
			if !c.isForPods() {
				sent = append(sent, c.Method+" "+c.URL.Path[strings.LastIndex(c.URL.Path, "/")+1:])
			}
			return send(c)
		})
		w.must(a.renew(t.Context(), dcs.Renew{Status: &dcs.Status{Optime: 5}}))
		w.expectEqual("requests", sent, []string{"PATCH demo-tanist", "PATCH " + w.gate})
	})
}

func TestKeysOfPatroniAreReadAndAdopted(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		p, tool := w.patroni(), w.start("")
		p.write("demo-config", kubetest.Object{
			"initialize": systemID, "config": `{"ttl":30}`, "history": `[[1,80,"x"]]`,
		})
		p.lead("a")
		p.write(w.gate, kubetest.Object{
			"optime": "90", "slots": `{"a":80}`, "retain_slots": `["a", "p"]`, "failsafe": `{"p":"http://p/patroni"}`,
		})
		p.register("primary")
		first := tool.load()
		w.expectEqual("a tool's read creates a record", w.meta(w.ns.Objects, "demo-tanist").UID, "")
		check := func(c dcs.Cluster, leader string, optime uint64) {
			t.Helper()
			w.expectEqual("keys",
				[]any{
					c.LeaderName(), c.Initialize.SystemID, string(c.Config.Raw), c.History,
					c.Status, c.Failsafe, syncStandby(c),
				},
				[]any{
					leader, systemID, `{"ttl":30}`, dcs.History{{Timeline: 1, LSN: 80, Reason: "x"}},
					dcs.Status{Optime: optime, Slots: map[string]uint64{"a": 80}, RetainSlots: []string{"a", "p"}},
					map[string]string{"p": "http://p/patroni"}, "a",
				})
		}
		check(first, "p", 90)
		if m := first.Members; len(m) != 1 || m[0].Data.Role != dcs.RolePrimary ||
			m[0].Meta.Session == first.Leader.Meta.Session {
			t.Errorf("members %+v, leader %+v", m, first.Leader)
		}
		p.take()
		w.expectEqual("a renewal changes no key", tool.load(), first)

		p.release()
		a := w.lead("a")
		w.must(a.renew(t.Context(), dcs.Renew{}))
		check(tool.load(), "a", 500)
		w.expectEqual("transitions", w.annotations(w.gate)["transitions"], "5")
	})
}

func TestOperatorsEditAnnotations(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	ctx, a := t.Context(), w.bootstrap("a")
	before := a.load()
	w.annotate(w.ns.Objects, "demo-config", kubetest.Object{"config": `{"ttl":40}`, "initialize": nil})
	w.annotate(w.ns.Objects, w.gate, kubetest.Object{"owner": "somebody"})
	w.must(a.renew(ctx, dcs.Renew{}))
	if c := a.load(); string(c.Config.Raw) != `{"ttl":40}` || c.Initialize != nil {
		t.Errorf("/config is %s, /initialize %+v", c.Config.Raw, c.Initialize)
	}
	if err := a.PutConfig(ctx, before.Config.Version, []byte(`{}`)); !errors.Is(err, dcs.ErrConflict) {
		t.Errorf("a write over the edit: %v", err)
	}
	w.must(a.SetInitialize(ctx, nil, systemID))
	w.expectEqual("initialize", w.annotations("demo-config")["initialize"], systemID)

	before = a.load()
	w.must(a.PutFailover(ctx, 0, dcs.Failover{Leader: "a", Candidate: "b", AllowSlotLoss: true}))
	if c := a.load(); !c.Failover.AllowSlotLoss || c.Version <= before.Version {
		t.Errorf("request %+v at version %d, after %d", c.Failover, c.Version, before.Version)
	}
	w.annotate(w.ns.Objects, "demo-failover", kubetest.Object{"member": "c"})
	if f := a.load().Failover; f.AllowSlotLoss || f.Candidate != "c" {
		t.Errorf("the next request is %+v", f)
	}

	assuming := dcs.Failover{Candidate: "b", AssumeStopped: "a", AssumedAt: 7}
	w.must(a.PutFailover(ctx, a.load().Failover.Version, assuming))
	w.expectEqual("member", w.annotations("demo-failover")["member"], "b")
	if f := a.load().Failover; f.AssumeStopped != "a" || f.AssumedAt != 7 {
		t.Errorf("the request with an assumption is %+v", f)
	}
	w.annotate(w.ns.Objects, "demo-failover", kubetest.Object{"member": "c"})
	if f := a.load().Failover; f.AssumeStopped != "" || f.Candidate != "c" {
		t.Errorf("the request after it is %+v", f)
	}
}

func TestMajorUpgrade(t *testing.T) {
	const newID = "7000000000000000002"
	for _, last := range []string{"tanist", "Patroni"} {
		t.Run(last+" has led", func(t *testing.T) {
			w := newWorld(t, kubetest.Endpoints)
			ctx, a, tool := t.Context(), w.bootstrap("a"), w.start("")
			if p := w.patroni(); last == "Patroni" {
				a.release()
				p.lead("a")
				p.release()
			}
			w.must(tool.PutFailover(ctx, 0, dcs.Failover{Candidate: "b"}))
			before := tool.load()
			u := dcs.Upgrade{SystemID: newID, Member: "a", Former: dcs.FormerCluster{SystemID: systemID}}
			w.must(tool.PutUpgrade(ctx, &before, u, "url"))
			if c := a.load(); c.Initialize.SystemID != newID || c.Leader != nil || c.Failover != nil ||
				c.LedSinceUpgrade() || c.Upgrade.Version <= before.Version {
				t.Errorf("after the upgrade: %+v", c)
			}
			w.expectObject("demo-config", map[string]string{
				"initialize": newID, "config": `{"ttl":30}`, "history": "[]",
			})
			w.expectObject("demo-sync", map[string]string{"leader": "a", "quorum": "0"})
			gate := w.annotations(w.gate)
			w.expectEqual("the gate", []string{gate["leader"], gate["optime"], gate["failsafe"]},
				[]string{"", "", `{"a":"url"}`})
			w.must(a.acquire(ctx, a.load()))
			if c := tool.load(); !c.LedSinceUpgrade() {
				t.Error("the acquire does not show")
			}
		})
	}
}

func TestListAndRemoveClusters(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		w.bootstrap("a").kill()
		w.configure = func(c *kubernetes.Config) { c.Scope = "" }
		ctx, tool := t.Context(), w.start("")
		other := dcs.NewClient(tool.backend, dcs.Options{Scope: "other"})
		w.must(other.PutConfig(ctx, 0, []byte(`{}`)))
		names, err := tool.Clusters(ctx)
		w.must(err)
		w.expectEqual("clusters", names, []string{"demo", "other"})
		w.must(tool.Remove(ctx))
		w.expectEqual("objects", slices.Collect(maps.Keys(w.patroni().cache)), []string{"other-config"})
	})
}

func TestFullRecordStillRenews(t *testing.T) {
	w := newWorld(t, kubetest.Endpoints)
	ctx, a := t.Context(), w.bootstrap("a")
	history := func(size int) dcs.History { return dcs.History{{Timeline: 1, Reason: strings.Repeat("x", size)}} }
	w.must(a.PutHistory(ctx, a.held.Leader, history(180<<10)))
	err := a.PutHistory(ctx, a.held.Leader, history(250<<10))
	w.expectError(err, dcs.ErrUnavailable, "max_timelines_history")
	w.join("b")
	w.must(a.renew(ctx, dcs.Renew{Failsafe: map[string]string{"a": strings.Repeat("x", 20<<10)}}))
	w.must(a.putSync(ctx, a.load(), "b,c"))
	// The server answers as it does to a failed test, which must not look like a lost key.
	err = a.renew(ctx, dcs.Renew{Failsafe: map[string]string{"a": strings.Repeat("x", 100<<10)}})
	w.expectError(err, dcs.ErrUnavailable, "262144")
}
