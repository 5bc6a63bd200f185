package kubernetes_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

func TestMain(m *testing.M) { os.Exit(kubetest.Main(m)) }

const (
	scope    = "demo"
	folder   = "/service/demo/"
	systemID = "7000000000000000001"
	// ttl is so long that only a test's clock makes anything expire.
	ttl      = time.Hour
	patience = time.Minute
)

var (
	bothKinds = []kubetest.Resource{kubetest.ConfigMaps, kubetest.Endpoints}
	podLabels = map[string]string{"application": "db", "cluster-name": scope}
)

func onBothKinds(t *testing.T, test func(*testing.T, *world)) {
	for _, kind := range bothKinds {
		t.Run(string(kind), func(t *testing.T) { test(t, newWorld(t, kind)) })
	}
}

// world is a namespace with one cluster. Members have only Crunchy's rights.
type world struct {
	t    *testing.T
	ns   *kubetest.TestNamespace
	gate string
	pods map[string]*kubetest.Pod
	// configure changes the settings of the members that are started from now on.
	configure func(*kubernetes.Config)
	skipped   atomic.Int64 // how far the members' clock is ahead
}

func newWorld(t *testing.T, kind kubetest.Resource) *world {
	w := &world{
		t: t, ns: kubetest.Shared(t).Namespace(t, kind), gate: scope + "-leader",
		pods: map[string]*kubetest.Pod{}, configure: func(*kubernetes.Config) {},
	}
	if kind == kubetest.Endpoints {
		w.gate = scope
	}
	return w
}

func (w *world) skip(d time.Duration) { w.skipped.Add(int64(d)) }

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) pod(name string) *kubetest.Pod {
	w.t.Helper()
	if w.pods[name] == nil {
		pod, err := w.ns.CreatePod(w.t.Context(), name, podLabels)
		w.must(err)
		w.pods[name] = pod
	}
	return w.pods[name]
}

// meta is empty if the object does not exist.
func (w *world) meta(r kubetest.Resource, name string) kubetest.Meta {
	w.t.Helper()
	m, err := w.ns.Meta(w.t.Context(), r, name)
	if kubetest.Status(err) != http.StatusNotFound {
		w.must(err)
	}
	return m
}

func (w *world) annotations(name string) map[string]string {
	w.t.Helper()
	return w.meta(w.ns.Objects, name).Annotations
}

// annotate is `kubectl annotate`. A nil value removes the annotation.
func (w *world) annotate(r kubetest.Resource, name string, annotations kubetest.Object) {
	w.t.Helper()
	patch := kubetest.Object{"metadata": kubetest.Object{"annotations": annotations}}
	w.must(w.ns.Admin.Do(w.t.Context(), http.MethodPatch, w.ns.Path(r, name), patch, nil))
}

func (w *world) await(what string, done func() bool) {
	w.t.Helper()
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for limit := time.Now().Add(patience); !done(); <-poll.C {
		if time.Now().After(limit) {
			w.t.Fatalf("waited in vain until %s", what)
		}
	}
}

// agent is a process of tanist: a member, or a tool if it has no name.
type agent struct {
	*dcs.Client
	w       *world
	backend *kubernetes.Backend
	link    *link
	data    dcs.MemberData
	session string
	held    dcs.Held
}

func (w *world) start(name string) *agent {
	w.t.Helper()
	a := &agent{w: w, link: &link{next: w.ns.Member.HTTP.Transport}, data: dcs.MemberData{
		ConnURL: "postgres://" + name + "/postgres", APIURL: "http://" + name + "/patroni",
		State: dcs.StateRunning, Role: dcs.RoleReplica, Version: "4.1.4", Tanist: "test",
	}}
	if name != "" {
		w.pod(name)
	}
	cfg := kubernetes.Config{
		Client: &http.Client{Transport: a.link}, URL: w.ns.Member.URL, Namespace: w.ns.Name, Scope: scope, Name: name,
		Labels: map[string]string{"application": "db"}, UseEndpoints: w.ns.Objects == kubetest.Endpoints,
	}
	w.configure(&cfg)
	var err error
	a.backend, err = kubernetes.New(cfg)
	w.must(err)
	a.backend.SetClock(func() time.Time { return time.Now().Add(time.Duration(w.skipped.Load())) })
	a.Client = dcs.NewClient(a.backend, dcs.Options{Scope: scope, Name: name})
	w.t.Cleanup(func() {
		a.kill()
		_ = a.Close(context.Background()) // ends its watch; the backend is closed
	})
	return a
}

// kill ends the process, and leaves its session.
func (a *agent) kill() { a.w.must(a.backend.Close()) }

// join starts a member that has a session.
func (w *world) join(name string) *agent {
	w.t.Helper()
	a := w.start(name)
	a.keepAlive()
	return a
}

// lead starts a member that has the leader key.
func (w *world) lead(name string) *agent {
	w.t.Helper()
	a := w.join(name)
	w.must(a.acquire(w.t.Context(), a.load()))
	return a
}

func (a *agent) keepAlive() {
	a.w.t.Helper()
	alive, err := a.KeepAlive(a.w.t.Context(), dcs.KeepAlive{TTL: ttl, Member: a.data})
	a.w.must(err)
	a.session = alive.Session
}

func (a *agent) load() dcs.Cluster {
	a.w.t.Helper()
	c, err := a.Load(a.w.t.Context())
	a.w.must(err)
	if len(c.Problems) > 0 {
		a.w.t.Fatalf("problems: %q", c.Problems)
	}
	return c
}

// acquire acts on a decision that was made on c.
func (a *agent) acquire(ctx context.Context, c dcs.Cluster) (err error) {
	a.held, err = a.Acquire(ctx, dcs.Acquire{Member: a.data, Timeline: c.Reserved.Timeline + 1, Expect: dcs.Expect{
		Sync: syncVersion(c), Failsafe: c.FailsafeVersion, History: c.HistoryVersion, Reserved: c.Reserved.Version,
		IgnoreInitialize: true,
	}})
	return err
}

func (a *agent) renew(ctx context.Context, r dcs.Renew) error {
	r.Leader, r.Member = a.held.Leader, a.data
	held, err := a.Renew(ctx, r)
	if err == nil {
		a.held = held
	}
	return err
}

func (a *agent) putSync(ctx context.Context, c dcs.Cluster, standby string) error {
	return a.PutSync(ctx, a.held.Leader, syncVersion(c), &dcs.Sync{Leader: c.LeaderName(), Standby: standby})
}

func (a *agent) release() {
	a.w.t.Helper()
	a.w.must(a.Release(a.w.t.Context(), dcs.Release{Leader: a.held.Leader, Member: a.data}))
}

func syncVersion(c dcs.Cluster) dcs.Version {
	if c.Sync == nil {
		return 0
	}
	return c.Sync.Version
}

func syncStandby(c dcs.Cluster) string {
	if c.Sync == nil {
		return ""
	}
	return c.Sync.Standby
}

// call is a request that a test may change, hold back or answer.
type call struct {
	*http.Request
	body []byte
}

func (c call) isFor(name string) bool { return path.Base(c.URL.Path) == name }
func (c call) isWrite() bool          { return c.Method != http.MethodGet }
func (c call) isForPods() bool        { return strings.Contains(c.URL.Path, "/pods") }

type (
	sender func(call) (*http.Response, error)
	hook   func(c call, send sender) (*http.Response, error)
)

// link is an agent's way to the API server.
type link struct {
	next http.RoundTripper

	mu    sync.Mutex
	hooks []hook
}

// set replaces the hooks. A request passes them in order.
func (l *link) set(hooks ...hook) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hooks = hooks
}

func (l *link) RoundTrip(req *http.Request) (*http.Response, error) {
	c := call{Request: req}
	if req.Body != nil {
		var err error
		if c.body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	hooks := l.hooks
	l.mu.Unlock()
	return l.through(hooks)(c)
}

func (l *link) through(hooks []hook) sender {
	return func(c call) (*http.Response, error) {
		if len(hooks) > 0 {
			return hooks[0](c, l.through(hooks[1:]))
		}
		req, err := http.NewRequestWithContext(c.Context(), c.Method, c.URL.String(), bytes.NewReader(c.body))
		if err != nil {
			return nil, err
		}
		req.Header = c.Header
		return l.next.RoundTrip(req)
	}
}

func unchanged(c call, send sender) (*http.Response, error) { return send(c) }

func reply(code int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: code, Body: io.NopCloser(strings.NewReader(body))}, nil
}
