package kubernetes_test

import (
	"context"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
)

func TestWatchNamespace(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		a, tool, hints := w.bootstrap("a"), w.start(""), w.watchNamespace(ctx)
		a.data.XLogLocation = 4711
		w.must(a.renew(ctx, dcs.Renew{Publish: true}))
		if h := w.awaitKey(hints, folder+"members/a"); !h.Put || !strings.Contains(string(h.Value), "4711") {
			t.Errorf("the hint of a position: %+v", h)
		}
		other := dcs.NewClient(tool.backend, dcs.Options{Scope: "other"})
		w.must(other.PutConfig(ctx, 0, []byte(`{}`)))
		w.awaitKey(hints, "/service/other/config")
		w.must(other.Remove(ctx))
		if h := w.awaitKey(hints, "/service/other/config"); h.Put {
			t.Errorf("the hint of a removal: %+v", h)
		}
	})
}

func TestWatchNamespaceSeesPatronisLockExpire(t *testing.T) {
	w := newWorld(t, bothKinds[0])
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	w.patroni().lead("")
	hints := w.watchNamespace(ctx)
	w.skip(2 * ttl)
	if h := w.awaitKey(hints, folder+"leader"); h.Put {
		t.Errorf("the hint of an expiry: %+v", h)
	}
}

func (w *world) watchNamespace(ctx context.Context) <-chan dcs.Hint {
	w.configure = func(c *kubernetes.Config) { c.Scope = "" }
	hints, err := w.start("").backend.WatchNamespace(ctx, "/service/")
	w.must(err)
	return hints
}

func (w *world) awaitKey(hints <-chan dcs.Hint, key string) dcs.Hint {
	w.t.Helper()
	for {
		switch h := <-hints; h.Key {
		case key:
			return h
		case "":
			w.t.Fatalf("no hint of %s: the watch has ended, or asks to read all clusters", key)
		}
	}
}
