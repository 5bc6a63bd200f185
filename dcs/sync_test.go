package dcs_test

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

func TestPutSync(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	a.keepAlive(ttl)
	h := a.acquire()
	put := func(prev dcs.Version, s *dcs.Sync) error { return a.PutSync(t.Context(), h.Leader, prev, s) }

	if err := put(0, &dcs.Sync{Leader: "a", Standby: "b,c", Quorum: 1}); err != nil {
		t.Fatal(err)
	}
	first := a.load().Sync
	w.equal(first, &dcs.Sync{Version: first.Version, Leader: "a", Standby: "b,c", Quorum: 1})
	w.requireErrorIs(put(0, &dcs.Sync{Leader: "a"}), dcs.ErrConflict)
	if err := put(first.Version, &dcs.Sync{Leader: "a"}); err != nil {
		t.Fatal(err)
	}
	w.requireErrorIs(put(first.Version, nil), dcs.ErrConflict)
	if err := put(a.load().Sync.Version, nil); err != nil || a.load().Sync != nil {
		t.Fatalf("%v, and /sync is %v", err, a.load().Sync)
	}
	w.store.Put(folder+"sync", []byte(`{"leader":null}`)) // as Patroni leaves it
	if err := put(0, &dcs.Sync{Leader: "a"}); err != nil {
		t.Fatal(err)
	}

	// A release can set /sync in the same transaction.
	release := func(says *dcs.Sync) *dcs.Sync {
		if err := a.Release(t.Context(), dcs.Release{Leader: h.Leader, Sync: says}); err != nil {
			t.Fatal(err)
		}
		s, expect := a.load().Sync, dcs.Expect{IgnoreInitialize: true}
		if s != nil {
			expect.Sync = s.Version
		}
		var err error
		if h, err = a.Acquire(t.Context(), dcs.Acquire{Expect: expect, Member: member(dcs.RolePromoted)}); err != nil {
			t.Fatal(err)
		}
		return s
	}
	last := release(&dcs.Sync{Leader: "b", Standby: "a"})
	w.equal(last, &dcs.Sync{Version: last.Version, Leader: "b", Standby: "a"})
	w.equal(release(nil), last)
	if s := release(&dcs.Sync{}); s != nil {
		t.Fatalf("/sync is %v", s)
	}

	if err := put(0, &dcs.Sync{Leader: "a"}); err != nil {
		t.Fatal(err)
	}
	w.store.Delete(folder + "leader")
	w.requireErrorIs(put(a.load().Sync.Version, nil), dcs.ErrConflict)
}
