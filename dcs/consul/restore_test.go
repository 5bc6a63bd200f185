package consul_test

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
)

// TestRestoreIsNoticedAfterOtherWrites (safety 2.7): Consul's index continues after a restore, so
// the next write hides it. The keys that went back show it. The snapshot has the leader key of a,
// under a session that a still has: a replaces that session, which announces it and frees the key.
//
//evidence:dcs-replaced
func TestRestoreIsNoticedAfterOtherWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server")
	}
	srv := servertest.StartConsul(t, servertest.ConsulOptions{})[0]
	a, b := newMember(t, srv, "a"), newMember(t, srv, "b")
	held := a.acquire()
	snapshot, err := srv.Snapshot(within(t, limit))
	a.must(err)
	a.must(a.Release(within(t, limit), dcs.Release{Leader: held.Leader}))
	leading := b.acquire()
	before := a.load().StoreID
	b.load()
	a.must(srv.RestoreSnapshot(within(t, limit), snapshot))
	a.must(srv.Put(within(t, limit), "/service/main/other", "1"))

	_, err = b.Renew(within(t, limit), dcs.Renew{Leader: leading.Leader})
	wantError(t, err, dcs.ErrUnknown, "")
	for _, m := range []member{a, b} {
		if c := m.load(); c.StoreID == before || c.LeaderName() != "a" {
			t.Errorf("the store is called %q, as %q before, and its leader is %q", c.StoreID, before, c.LeaderName())
		}
	}
	if b.keepAlive() != leading.Leader.Session {
		t.Error("the leader has replaced its session")
	}
	session, after := a.keepAlive(), a.load()
	if session == held.Leader.Session || after.Member("a").Meta.Session != session || after.Leader != nil {
		t.Errorf("a has the session %s, and had %s: %+v", session, held.Leader.Session, after)
	}
	if a.keepAlive() != session || a.load().StoreID != after.StoreID {
		t.Error("one restore counts twice")
	}
}
