package kubernetes_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

// expectError checks that err has this class and no other, and contains the texts.
func (w *world) expectError(err, class error, texts ...string) {
	w.t.Helper()
	for _, c := range []error{dcs.ErrConflict, dcs.ErrSessionLost, dcs.ErrUnknown, dcs.ErrUnavailable} {
		if errors.Is(err, c) != (c == class) {
			w.t.Fatalf("got %v, want only %v", err, class)
		}
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			w.t.Errorf("%q lacks %q", err, text)
		}
	}
}

// TestRefusals checks that no failure is taken for a "no", and that each says what is wrong. 401
// and 403 come from the server; the others are made up.
func TestRefusals(t *testing.T) {
	w := newWorld(t, kubetest.Endpoints)
	ctx, a := t.Context(), w.bootstrap("a")
	stranger := kubetest.Shared(t).Client(t, "not-a-token")
	answer := func(code int, body string) hook {
		return func(call, sender) (*http.Response, error) { return reply(code, body) }
	}
	check := func(name string, write error, texts ...string) {
		t.Log(name)
		_, err := a.Load(ctx)
		w.expectError(err, dcs.ErrUnavailable, texts...)
		w.expectError(a.renew(ctx, dcs.Renew{}), write, texts...)
	}
	for _, c := range []struct {
		name  string
		hook  hook
		write error
		texts []string
	}{
		{"401", func(c call, _ sender) (*http.Response, error) {
			return (&link{next: stranger.HTTP.Transport}).through(nil)(c)
		}, dcs.ErrUnavailable, []string{"refuses with 401", "token"}},
		{"429", answer(429, "Too many requests, please try again later."), dcs.ErrUnavailable,
			[]string{"refuses with 429", "overloaded"}},
		{"504", answer(504, `{"kind":"Status","message":"Timeout"}`), dcs.ErrUnknown,
			[]string{"fails with 504", "Timeout"}},
		{"a proxy's 404", answer(404, "no such page"), dcs.ErrUnavailable, []string{"404", "no such page"}},
		{"a web server", answer(200, "{}"), dcs.ErrUnknown, []string{"not that of an API server"}},
		{"away", func(call, sender) (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		}, dcs.ErrUnavailable, []string{"cannot be reached"}},
	} {
		a.link.set(c.hook)
		check(c.name, c.write, c.texts...)
		a.link.set()
		w.must(a.renew(ctx, dcs.Renew{}))
	}

	w.must(w.ns.Grant(ctx, nil))
	check("403", dcs.ErrUnavailable, "refuses with 403", "must grant")
	w.must(w.ns.Grant(ctx, kubetest.LeastRights(w.ns.Objects)))

	a.link.set(func(c call, send sender) (*http.Response, error) {
		if c.isFor(w.gate) {
			return reply(http.StatusTooManyRequests, "")
		}
		return send(c)
	})
	w.expectError(a.renew(ctx, dcs.Renew{}), dcs.ErrUnknown, "429") // the record was written

	a.link.set(func(c call, _ sender) (*http.Response, error) {
		<-c.Context().Done()
		return nil, c.Context().Err()
	})
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := a.renew(short, dcs.Renew{}); !errors.Is(err, dcs.ErrUnavailable) { // unless it was never sent
		w.expectError(err, dcs.ErrUnknown, "did not answer in time")
	}
	a.link.set()
	w.must(a.renew(ctx, dcs.Renew{}))
}

func TestWrongLabelsAreExplained(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	w.lead("a")
	w.configure = func(c *kubernetes.Config) { c.Labels = map[string]string{"application": "other"} }
	b := w.start("b")
	_, err := b.backend.OpenSession(t.Context(), ttl)
	w.expectError(err, dcs.ErrUnavailable, "without the labels application=other,cluster-name=demo")
	_, err = b.backend.PodUID(t.Context())
	w.expectError(err, dcs.ErrUnavailable, "lacks one of the labels")
}

func (w *world) watch(a *agent) <-chan dcs.Hint {
	w.t.Helper()
	hints, err := a.backend.WatchQuietly(w.t.Context(), folder, folder+"members/")
	w.must(err)
	return hints
}

// expectHint skips the hints of other keys. On a busy machine a watch may be closed for its lag.
func (w *world) expectHint(hints <-chan dcs.Hint, key string) {
	w.t.Helper()
	for began := time.Now(); ; {
		select {
		case h, open := <-hints:
			if !open && time.Since(began) > 50*time.Second {
				w.t.Fatalf("no hint of %q before the end of the watch", key)
			}
			if !open || h.Key == key {
				return
			}
		case <-time.After(patience):
			w.t.Fatalf("no hint of %q", key)
		}
	}
}

func TestHintsOfPatronisChanges(t *testing.T) {
	w := newWorld(t, kubetest.Endpoints)
	p, a := w.patroni(), w.join("a")
	hints := w.watch(a)
	p.lead("a")
	w.expectHint(hints, folder+"leader")
	w.expectHint(hints, folder+"sync")
	p.write("demo-config", kubetest.Object{"config": "{}"})
	w.expectHint(hints, folder+"config")
	p.write("demo-failover", kubetest.Object{"member": "a"})
	w.expectHint(hints, folder+"failover")

	p.register("primary")
	hints = w.watch(a)
	w.must(w.ns.Delete(t.Context(), kubetest.Pods, "p"))
	w.expectHint(hints, folder+"members/p")

	p.write(w.gate, kubetest.Object{"ttl": "1"}) // its expiry writes nothing
	w.expectHint(hints, folder+"leader")
	w.await("the lock has expired", func() bool { return a.load().Leader == nil })
}

//evidence:kubernetes
func TestSilentWatch(t *testing.T) {
	t.Parallel() // it waits for ten seconds
	w := newWorld(t, kubetest.ConfigMaps)
	a, b := w.lead("a"), w.join("b")
	b.link.set(func(c call, send sender) (*http.Response, error) {
		if !c.URL.Query().Has("watch") {
			return send(c)
		}
		silence, end := io.Pipe()
		context.AfterFunc(c.Context(), func() { _ = end.Close() })
		return &http.Response{StatusCode: http.StatusOK, Body: silence}, nil
	})
	hints, read := w.watch(b), b.load()
	a.release()
	alive, err := b.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl, Member: b.data})
	w.must(err)
	if alive.Version <= read.Version {
		t.Errorf("the keepalive shows version %d, and the read %d", alive.Version, read.Version)
	}
	select {
	case h, open := <-hints:
		if open {
			t.Errorf("hint %+v", h)
		}
	case <-time.After(50 * time.Second): // before its lifetime would end it
		t.Error("the watch is still open")
	}
}

//evidence:kubernetes
func TestEachObjectDeleted(t *testing.T) {
	for _, object := range []string{"leader", "sync", "failover", "config", "tanist"} {
		t.Run(object, func(t *testing.T) {
			onBothKinds(t, func(t *testing.T, w *world) {
				ctx, a, b, name := t.Context(), w.bootstrap("a"), w.join("b"), "demo-"+object
				if object == "leader" {
					name = w.gate
				}
				w.must(a.PutFailover(ctx, 0, dcs.Failover{Candidate: "b"}))
				before, hints := a.load(), w.watch(a)
				w.must(w.ns.Delete(ctx, w.ns.Objects, name))
				w.expectHint(hints, "")
				if err := b.acquire(ctx, b.load()); err == nil {
					t.Fatal("b has acquired the key")
				}
				if object == "config" || object == "tanist" {
					leadInNewRecord(a, b, before)
				}
				w.must(a.renew(ctx, dcs.Renew{}))
				c := b.load()
				w.expectEqual("keys", []any{c.LeaderName(), syncStandby(c), c.Failsafe, c.Status, c.Initialize == nil},
					[]any{"a", "b", before.Failsafe, before.Status, object == "config"})
				a.load()
				gate := w.annotations(w.gate)
				w.expectEqual("mirrors",
					[]string{gate["leader"], gate["failsafe"], w.annotations("demo-sync")["sync_standby"]},
					[]string{"a", `{"a":"http://a/patroni"}`, "b"})
				w.expectSubsets(w.pod("a"), defaultPort)
			})
		})
	}
}

// TestOldCopyOfTheRecord: `kubectl replace` keeps the uid, and raises the version.
//
//evidence:kubernetes
func TestOldCopyOfTheRecord(t *testing.T) {
	onBothKinds(t, func(t *testing.T, w *world) {
		ctx, a, b, path := t.Context(), w.bootstrap("a"), w.join("b"), w.ns.Path(w.ns.Objects, "demo-tanist")
		var old kubetest.Object
		w.must(w.ns.Admin.Do(ctx, http.MethodGet, path, nil, &old))
		first := b.load().StoreID
		a.release()
		w.must(b.acquire(ctx, b.load()))
		w.expectEqual("the store after a switchover", a.load().StoreID, first)

		delete(old["metadata"].(kubetest.Object), "resourceVersion")
		w.must(w.ns.Admin.Do(ctx, http.MethodPut, path, old, nil))
		if id := a.load().StoreID; id == first || id == "" {
			t.Errorf("the store was %q, and is %q", first, id)
		}
	})
}

// leadInNewRecord checks that a sees another store and not a "no", and that only a can lead there.
func leadInNewRecord(a, b *agent, before dcs.Cluster) {
	w, ctx := a.w, a.w.t.Context()
	w.expectError(a.renew(ctx, dcs.Renew{}), dcs.ErrUnknown, "was deleted")
	if c := a.load(); c.StoreID == "" || c.StoreID == before.StoreID || c.Leader != nil {
		w.t.Fatalf("a reads store %q with leader %+v", c.StoreID, c.Leader)
	}
	b.keepAlive()
	w.expectError(b.acquire(ctx, b.load()), dcs.ErrConflict)
	a.keepAlive()
	w.must(a.acquire(ctx, a.load()))
}

func TestCloseEndsAllGoroutines(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	a := w.lead("a")
	w.watch(a)
	running := func() bool {
		stacks := make([]byte, 1<<22)
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "dcs/kubernetes/internal/")
	}
	if !running() {
		t.Fatal("the test does not see the goroutines")
	}
	a.kill()
	w.await("they have ended", func() bool { return !running() })
}

//evidence:kubernetes
func TestOnlyTheLeaderIgnoresRetryAfter(t *testing.T) {
	w := newWorld(t, kubetest.ConfigMaps)
	leader, standby := w.lead("a"), w.join("b")
	for _, a := range []*agent{leader, standby} {
		a.link.set(func(call, sender) (*http.Response, error) {
			res, err := reply(http.StatusTooManyRequests, "")
			res.Header = http.Header{"Retry-After": {"10"}}
			return res, err
		})
		_, err := a.Load(t.Context())
		w.expectError(err, dcs.ErrUnavailable, "429")
		a.link.set()
	}
	short, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := standby.Load(short)
	w.expectError(err, dcs.ErrUnavailable, "429")
	withinThePause, cancel := context.WithTimeout(t.Context(), 8*time.Second)
	defer cancel()
	w.must(leader.renew(withinThePause, dcs.Renew{}))
}
