package kubernetes_test

import (
	"bytes"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/kubetest"
)

//evidence:kubernetes
func TestExpiry(t *testing.T) {
	for name, check := range map[string]func(*world, hook) error{
		"a session lasts for its TTL":           checkSessionLasts,
		"a renewal or the expiry wins":          checkRenewalBeatsExpiry,
		"an expiry takes all keys":              checkExpiryTakesAllKeys,
		"Patroni's lock lasts for its TTL":      checkForeignLockLasts,
		"an outage gives one more TTL, not two": checkOutage,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, kubetest.ConfigMaps)
			w.must(check(w, unchanged))
		})
	}
}

// bind opens a session with one key. Tools do that here, so that only the observer ends sessions.
func (a *agent) bind(name string, ttl time.Duration) dcs.Session {
	a.w.t.Helper()
	x, err := a.backend.OpenSession(a.w.t.Context(), ttl)
	a.w.must(err)
	a.w.must(a.put(name, x))
	return x
}

func (a *agent) put(name string, x dcs.Session) error {
	_, err := a.backend.Apply(a.w.t.Context(), dcs.Txn{Do: []dcs.Write{{Key: folder + name, Session: x}}})
	return err
}

// has reads a key. For a member, that also compares the sessions with the clock.
func (a *agent) has(name string) bool {
	a.w.t.Helper()
	snap, err := a.backend.Read(a.w.t.Context(), folder+name)
	a.w.must(err)
	return slices.ContainsFunc(snap.Entries, func(e dcs.Entry) bool { return e.Key == folder+name })
}

// letPass returns when the observer has ended all sessions that are overdue after d. It ends them
// in order, so one that lasts d is the last.
func letPass(tool, observer *agent, d time.Duration) {
	tool.bind("last", d)
	observer.has("last")
	tool.w.skip(d)
	tool.w.await("the last session has ended", func() bool { return !observer.has("last") })
}

func checkSessionLasts(w *world, mutant hook) error {
	tool, observer := w.start(""), w.start("b")
	x := tool.bind("k", ttl)
	tool.link.set(func(c call, send sender) (*http.Response, error) {
		if bytes.Contains(c.body, []byte(x.ID())) {
			return mutant(c, send)
		}
		return send(c)
	})
	observer.link.set(mutant)
	observer.has("k")
	letPass(tool, observer, ttl*2/3)
	if _, err := x.KeepAlive(w.t.Context()); !errors.Is(err, dcs.ErrSessionLost) {
		w.must(err)
	}
	letPass(tool, observer, ttl*2/3)
	if !observer.has("k") {
		return errors.New("the session has ended early")
	}
	w.await("the session has ended", func() bool { w.skip(ttl / 8); return !observer.has("k") })
	return nil
}

// raceExpiry lets a session run out, and calls first just before the patch that ends it arrives.
func raceExpiry(w *world, mutant hook, first func(tool *agent, x dcs.Session) error) *agent {
	tool, observer := w.start(""), w.start("b")
	x := tool.bind("k", ttl)
	var once sync.Once
	answered := make(chan error, 1)
	observer.link.set(func(c call, send sender) (res *http.Response, err error) {
		if bytes.Contains(c.body, []byte(`"remove"`)) {
			once.Do(func() {
				firstErr := first(tool, x)
				c.Request = c.WithContext(w.t.Context()) // a busy machine may use up its deadline
				res, err = send(c)
				answered <- errors.Join(firstErr, err)
			})
		}
		if res == nil && err == nil {
			return send(c)
		}
		return res, err
	}, mutant)
	observer.has("k")
	w.skip(ttl)
	w.await("the observer ends the session", func() bool { observer.has("k"); return len(answered) > 0 })
	w.must(<-answered)
	return observer
}

func checkRenewalBeatsExpiry(w *world, mutant hook) error {
	observer := raceExpiry(w, mutant, func(_ *agent, x dcs.Session) error {
		_, err := x.KeepAlive(w.t.Context())
		return err
	})
	if !observer.has("k") {
		return errors.New("both the renewal and the expiry have succeeded")
	}
	return nil
}

func checkExpiryTakesAllKeys(w *world, mutant hook) error {
	observer := raceExpiry(w, mutant, func(tool *agent, x dcs.Session) error { return tool.put("new", x) })
	w.await("the session has ended", func() bool { return !observer.has("k") })
	if observer.has("new") {
		return errors.New("a key outlives its session")
	}
	return nil
}

func checkForeignLockLasts(w *world, mutant hook) error {
	p, a := w.patroni(), w.start("a")
	p.lead("a")
	a.link.set(mutant)
	for range 2 {
		p.take()
		a.load()
		w.skip(ttl * 2 / 3)
		if c := a.load(); c.LeaderName() != "p" {
			return errors.New("the lock is gone within its TTL")
		}
	}
	a.keepAlive()
	if err := a.acquire(w.t.Context(), a.load()); !errors.Is(err, dcs.ErrConflict) {
		return errors.Join(errors.New("the lock was not respected within its TTL"), err)
	}
	w.skip(ttl / 3)
	return a.acquire(w.t.Context(), a.load())
}

func checkOutage(w *world, _ hook) error {
	tool, observer := w.start(""), w.start("b")
	tool.bind("k", ttl)
	observer.has("k")
	outage := func() {
		observer.link.set(func(call, sender) (*http.Response, error) {
			return reply(http.StatusServiceUnavailable, "")
		})
		if err := observer.put("probe", nil); !errors.Is(err, dcs.ErrUnknown) {
			w.t.Fatalf("a write that gets 503: %v", err)
		}
		w.skip(2 * ttl)
		observer.link.set()
		w.must(observer.put("probe", nil))
	}
	outage()
	if letPass(tool, observer, ttl*2/3); !observer.has("k") {
		return errors.New("the session has ended before its owner could renew it")
	}
	outage()
	w.await("the session has ended", func() bool { return !observer.has("k") })
	return nil
}
