package dcstest

import (
	"errors"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

var sessionTests = []test{
	{name: "session/ttl", run: testTTL},
	{name: "session/close-deletes", run: testSessionClose},
	{name: "session/lost-is-final", run: testSessionLossIsFinal},
	{name: "session/confirm", run: testConfirm},
	{name: "session/confirm-is-definite-about-a-deleted-key", run: testConfirmDeleted},
	{name: "session/lives-exactly-while-kept-alive", run: testExpiry, waits: true},
	{name: "session/confirm-prolongs", run: testConfirmProlongs, waits: true},
	{name: "session/long-ttl-is-kept", run: testLongTTL, waits: true},
	{name: "session/outlives-its-handle", run: testSessionOutlivesHandle, waits: true},
}

func testTTL(t *testing.T, s *suite) {
	b := s.open(t)
	x := s.session(t, b)
	// Consul's TTL is half of what is asked
	if long := s.longSession(t, b); x.TTL() < s.MinTTL/2 || long.TTL() < x.TTL() {
		t.Fatalf("asked for %s, which the store is said to grant, and got %s; for more, %s",
			s.MinTTL, x.TTL(), long.TTL())
	}
	if y := s.session(t, b); y.ID() == x.ID() {
		t.Fatalf("two sessions have id %q", x.ID())
	}
}

func testSessionClose(t *testing.T, s *suite) {
	b, other := s.open(t), s.open(t)
	x, y := s.longSession(t, b), s.longSession(t, b)
	s.put(t, b, "leader", "a", x)
	s.put(t, b, "members/a", "{}", x)
	s.put(t, b, "members/b", "{}", y)
	s.put(t, b, "status", "{}", nil)
	if e := s.get(t, other, "leader"); e.Session != x.ID() {
		t.Fatalf("leader is bound to %q, want %q", e.Session, x.ID())
	}
	if err := x.Close(s.ctx); err != nil {
		t.Fatal(err)
	}
	snap := s.read(t, other)
	if len(snap.Entries) != 2 || find(snap, s.key("members/b")) == nil || find(snap, s.key("status")) == nil {
		t.Fatalf("after the end of one session:\n%s", describe(snap))
	}
	if _, err := x.KeepAlive(s.ctx); !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatalf("keepalive of a closed session: %v", err)
	}
	if err := x.Close(s.ctx); err != nil && !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatalf("second close: %v", err)
	}
}

// testExpiry checks that a session outlives its TTL while it is kept alive, and lasts at least TTL
// after the last KeepAlive was sent.
func testExpiry(t *testing.T, s *suite) {
	b := s.open(t)
	x, sent := s.renewPastTTL(t, b, func(x dcs.Session) error { _, err := x.KeepAlive(s.ctx); return err })
	s.expectExpiryAfterTTL(t, b, x, "leader", sent)
	s.awaitGone(t, b, "members/a")
	if _, err := x.KeepAlive(s.ctx); !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatalf("keepalive after expiry: %v", err)
	}
}

// renewPastTTL renews a session with two keys for longer than its TTL. It returns the session and
// the time from which its last TTL counts. It starts over if the machine was too busy to renew in
// time.
func (s *suite) renewPastTTL(
	t *testing.T, b dcs.Backend, renew func(dcs.Session) error,
) (x dcs.Session, sent time.Time) {
	t.Helper()
	for range 5 {
		x, sent = s.putWithShortSession(t, b, "leader")
		_, err := b.Apply(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("members/a"), Value: []byte("{}"), Session: x}}})
		for until, last := sent.Add(x.TTL()*5/4), false; err == nil && !last; {
			last = time.Now().After(until)
			before := sent
			sent = time.Now()
			if err = renew(x); err == nil {
				sent = ttlStart(x, sent)
			} else if !indicatesSessionEnd(err) || time.Since(before) < x.TTL() {
				t.Fatalf("renew a session that was renewed %s ago: %v", time.Since(before), err)
			}
			switch {
			case last:
			case s.Advance != nil:
				s.Advance(x.TTL() / 2)
				until = until.Add(-x.TTL() / 2)
			default:
				s.waitFor(t, x.TTL()/4)
			}
		}
		if err == nil {
			return x, sent
		}
	}
	t.Fatal("the machine is too busy to keep a session alive")
	return nil, sent
}

// indicatesSessionEnd reports whether a renewal failed because the session has ended. If it ended
// between the two parts of a Confirm, its key is missing, which is a conflict.
func indicatesSessionEnd(err error) bool {
	return errors.Is(err, dcs.ErrSessionLost) || errors.Is(err, dcs.ErrConflict)
}

// ttlStart returns the time from which the TTL of x counts, after a KeepAlive that was sent at
// sent.
func ttlStart(x dcs.Session, sent time.Time) time.Time {
	if d, ok := x.(dcs.Dated); ok {
		now := time.Now()
		if proven := now.Add(-d.Proven()); proven.Before(sent) {
			return proven
		}
	}
	return sent
}

// expectExpiryAfterTTL waits until the key name disappears with x, and checks that the TTL has
// passed since sent.
func (s *suite) expectExpiryAfterTTL(t *testing.T, b dcs.Backend, x dcs.Session, name string, sent time.Time) {
	t.Helper()
	if s.Advance != nil {
		s.Advance(x.TTL() - time.Millisecond)
		if s.get(t, b, name) == nil {
			t.Fatal("the session ended before its TTL had passed")
		}
		s.Advance(time.Millisecond)
		s.awaitGone(t, b, name)
		return
	}
	s.awaitGone(t, b, name)
	age := time.Since(sent)
	if age < x.TTL() {
		t.Fatalf("the session ended %s after its last renewal was sent; its TTL is %s", age, x.TTL())
	}
	t.Logf("ended %s after the last renewal was sent; TTL %s", age.Round(10*time.Millisecond), x.TTL())
}

func (s *suite) keepAlive(t *testing.T, x dcs.Session) {
	t.Helper()
	if _, err := x.KeepAlive(s.ctx); err != nil {
		t.Fatalf("keepalive: %v", err)
	}
}

// waitFor lets real time pass, for the few cases in which there is no event to wait for.
func (s *suite) waitFor(t *testing.T, d time.Duration) {
	t.Helper()
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.ctx.Done():
		t.Fatal(s.ctx.Err())
	}
}

func testSessionLossIsFinal(t *testing.T, s *suite) {
	b := s.open(t)
	x := s.longSession(t, b)
	if err := x.Close(s.ctx); err != nil {
		t.Fatal(err)
	}
	before := s.read(t, b)
	_, err := b.Apply(s.ctx, dcs.Txn{Do: []dcs.Write{
		{Key: s.key("other"), Value: []byte("1")},
		{Key: s.key("leader"), Value: []byte("a"), Session: x},
	}})
	s.expectRejected(t, b, before, err, dcs.ErrSessionLost)
	_, err = x.Confirm(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("status"), Value: []byte("{}")}}})
	s.expectRejected(t, b, before, err, dcs.ErrSessionLost)
	if _, err := x.KeepAlive(s.ctx); !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatalf("keepalive: %v", err)
	}
}

func testConfirm(t *testing.T, s *suite) {
	b := s.open(t)
	x := s.longSession(t, b)
	s.put(t, b, "leader", "a", x)
	e := s.get(t, b, "leader")
	mine := dcs.Cond{Key: s.key("leader"), Created: e.Created, Session: x.ID(), Value: []byte("a")}
	for range 2 { // a confirmation changes nothing that its conditions name
		if _, err := x.Confirm(s.ctx, dcs.Txn{If: []dcs.Cond{mine}}); err != nil {
			t.Fatal(err)
		}
	}
	a, err := x.Confirm(s.ctx, dcs.Txn{
		If: []dcs.Cond{mine},
		Do: []dcs.Write{{Key: s.key("status"), Value: []byte("7")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	st := s.get(t, b, "status")
	if st == nil || string(st.Value) != "7" || st.Version != a.Version || st.Session != "" {
		t.Fatalf("written under confirmation: %+v, applied %+v", st, a)
	}
}

// testConfirmProlongs checks that Confirm also acts as a keepalive.
func testConfirmProlongs(t *testing.T, s *suite) {
	b := s.open(t)
	x, sent := s.renewPastTTL(t, b, func(x dcs.Session) error {
		_, err := x.Confirm(s.ctx, dcs.Txn{If: []dcs.Cond{{Key: s.key("leader"), Session: x.ID()}}})
		return err
	})
	s.expectExpiryAfterTTL(t, b, x, "leader", sent)
}

// testConfirmDeleted deletes the key of a live session. A node that trusted keepalives alone would
// believe that it still leads.
func testConfirmDeleted(t *testing.T, s *suite) {
	b, operator := s.open(t), s.open(t)
	x := s.longSession(t, b)
	s.put(t, b, "leader", "a", x)
	e := s.get(t, b, "leader")
	mine := dcs.Cond{Key: s.key("leader"), Created: e.Created, Session: x.ID(), Value: []byte("a")}
	s.delete(t, operator, "leader")
	s.keepAlive(t, x)
	before := s.read(t, b)
	tx := dcs.Txn{If: []dcs.Cond{mine}, Do: []dcs.Write{{Key: s.key("status"), Value: []byte("7")}}}
	_, err := x.Confirm(s.ctx, tx)
	s.expectRejected(t, b, before, err, dcs.ErrConflict)
	s.put(t, operator, "leader", "a", x) // a new incarnation, with the same name and session
	before = s.read(t, b)
	_, err = x.Confirm(s.ctx, tx)
	s.expectRejected(t, b, before, err, dcs.ErrConflict)
}

// testSessionOutlivesHandle checks that Backend.Close leaves sessions to expire. An agent that ends
// while its primary still runs relies on that: its leader key must last until the guard has fired.
func testSessionOutlivesHandle(t *testing.T, s *suite) {
	b := s.open(t)
	a := s.New(t)
	x, sent := s.putWithShortSession(t, a, "leader")
	if err := a.Close(); err != nil {
		t.Fatal(err)
	}
	s.expectExpiryAfterTTL(t, b, x, "leader", sent)
}

// longTTL is more than the limit of stores that shorten a TTL, and still bearable in a test.
const longTTL = 15 * time.Second

// testLongTTL checks that a session lasts as long as its TTL says, also if that is not the
// shortest. A store may grant less than was requested, but TTL must then report that.
func testLongTTL(t *testing.T, s *suite) {
	if testing.Short() && s.Advance == nil {
		t.Skipf("waits for %s", longTTL)
	}
	b := s.open(t)
	sent := time.Now()
	x := s.sessionWithTTL(t, b, max(s.MinTTL, longTTL))
	_, err := b.Apply(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("leader"), Value: []byte("a"), Session: x}}})
	if err != nil {
		t.Fatalf("write under a session of %s, %s after it was opened: %v", x.TTL(), time.Since(sent), err)
	}
	if s.Advance != nil {
		s.expectExpiryAfterTTL(t, b, x, "leader", sent)
		return
	}
	s.waitFor(t, min(x.TTL(), longTTL)*9/10-time.Since(sent))
	if isGone, age := s.get(t, b, "leader") == nil, time.Since(sent); isGone && age < x.TTL() {
		t.Fatalf("the session ended within %s of its opening; its TTL is %s", age, x.TTL())
	}
}
