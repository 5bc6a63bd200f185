package dcs_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// With a Dated session, a keepalive reports the age of the last proven renewal. An acquire is a
// single write while that proof is recent, and a Confirm otherwise (safety 1.4 and 2.4).
func TestDatedSession(t *testing.T) {
	w := newTestEnv(t)
	w.store = memory.New(memory.Options{Now: func() time.Time { return w.now }, Tick: 2 * time.Second})
	a := w.node("a")
	keep := func(age time.Duration) {
		t.Helper()
		alive, err := a.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl})
		if err != nil || alive.Age != age || alive.Pace.Takes != 2*time.Second {
			t.Fatalf("a proof of age %s, of a session of %+v: %v; want %s, and a tick", alive.Age, alive.Pace, err, age)
		}
	}
	keep(0) // the opening
	w.advance(10 * time.Second)
	keep(0 + 10*time.Second)
	w.advance(time.Second)
	keep(11 * time.Second) // half a tick after the last: that one is not proven
	w.advance(9 * time.Second)
	keep(9 * time.Second)

	acquire := func(kind string, age time.Duration) {
		t.Helper()
		a.requests = nil
		h, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
		if err != nil || h.Age != age || h.Pace.Takes != 2*time.Second || !slices.Contains(a.requests, kind) {
			t.Fatalf("acquired with %+v by %q: %v; want age %s by %s", h, a.requests, err, age, kind)
		}
		if err := a.Release(t.Context(), dcs.Release{Leader: h.Leader}); err != nil {
			t.Fatal(err)
		}
	}
	w.advance(5 * time.Second)
	acquire("apply", 5*time.Second) // it proves the keepalive before it
	w.advance(16 * time.Second)
	acquire("confirm", 0)
}
