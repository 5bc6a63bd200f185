package dcs_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ttl = 30 * time.Second

// testEnv is a store with a fake clock, on which a test creates clients.
type testEnv struct {
	*testing.T
	store    *memory.Store
	now      time.Time
	onChange func(key string)
}

func newTestEnv(t *testing.T) *testEnv {
	w := &testEnv{T: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	w.store = memory.New(memory.Options{
		Now: func() time.Time { return w.now },
		OnChange: func(h dcs.Hint) {
			key := h.Key
			if w.onChange != nil {
				w.onChange(strings.TrimPrefix(key, folder))
			}
		},
	})
	return w
}

func (w *testEnv) advance(d time.Duration) { w.now = w.now.Add(d); w.store.Tick() }

// node is a client that records its requests to the store.
type node struct {
	*dcs.Client
	w            *testEnv
	name         string
	requests     []string // kinds of requests since the last call of takeRequests
	fate         func(n int, op memory.Op) memory.Fate
	requestCount int
}

func (w *testEnv) node(name string) *node {
	n := &node{w: w, name: name}
	b := w.store.Backend()
	b.Inject(func(op memory.Op) memory.Fate {
		n.requests = append(n.requests, op.Kind)
		n.requestCount++
		if n.fate != nil {
			return n.fate(n.requestCount, op)
		}
		return memory.Served
	})
	n.Client = dcs.NewClient(b, dcs.Options{Scope: "batman", Name: name})
	return n
}

func member(role dcs.Role) dcs.MemberData {
	return dcs.MemberData{ConnURL: "c", APIURL: "a", State: dcs.StateRunning, Role: role, Version: "4.1.4"}
}

// takeRequests returns the kinds of the requests made since the last call.
func (n *node) takeRequests() string {
	s := strings.Join(n.requests, " ")
	n.requests = nil
	return s
}

func (n *node) keepAlive(d time.Duration) dcs.Alive {
	n.w.Helper()
	a, err := n.KeepAlive(n.w.Context(), dcs.KeepAlive{TTL: d, Member: member(dcs.RoleReplica)})
	if err != nil {
		n.w.Fatalf("%s: keepalive: %v", n.name, err)
	}
	return a
}

func (n *node) load() dcs.Cluster {
	n.w.Helper()
	c, err := n.Load(n.w.Context())
	if err != nil {
		n.w.Fatal(err)
	}
	return c
}

func (n *node) acquire() dcs.Held {
	n.w.Helper()
	request := dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}, Member: member(dcs.RolePromoted)}
	h, err := n.Acquire(n.w.Context(), request)
	if err != nil {
		n.w.Fatalf("%s: acquire: %v", n.name, err)
	}
	return h
}

func (n *node) renew(h dcs.Held, d time.Duration) (dcs.Held, error) {
	return n.Renew(n.w.Context(), dcs.Renew{Leader: h.Leader, TTL: d, Member: member(dcs.RolePrimary)})
}

func (w *testEnv) requireErrorIs(err, target error) {
	w.Helper()
	if !errors.Is(err, target) {
		w.Fatalf("got %v, want %v", err, target)
	}
}

func (w *testEnv) equal(got, want any) {
	w.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		w.Fatalf("(-want +got):\n%s", diff)
	}
}

func TestKeepAliveCost(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	if got := a.keepAlive(ttl); !got.Opened || got.TTL != ttl {
		t.Fatalf("first: %+v", got)
	}
	w.equal(a.takeRequests(), "open read apply")
	for range 3 {
		w.advance(10 * time.Second)
		if got := a.keepAlive(ttl); got.Opened || got.TTL != ttl || got.Version == 0 {
			t.Fatalf("next: %+v", got)
		}
		w.equal(a.takeRequests(), "keepalive")
	}
	if err := a.PutMember(t.Context(), member(dcs.RoleReplica)); err != nil {
		t.Fatal(err)
	}
	w.equal(a.takeRequests(), "") // the same data
	if err := a.PutMember(t.Context(), member(dcs.RolePrimary)); err != nil {
		t.Fatal(err)
	}
	w.equal(a.takeRequests(), "apply")
	a.load()
	a.takeRequests()
	a.keepAlive(ttl) // other data than published
	w.equal(a.takeRequests(), "keepalive apply")
}

func TestKeepAliveRepairs(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	first := a.keepAlive(ttl)
	w.store.Delete(folder + "members/a") // an operator
	a.load()
	a.takeRequests()
	a.keepAlive(ttl)
	w.equal(a.takeRequests(), "keepalive apply")
	w.store.EndSession(first.Session)
	a.takeRequests()
	if got := a.keepAlive(ttl); !got.Opened || got.Session == first.Session {
		t.Fatalf("after the loss of the session: %+v", got)
	}
	w.equal(a.takeRequests(), "keepalive open apply")
	w.equal(a.load().Members[0].Meta.Session, w.store.Sessions()[0])
}

// A standby's changed ttl: the member key is never gone, and the old session is closed.
func TestKeepAliveOtherTTL(t *testing.T) {
	changeTTL := func(n *node) { _, _ = n.KeepAlive(n.w.Context(), dcs.KeepAlive{TTL: 2 * ttl}) }
	for _, c := range eachFault(t, changeTTL) {
		t.Run(c.name, func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			watcher := w.node("w")
			w.onChange = func(key string) {
				if len(watcher.load().Members) != 1 {
					t.Error("the member key was gone for a moment")
				}
			}
			a.fate = c.fate(a)
			_, err := a.KeepAlive(t.Context(), dcs.KeepAlive{TTL: 2 * ttl, Member: member(dcs.RoleReplica)})
			a.fate = nil
			if (err != nil) && !errors.Is(err, dcs.ErrUnknown) && !errors.Is(err, dcs.ErrUnavailable) {
				t.Fatal(err)
			}
			got := a.keepAlive(2 * ttl)
			w.equal(got.TTL, 2*ttl)
			w.equal(a.load().Members[0].Meta.Session, got.Session)
			w.onChange = nil
			for range 3 { // what could not be closed, or is not even known, expires
				w.advance(ttl)
				a.keepAlive(2 * ttl)
			}
			w.equal(w.store.Sessions(), []string{got.Session})
		})
	}
}

// faultCase is one request of a chain that goes wrong in one way.
type faultCase struct {
	name string
	fate func(n *node) func(int, memory.Op) memory.Fate
}

// eachFault counts the requests that do makes on an established node, and returns one case for each
// combination of request and fault.
func eachFault(t *testing.T, do func(*node)) []faultCase {
	n := newTestEnv(t).node("a")
	n.keepAlive(ttl)
	n.takeRequests()
	do(n)
	kinds := strings.Fields(n.takeRequests())
	cases := []faultCase{{"none", func(*node) func(int, memory.Op) memory.Fate { return nil }}}
	fateNames := map[memory.Fate]string{
		memory.Refused:     "refused",
		memory.RequestLost: "request lost",
		memory.ReplyLost:   "reply lost",
	}
	for i, kind := range append(kinds, "more", "more", "more") {
		for fate, name := range fateNames {
			inject := func(n *node) func(int, memory.Op) memory.Fate {
				start := n.requestCount
				return func(at int, _ memory.Op) memory.Fate {
					if at == start+i+1 {
						return fate
					}
					return memory.Served
				}
			}
			cases = append(cases, faultCase{fmt.Sprintf("%d %s %s", i+1, kind, name), inject})
		}
	}
	return cases
}

func TestAcquireOneWinner(t *testing.T) {
	w := newTestEnv(t)
	a, b := w.node("a"), w.node("b")
	a.keepAlive(ttl)
	alive := b.keepAlive(ttl)
	b.takeRequests()
	h := b.acquire()
	w.equal(b.takeRequests(), "confirm")
	w.equal(h.TTL, ttl)
	w.equal(h.Leader.Session, alive.Session)
	_, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
	w.requireErrorIs(err, dcs.ErrConflict)
	c := a.load()
	w.equal(*c.Leader, dcs.Leader{Name: "b", Meta: h.Leader})
	w.equal(c.Members[1].Data.Role, dcs.RolePromoted) // in the same transaction
	w.equal(c.Members[1].Meta.Version, c.Leader.Meta.Version)
}

// TestAcquireExpect checks safety claim 3.6: an acquire fails if a key that the decision was based
// on has changed.
func TestAcquireExpect(t *testing.T) {
	all := map[string]string{
		"sync":       `{"leader":"x"}`,
		"failsafe":   "{}",
		"history":    "[]",
		"initialize": "7543210987654321001",
	}
	for key, value := range all {
		t.Run(key, func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			expect := func() dcs.Expect {
				c := a.load()
				e := dcs.Expect{Failsafe: c.FailsafeVersion, History: c.HistoryVersion}
				if c.Sync != nil {
					e.Sync = c.Sync.Version
				}
				if c.Initialize != nil {
					e.InitializeCreated = c.Initialize.Entry.Created
				}
				return e
			}
			try := func(e dcs.Expect) error {
				_, err := a.Acquire(t.Context(), dcs.Acquire{Expect: e})
				return err
			}
			old := expect()
			w.store.Put(folder+key, []byte(value))
			w.requireErrorIs(try(old), dcs.ErrConflict) // created
			old = expect()
			w.store.Delete(folder + key)
			w.requireErrorIs(try(old), dcs.ErrConflict) // deleted
			w.store.Put(folder+key, []byte(value))
			w.requireErrorIs(try(old), dcs.ErrConflict) // created anew
			old = expect()
			if key != "initialize" { // only its incarnation is compared, not its version
				w.store.Put(folder+key, []byte(value))
				w.requireErrorIs(try(old), dcs.ErrConflict) // written
			}
			if err := try(expect()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Keys that exist but are empty must not keep the cluster without a leader forever.
func TestAcquireOverEmptyKeys(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	a.keepAlive(ttl)
	w.store.Put(folder+"leader", nil)
	w.store.Put(folder+"sync", []byte(`{"leader":null}`))
	c := a.load()
	if c.Leader != nil || c.Sync != nil {
		t.Fatalf("%+v", c)
	}
	h := a.acquire()
	w.equal(a.load().Leader, &dcs.Leader{Name: "a", Meta: h.Leader})
	if _, err := a.renew(h, ttl); err != nil {
		t.Fatal(err)
	}
}

func TestAcquireWithUnknownOutcome(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	alive := a.keepAlive(ttl)
	a.fate = func(_ int, op memory.Op) memory.Fate {
		if op.Kind == "confirm" {
			return memory.ReplyLost
		}
		return memory.Served
	}
	_, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
	w.requireErrorIs(err, dcs.ErrUnknown)
	a.fate = nil
	l := a.load().Leader
	w.equal(l.Meta.Session, alive.Session)
	if _, err := a.renew(dcs.Held{Leader: l.Meta}, ttl); err != nil {
		t.Fatal(err)
	}
}

// TestTakeover checks safety claim 1.6: the keys of an earlier run are rebound, but only with proof
// that they were this node's.
//
//evidence:c5
func TestTakeover(t *testing.T) {
	w := newTestEnv(t)
	first := w.node("a")
	first.keepAlive(ttl)
	first.acquire()
	again := w.node("a") // the agent was killed and started again
	c := again.load()
	alive := again.keepAlive(ttl)
	if alive.Session == c.Leader.Meta.Session {
		t.Fatal("the new run has the old session")
	}
	if err := again.PutMember(t.Context(), member(dcs.RolePrimary)); err != nil {
		t.Fatal(err)
	}
	w.equal(again.load().Members[0].Meta.Session, c.Leader.Meta.Session) // the proof still stands
	take := dcs.Acquire{Takeover: c.Leader, Member: member(dcs.RolePrimary)}
	h, err := again.Acquire(t.Context(), take)
	if err != nil {
		t.Fatal(err)
	}
	w.equal(h.Leader.Session, alive.Session)
	w.advance(ttl - time.Second)
	if h, err = again.renew(h, ttl); err != nil {
		t.Fatal(err)
	}
	w.advance(ttl - time.Second) // the old session has expired
	c = again.load()
	w.equal(*c.Leader, dcs.Leader{Name: "a", Meta: h.Leader})
	w.equal(c.Members[0].Meta.Session, alive.Session)
	_, err = again.Acquire(t.Context(), take)
	w.requireErrorIs(err, dcs.ErrConflict)
}

//evidence:c5
func TestTakeoverWithoutProof(t *testing.T) {
	w := newTestEnv(t)
	first := w.node("a")
	first.keepAlive(ttl)
	first.acquire()
	again := w.node("a")
	c := again.load()
	again.keepAlive(ttl)
	w.store.Put(folder+"members/a", []byte("{}")) // the member key is under another session, or none
	_, err := again.Acquire(t.Context(), dcs.Acquire{Takeover: c.Leader})
	w.requireErrorIs(err, dcs.ErrConflict)
	w.advance(ttl - 1)
	again.keepAlive(ttl) // nothing left to protect
	w.advance(time.Second)
	c = again.load()
	if c.Leader != nil || len(c.Members) != 1 || c.Members[0].Meta.Session == "" {
		t.Fatalf("after expiry: %+v", c)
	}
}

func TestRenewCost(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	a.keepAlive(ttl)
	h := a.acquire()
	status := &dcs.Status{Optime: 5, Slots: map[string]uint64{"b": 4}}
	renew := func(s *dcs.Status, failsafe map[string]string) {
		t.Helper()
		var err error
		h, err = a.Renew(t.Context(), dcs.Renew{Leader: h.Leader, TTL: ttl, Status: s, Failsafe: failsafe})
		if err != nil {
			t.Fatal(err)
		}
	}
	renew(status, map[string]string{"a": "u"})
	a.takeRequests()
	before := a.load().Version
	a.takeRequests()
	for range 3 {
		w.advance(10 * time.Second)
		renew(status, map[string]string{"a": "u"})
		w.equal(a.takeRequests(), "confirm")
	}
	renew(nil, nil)
	w.equal(a.takeRequests(), "confirm")
	w.equal(a.load().Version, before) // nothing was written
	renew(&dcs.Status{Optime: 6}, nil)
	c := a.load()
	w.equal(c.Status, dcs.Status{Optime: 6, Slots: map[string]uint64{"b": 4}}) // nil Slots keeps them
	w.equal(c.Failsafe, map[string]string{"a": "u"})
	renew(&dcs.Status{Optime: 6, Slots: map[string]uint64{}}, nil)
	w.equal(a.load().Status, dcs.Status{Optime: 6})
	w.store.Put(folder+"status", []byte("1")) // another writer
	a.load()
	renew(&dcs.Status{Optime: 6}, nil)
	w.equal(a.load().Status, dcs.Status{Optime: 6})
}

// TestRenewWiped checks safety claim 2.7: a wiped or replaced store does not know the key, so its
// reply must not count as a definite loss of leadership.
func TestRenewWiped(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	a.keepAlive(ttl)
	h := a.acquire()
	w.store.Wipe()
	_, err := a.Renew(t.Context(), dcs.Renew{Leader: h.Leader, TTL: ttl})
	w.requireErrorIs(err, dcs.ErrUnknown)
	w.requireErrorIs(a.PutMember(t.Context(), dcs.MemberData{State: "running"}), dcs.ErrUnknown)
	a.keepAlive(ttl) // another session, in the store as it is now
	if c := a.load(); len(c.Members) != 1 || c.Leader != nil {
		t.Fatalf("the store holds %+v", c)
	}
}

// TestRenewReportsLostLeadership checks safety claim 1.5: a renewal fails definitely and at once if
// the key was deleted, recreated or taken by another node.
func TestRenewReportsLostLeadership(t *testing.T) {
	cases := map[string]struct {
		do   func(w *testEnv, h dcs.Held)
		want error
	}{
		"deleted":       {func(w *testEnv, _ dcs.Held) { w.store.Delete(folder + "leader") }, dcs.ErrConflict},
		"overwritten":   {func(w *testEnv, _ dcs.Held) { w.store.Put(folder+"leader", []byte("a")) }, dcs.ErrConflict},
		"session ended": {func(w *testEnv, h dcs.Held) { w.store.EndSession(h.Leader.Session) }, dcs.ErrSessionLost},
		"expired":       {func(w *testEnv, h dcs.Held) { w.advance(ttl) }, dcs.ErrSessionLost},
		"another's": {func(w *testEnv, _ dcs.Held) {
			w.store.Delete(folder + "leader")
			b := w.node("b")
			b.keepAlive(ttl)
			b.acquire()
		}, dcs.ErrConflict},
		"deleted, status": {func(w *testEnv, _ dcs.Held) { w.store.Delete(folder + "leader") }, dcs.ErrConflict},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			h := a.acquire()
			c.do(w, h)
			_, err := a.Renew(t.Context(), dcs.Renew{Leader: h.Leader, TTL: ttl, Status: &dcs.Status{Optime: 9}})
			w.requireErrorIs(err, c.want)
			if got := a.load().Status.Optime; got != 0 {
				t.Fatalf("a former leader wrote status %d", got)
			}
			_, err = a.renew(h, ttl)
			if !errors.Is(err, dcs.ErrConflict) && !errors.Is(err, dcs.ErrSessionLost) {
				t.Fatalf("the second renewal fails differently: %v", err)
			}
			a.keepAlive(ttl) // the node stays a member
			if _, err = a.renew(h, ttl); !errors.Is(err, dcs.ErrConflict) {
				t.Fatalf("after a keepalive: %v", err)
			}
		})
	}
}

func TestRenewUnknown(t *testing.T) {
	for _, fate := range []memory.Fate{memory.Refused, memory.RequestLost, memory.ReplyLost} {
		w := newTestEnv(t)
		a := w.node("a")
		a.keepAlive(ttl)
		h := a.acquire()
		a.fate = func(int, memory.Op) memory.Fate { return fate }
		r := dcs.Renew{Leader: h.Leader, TTL: ttl, Status: &dcs.Status{Optime: 9}}
		_, err := a.Renew(t.Context(), r)
		if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrSessionLost) || err == nil {
			t.Fatalf("fate %d: %v", fate, err)
		}
		a.fate = nil
		if _, err = a.Renew(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		w.equal(a.load().Status.Optime, uint64(9))
	}
}

// TestRenewOtherTTL checks safety claim 1.3 with every fault on every request of a TTL change. The
// leader key never disappears, no renewal reports it as lost, and it ends up under one session with
// the new TTL.
func TestRenewOtherTTL(t *testing.T) {
	cases := eachFault(t, func(n *node) {
		if _, err := n.renew(n.acquire(), 10*time.Second); err != nil {
			t.Fatal(err)
		}
	})
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			h := a.acquire()
			watcher := w.node("w")
			w.onChange = func(key string) {
				if l := watcher.load(); l.Leader == nil || len(l.Members) != 1 {
					t.Errorf("a key was gone for a moment: %+v", l)
				}
			}
			a.fate = c.fate(a)
			var err error
			var got dcs.Held
			for try := range 4 {
				if got, err = a.renew(h, 10*time.Second); err == nil && got.TTL == 10*time.Second {
					break
				}
				if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrSessionLost) {
					t.Fatalf("try %d: leadership is wrongly reported as lost: %v", try, err)
				}
				if err == nil {
					h = got
				}
			}
			if err != nil || got.TTL != 10*time.Second {
				t.Fatalf("never renewed: %+v, %v", got, err)
			}
			a.fate = nil
			l := a.load()
			w.equal(*l.Leader, dcs.Leader{Name: "a", Meta: got.Leader})
			w.equal(l.Members[0].Meta.Session, got.Leader.Session)
			if _, err := a.renew(got, 10*time.Second); err != nil {
				t.Fatal(err)
			}
			if err := a.PutMember(t.Context(), member(dcs.RolePrimary)); err != nil {
				t.Fatal(err)
			}
			for range 5 { // sessions that could not be closed expire
				w.advance(9 * time.Second)
				if _, err := a.renew(got, 10*time.Second); err != nil {
					t.Fatal(err)
				}
			}
			w.equal(w.store.Sessions(), []string{got.Leader.Session})
		})
	}
}

// A leader in failsafe mode survives the end of its session, but not a key that was taken from it.
func TestRenewOtherTTLAfterExpiry(t *testing.T) {
	for isTaken, want := range map[bool]error{false: dcs.ErrSessionLost, true: dcs.ErrConflict} {
		w := newTestEnv(t)
		a, b := w.node("a"), w.node("b")
		a.keepAlive(ttl)
		h := a.acquire()
		w.advance(2 * ttl)
		if isTaken {
			b.keepAlive(ttl)
			b.acquire()
		}
		_, err := a.renew(h, 10*time.Second)
		w.requireErrorIs(err, want)
	}
}

// The write of a rebind arrives after the client gave up waiting, at each possible moment.
func TestRebindArrivesLate(t *testing.T) {
	for late := range 8 {
		t.Run(fmt.Sprint(late), func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			h := a.acquire()
			var held *dcs.Txn
			messenger := w.store.Backend()
			lost, after := false, 0
			a.fate = func(_ int, op memory.Op) memory.Fate {
				if held != nil {
					if after == late {
						_, _ = messenger.Apply(t.Context(), *held)
					}
					after++
				}
				if op.Kind == "apply" && !lost {
					lost, held = true, op.Txn
					return memory.RequestLost
				}
				return memory.Served
			}
			gone := false
			w.onChange = func(string) { gone = gone || w.node("x").load().Leader == nil }
			_, err := a.renew(h, 2*ttl)
			w.requireErrorIs(err, dcs.ErrUnknown)
			for range 4 {
				got, err := a.renew(h, 2*ttl)
				if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrSessionLost) {
					t.Fatalf("leadership is wrongly reported as lost: %v", err)
				}
				if err == nil {
					h = got
				}
			}
			w.equal(h.TTL, 2*ttl)
			w.equal(a.load().Leader.Meta, h.Leader)
			if gone {
				t.Fatal("the leader key was gone for a moment")
			}
		})
	}
}

// A store that fills up during a rebind also rejects the write that would fence the attempt. None
// is needed: the rejection shows that the attempt is over, and a read shows its outcome. The leader
// continues under the session that holds the key.
//
//evidence:dcs-full
func TestRebindInFullStore(t *testing.T) {
	for fate, took := range map[memory.Fate]bool{memory.Full: false, memory.FullNow: true} {
		t.Run(fmt.Sprint("carried out ", took), func(t *testing.T) {
			w := newTestEnv(t)
			a := w.node("a")
			a.keepAlive(ttl)
			h := a.acquire()
			full := false
			a.fate = func(_ int, op memory.Op) memory.Fate {
				writes := op.Kind == "open" || op.Txn != nil && len(op.Txn.Do) > 0
				switch {
				case full && writes:
					return memory.Full
				case op.Kind == "apply" && writes:
					full = true
					return fate
				}
				return memory.Served
			}
			_, err := a.renew(h, 2*ttl)
			w.requireErrorIs(err, dcs.ErrSettled)
			want := ttl
			if took {
				want = 2 * ttl
			}
			for range 5 {
				if h, err = a.renew(h, 2*ttl); err != nil {
					t.Fatalf("without room: %v", err)
				}
				w.equal(h.TTL, want)
				w.equal(a.load().Leader.Meta, h.Leader)
				w.advance(ttl / 2)
			}
			a.fate = nil
			if h, err = a.renew(h, 2*ttl); err != nil || h.TTL != 2*ttl {
				t.Fatalf("with room again: %+v, %v", h, err)
			}
			w.equal(w.store.Sessions(), []string{h.Leader.Session})
		})
	}
}

// While the leader key is ours, KeepAlive leaves the session alone; when it is not any more, it
// follows the ttl.
func TestKeepAliveOfALeader(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	first := a.keepAlive(ttl)
	h := a.acquire()
	got := a.keepAlive(10 * time.Second)
	w.equal(got, dcs.Alive{Session: first.Session, TTL: 10 * time.Second, Version: got.Version})
	if err := a.Release(t.Context(), dcs.Release{Leader: h.Leader, Member: member(dcs.RoleDemoted)}); err != nil {
		t.Fatal(err)
	}
	if got := a.keepAlive(10 * time.Second); !got.Opened {
		t.Fatalf("after the release: %+v", got)
	}
}

// TestRelease checks safety claim 7.4: a release is one transaction.
func TestRelease(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	a.keepAlive(ttl)
	h := a.acquire()
	a.takeRequests()
	err := a.Release(t.Context(), dcs.Release{
		Leader: h.Leader,
		Status: &dcs.Status{Optime: 99},
		Member: member(dcs.RoleDemoted),
	})
	if err != nil {
		t.Fatal(err)
	}
	w.equal(a.takeRequests(), "apply")
	c := a.load()
	if c.Leader != nil || c.Status.Optime != 99 || c.Members[0].Data.Role != dcs.RoleDemoted {
		t.Fatalf("after the release: %+v", c)
	}
	b := w.node("b")
	b.keepAlive(ttl)
	hb := b.acquire()
	staleRelease := dcs.Release{Leader: h.Leader, Status: &dcs.Status{Optime: 100}}
	w.requireErrorIs(a.Release(t.Context(), staleRelease), dcs.ErrConflict)
	c = b.load()
	w.equal(c.Leader.Meta, hb.Leader)
	w.equal(c.Status.Optime, uint64(99))
}

func TestCloseKeepsALeaderKey(t *testing.T) {
	w := newTestEnv(t)
	a, b := w.node("a"), w.node("b")
	a.keepAlive(ttl)
	b.keepAlive(ttl)
	a.acquire()
	for _, n := range []*node{a, b, b} {
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c := w.node("c").load()
	if c.Leader == nil || len(c.Members) != 1 || c.Members[0].Name != "a" {
		t.Fatalf("after both were closed: %+v", c)
	}
	_, err := b.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl})
	w.requireErrorIs(err, dcs.ErrUnavailable)
}

func TestWithoutASession(t *testing.T) {
	w := newTestEnv(t)
	tool := w.node("")
	tool.load()
	a := w.node("a")
	_, err := a.Acquire(t.Context(), dcs.Acquire{})
	w.requireErrorIs(err, dcs.ErrSessionLost)
	w.requireErrorIs(a.PutMember(t.Context(), dcs.MemberData{}), dcs.ErrSessionLost)
	_, err = a.renew(dcs.Held{Leader: dcs.Meta{Created: 1, Session: "x"}}, ttl)
	w.requireErrorIs(err, dcs.ErrSessionLost)
	if _, err := tool.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl}); err == nil {
		t.Fatal("a client without a name has a session")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = a.Load(ctx)
	w.requireErrorIs(err, dcs.ErrUnavailable)
	w.requireErrorIs(err, context.Canceled)
}

// A write with unknown outcome invalidates the cache of written values.
func TestUnknownWriteIsWrittenAgain(t *testing.T) {
	for _, fate := range []memory.Fate{memory.RequestLost, memory.ReplyLost} {
		w := newTestEnv(t)
		a := w.node("a")
		a.keepAlive(ttl)
		a.fate = func(int, memory.Op) memory.Fate { return fate }
		w.requireErrorIs(a.PutMember(t.Context(), member(dcs.RoleDemoted)), dcs.ErrUnknown)
		a.fate = nil
		if err := a.PutMember(t.Context(), member(dcs.RoleReplica)); err != nil { // as it stood before
			t.Fatal(err)
		}
		w.equal(a.load().Members[0].Data.Role, dcs.RoleReplica)
	}
}

// An acquire with unknown outcome may have bound the leader key to the session, so a change of the
// ttl must not end that session.
//
//evidence:c4
func TestUnknownAcquireKeepsTheSession(t *testing.T) {
	w := newTestEnv(t)
	a := w.node("a")
	first := a.keepAlive(ttl)
	a.fate = func(int, memory.Op) memory.Fate { return memory.ReplyLost }
	_, err := a.Acquire(t.Context(), dcs.Acquire{Expect: dcs.Expect{IgnoreInitialize: true}})
	w.requireErrorIs(err, dcs.ErrUnknown)
	a.fate = nil
	w.equal(a.keepAlive(2*ttl).Session, first.Session)
	w.equal(a.load().Leader.Meta.Session, first.Session)
}
