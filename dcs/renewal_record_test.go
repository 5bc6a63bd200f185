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
	want("a renewal", dcs.Renewal{Version: h.Version, Leader: "a", TTL: ttl})
	h, err = a.Renew(t.Context(), dcs.Renew{Leader: h.Leader, StopsWithin: 2 * ttl})
	must(err)
	w.store.EndSession(h.Leader.Session)
	want("a renewal under a later deadline, and the end of the session",
		dcs.Renewal{Version: h.Version, Leader: "a", TTL: 2 * ttl, Guarded: true})
	must(a.Release(t.Context(), dcs.Release{Leader: acquire().Leader}))
	want("the release", dcs.Renewal{})
}

// Either a renewal succeeds, or the deletion of the expired keys does (safety 3.14).
//
//evidence:session-end
func TestExpireLeader(t *testing.T) {
	w := newTestEnv(t)
	w.store = memory.New(memory.Options{Now: func() time.Time { return w.now }, RecordRenewals: true, HalfTTL: true})
	a, b := w.node("a"), w.node("b")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	seen := func() dcs.Expire {
		t.Helper()
		c, err := b.Load(t.Context())
		must(err)
		return dcs.Expire{
			Name: "a", Leader: c.Leader.Meta.Version, Member: c.Member("a").Meta.Version, Renewal: c.Renewal.Version,
		}
	}
	_, err := a.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl})
	must(err)
	h, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
	must(err)

	old := seen()
	_, err = a.Renew(t.Context(), dcs.Renew{Leader: h.Leader, StopsWithin: time.Second})
	must(err)
	w.requireErrorIs(b.ExpireLeader(t.Context(), old), dcs.ErrConflict)
	old = seen()
	must(a.PutMember(t.Context(), dcs.MemberData{Pause: true}))
	w.requireErrorIs(b.ExpireLeader(t.Context(), old), dcs.ErrConflict)

	must(b.ExpireLeader(t.Context(), seen()))
	_, err = a.Renew(t.Context(), dcs.Renew{Leader: h.Leader})
	w.requireErrorIs(err, dcs.ErrConflict)
	c, err := b.Load(t.Context())
	must(err)
	if c.Leader != nil || c.Member("a") != nil || c.Renewal.TTL != ttl/2 || !c.Renewal.Guarded {
		t.Errorf("want only the record of a to be left, with a TTL of %s: %+v", ttl/2, c)
	}
}
