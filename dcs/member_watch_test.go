package dcs_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// newStableCluster returns a tanist leader a and its standby b, after each has read the other's
// key.
func newStableCluster(t *testing.T) (w *testEnv, a, b *node, h dcs.Held) {
	w = newTestEnv(t)
	a, b = w.node("a"), w.node("b")
	for _, n := range []*node{a, b} {
		keepAliveAt(n, 1)
	}
	h = a.acquire()
	h = renewAt(a, h, 1)
	for _, n := range []*node{a, b} {
		n.load()
		n.takeRequests()
	}
	return w, a, b, h
}

// memberAt returns member data with a WAL position.
func memberAt(role dcs.Role, position uint64) dcs.MemberData {
	m := member(role)
	m.Tanist, m.XLogLocation = "1", position
	return m
}

func keepAliveAt(n *node, position uint64) {
	n.w.Helper()
	request := dcs.KeepAlive{TTL: ttl, Member: memberAt(dcs.RoleReplica, position)}
	if _, err := n.KeepAlive(n.w.Context(), request); err != nil {
		n.w.Fatal(err)
	}
}

func renewAt(n *node, h dcs.Held, position uint64) dcs.Held {
	n.w.Helper()
	request := dcs.Renew{Leader: h.Leader, TTL: ttl, Member: memberAt(dcs.RolePrimary, position), Publish: true}
	h, err := n.Renew(n.w.Context(), request)
	if err != nil {
		n.w.Fatal(err)
	}
	return h
}

// A leader watches its members' positions only while one of them runs Patroni, and counts the
// members with each renewal.
func TestLeaderWatchesPositionsOnlyWithPatroniMembers(t *testing.T) {
	w, a, b, h := newStableCluster(t)
	if a.Attentive() || b.Attentive() {
		t.Fatalf("attentive: the leader %t, its standby %t", a.Attentive(), b.Attentive())
	}
	if h = renewAt(a, h, 1); h.Unheard {
		t.Error("a member is missed, and there is none")
	}
	w.store.Put(folder+"members/p", []byte(`{"conn_url":"c","api_url":"a","state":"running","role":"replica"}`))
	if h = renewAt(a, h, 1); !h.Unheard {
		t.Error("a new member is not missed")
	}
	a.load()
	b.load()
	if !a.Attentive() || b.Attentive() {
		t.Errorf("beside Patroni, attentive: the leader %t, its standby %t", a.Attentive(), b.Attentive())
	}
	w.store.Delete(folder + "members/p")
	if h = renewAt(a, h, 1); !h.Unheard {
		t.Error("a member that has left is not missed")
	}
	a.load()
	if h = renewAt(a, h, 1); h.Unheard || a.Attentive() {
		t.Errorf("after the read: unheard %t, attentive %t", h.Unheard, a.Attentive())
	}
}

// The member key is written in the renewal's transaction, costs no extra request, and is not
// written by a former leader.
func TestRenewPublishes(t *testing.T) {
	w, a, _, h := newStableCluster(t)
	h = renewAt(a, h, 2)
	w.equal(a.takeRequests(), "confirm")
	c := a.load()
	w.equal(c.Members[0].Data.XLogLocation, uint64(2))
	w.equal(c.Members[0].Meta.Session, h.Leader.Session)
	a.takeRequests()
	h = renewAt(a, h, 2)
	w.equal(a.load().Version, c.Version) // nothing was written
	w.store.Delete(folder + "leader")
	request := dcs.Renew{Leader: h.Leader, TTL: ttl, Member: memberAt(dcs.RolePrimary, 3), Publish: true}
	_, err := a.Renew(t.Context(), request)
	w.requireErrorIs(err, dcs.ErrConflict)
	w.equal(a.load().Members[0].Data.XLogLocation, uint64(2))
}

// A standby that writes its position runs a due leader check in the same transaction.
func TestLeaderCheckSharesMemberWrite(t *testing.T) {
	w, a, b, h := newStableCluster(t)
	proofs := 0
	b.fate = func(_ int, op memory.Op) memory.Fate {
		if op.Txn != nil && len(op.Txn.If) > 0 {
			proofs++
		}
		return memory.Served
	}
	for i := range uint64(12) {
		w.advance(10 * time.Second)
		h = renewAt(a, h, i+10)
		b.takeRequests()
		keepAliveAt(b, i+10)
		w.equal(b.takeRequests(), "keepalive apply")
	}
	w.equal(proofs, 2)
	w.store.Put(folder+"leader", []byte("x"))
	for i := range uint64(6) {
		keepAliveAt(b, i+100)
	}
	w.equal(proofs, 3)
	w.equal(b.takeRequests(),
		"keepalive apply keepalive apply keepalive apply keepalive apply keepalive apply keepalive apply apply")
	for _, m := range a.load().Members {
		if m.Name == "b" && m.Data.XLogLocation != 105 {
			t.Errorf("the position that was written with a failed proof is %d", m.Data.XLogLocation)
		}
	}
}

// A member key that comes back as it was is news to those who have seen it go.
func TestRecreatedMemberKeyIsAnnounced(t *testing.T) {
	for name, lose := range map[string]func(*testEnv, *node){
		"expired": func(w *testEnv, _ *node) { w.advance(2 * ttl) },
		"deleted": func(w *testEnv, b *node) { w.store.Delete(folder + "members/b"); b.load() },
	} {
		t.Run(name, func(t *testing.T) {
			w, _, b, _ := newStableCluster(t)
			lose(w, b)
			announcements := 0
			b.fate = func(_ int, op memory.Op) memory.Fate {
				isNews := func(write dcs.Write) bool { return write.Key == folder+"news" }
				if op.Txn != nil && slices.ContainsFunc(op.Txn.Do, isNews) {
					announcements++
				}
				return memory.Served
			}
			keepAliveAt(b, 1)
			w.equal(announcements, 1)
			keepAliveAt(b, 2)
			w.equal(announcements, 1)
		})
	}
}

// What a monitor reads through the node's client, the node has still to learn.
func TestReaderHidesNothingFromTheNode(t *testing.T) {
	w, a, b, h := newStableCluster(t)
	for _, n := range []*node{a, b} {
		if _, err := n.Load(dcs.ForNode(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	w.store.Put(folder+"members/p", []byte(`{"conn_url":"c","api_url":"a","state":"running","role":"replica"}`))
	a.load()
	if h = renewAt(a, h, 1); !h.Unheard {
		t.Error("the leader does not miss the new member")
	}

	w.store.Put(folder+"leader", []byte("x"))
	hasNoticed := false
	for i := range uint64(6) {
		b.fate = func(_ int, op memory.Op) memory.Fate {
			hasNoticed = hasNoticed || op.Txn != nil && len(op.Txn.If) > 0 && op.Txn.If[0].Version == h.Leader.Version
			return memory.Served
		}
		b.load()
		keepAliveAt(b, i+2)
	}
	if !hasNoticed {
		t.Error("the standby does not compare the leader key with the one that its node has read")
	}
}
