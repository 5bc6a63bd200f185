package dcs_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// Each request that gives authority changes the record. It outlives the session, and a release
// deletes it (safety 3.9).
func TestRenewalIsRecorded(t *testing.T) {
	w := newTestEnv(t)
	w.store = memory.New(memory.Options{Now: func() time.Time { return w.now }, RecordRenewals: true})
	a := w.node("a")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	record := func() dcs.Renewal {
		t.Helper()
		c, err := a.Load(t.Context())
		must(err)
		return c.Renewal
	}
	acquire := func() dcs.Held {
		t.Helper()
		_, err := a.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl})
		must(err)
		h, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
		must(err)
		return h
	}
	want := func(when string, r dcs.Renewal) {
		t.Helper()
		if got := record(); got != r {
			t.Errorf("after %s the record is %+v, want %+v", when, got, r)
		}
	}
	h := acquire()
	want("the acquire", dcs.Renewal{Version: h.Version, Leader: "a", TTL: ttl})
	h, err := a.Renew(t.Context(), dcs.Renew{Leader: h.Leader})
	must(err)
	w.store.EndSession(h.Leader.Session)
	want("a renewal and the end of the session", dcs.Renewal{Version: h.Version, Leader: "a", TTL: ttl})
	must(a.Release(t.Context(), dcs.Release{Leader: acquire().Leader}))
	want("the release", dcs.Renewal{})
}
