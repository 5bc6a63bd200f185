package kubernetes_test

import (
	"fmt"
	"net/http"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// patroni makes the requests of a Patroni member "p". Like Patroni it decides on a cache, and its
// writes compare nothing but the version of the object that they write.
type patroni struct {
	w     *world
	cache map[string]kubetest.Meta
}

func (w *world) patroni() *patroni {
	p := &patroni{w: w}
	p.look()
	return p
}

func (p *patroni) look() {
	var list struct {
		Items []struct{ Metadata kubetest.Meta }
	}
	p.w.must(p.w.ns.Member.Do(p.w.t.Context(), http.MethodGet, p.w.ns.Path(p.w.ns.Objects, ""), nil, &list))
	p.cache = map[string]kubetest.Meta{}
	for _, o := range list.Items {
		p.cache[o.Metadata.Name] = o.Metadata
	}
}

// write reports whether the object was still the one in the cache.
func (p *patroni) write(name string, annotations kubetest.Object) bool {
	p.w.t.Helper()
	ns, meta := p.w.ns, kubetest.Object{"name": name, "labels": podLabels, "annotations": annotations}
	method, path := http.MethodPost, ns.Path(ns.Objects, "")
	if old, ok := p.cache[name]; ok {
		method, path, meta["resourceVersion"] = http.MethodPatch, ns.Path(ns.Objects, name), old.ResourceVersion
	}
	var written struct{ Metadata kubetest.Meta }
	err := ns.Member.Do(p.w.t.Context(), method, path, kubetest.Object{"metadata": meta}, &written)
	if kubetest.Status(err) == http.StatusConflict {
		return false
	}
	p.w.must(err)
	p.cache[name] = written.Metadata
	return true
}

// take takes or renews the lock. If another member holds it, the test has let its TTL pass since
// look. As in Patroni, a newer version is used if the lock itself has not changed.
func (p *patroni) take() bool {
	p.w.t.Helper()
	now, seen := p.w.meta(p.w.ns.Objects, p.w.gate), p.cache[p.w.gate].Annotations
	isSame := now.UID != ""
	for _, name := range []string{"leader", "ttl", "renewTime", "acquireTime", "transitions"} {
		isSame = isSame && now.Annotations[name] == seen[name]
	}
	if isSame {
		p.cache[p.w.gate] = now
	}
	at := time.Now().UTC().Format("2006-01-02T15:04:05.000000-07:00")
	lock := kubetest.Object{"leader": "p", "ttl": fmt.Sprint(ttl.Seconds()), "renewTime": at}
	if seen["leader"] != "p" {
		lock["acquireTime"], lock["transitions"] = at, "4"
	}
	return p.write(p.w.gate, lock)
}

func (p *patroni) writeSync(standby string) bool {
	p.w.t.Helper()
	return p.write(scope+"-sync", kubetest.Object{"leader": "p", "sync_standby": standby, "quorum": "0"})
}

func (p *patroni) release() bool {
	p.w.t.Helper()
	return p.write(p.w.gate, kubetest.Object{"leader": nil, "optime": "500"})
}

// lead takes the lock, and names the synchronous standby.
func (p *patroni) lead(standby string) {
	p.w.t.Helper()
	if p.look(); !p.take() || !p.writeSync(standby) {
		p.w.t.Fatal("Patroni cannot lead")
	}
}

// register writes the status of the pod "p".
func (p *patroni) register(role string) {
	p.w.t.Helper()
	p.w.pod("p")
	p.w.annotate(kubetest.Pods, "p", kubetest.Object{"status": `{"conn_url":"postgres://p/postgres",` +
		`"api_url":"http://p/patroni","state":"running","role":"` + role + `","version":"4.1.4"}`})
}
