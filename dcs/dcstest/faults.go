package dcstest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

var faultTests = []test{
	{name: "fault/cut", run: func(t *testing.T, s *suite) { testFault(t, s, Cut) }, waits: true},
	{name: "fault/lost-replies", run: func(t *testing.T, s *suite) { testFault(t, s, LostReplies) }, waits: true},
	{name: "fault/silent", run: func(t *testing.T, s *suite) { testFault(t, s, Silent) }, waits: true},
	{name: "fault/slow", run: testSlow, waits: true, realTime: true},
	{name: "fault/unknown-is-no-conflict", run: testUnknown, waits: true},
	{name: "fault/repeated-is-no-conflict", run: testRepeated, waits: true},
	{name: "fault/watch-is-not-lost-in-silence", run: testWatchLoss, waits: true},
	{name: "fault/expiry-behind-a-cut", run: testExpiryCut, waits: true},
}

// shortTimeout is the timeout of a request that is expected to time out.
const shortTimeout = time.Second

// attempt is a request that is made during a fault.
type attempt struct {
	name string
	do   func(ctx context.Context) error
	key  string // the key that it writes, if any; shows whether it was applied
	err  error
}

// testFault checks that during a fault each request returns when its context ends, none claims a
// reply from the store, and none that was applied reports "no effect". It also checks that the
// backend recovers after the fault.
func testFault(t *testing.T, s *suite, f Fault) {
	b, link := s.openLinked(t)
	observer := s.open(t)
	x := s.longSession(t, b)
	s.put(t, b, "leader", "a", x)
	led := dcs.Cond{Key: s.key("leader"), Session: x.ID()}
	write := func(name string) []dcs.Write { return []dcs.Write{{Key: s.key(name), Value: []byte("1")}} }
	apply := func(tx dcs.Txn) func(context.Context) error {
		return func(ctx context.Context) error { _, err := b.Apply(ctx, tx); return err }
	}
	attempts := []*attempt{
		{name: "Read", do: func(ctx context.Context) error { _, err := b.Read(ctx, s.prefix); return err }},
		{name: "compare", do: apply(dcs.Txn{If: []dcs.Cond{led}})},
		{
			name: "compare what does not hold",
			do:   apply(dcs.Txn{If: []dcs.Cond{{Key: s.key("leader"), Value: []byte("b")}}}),
		},
		{
			name: "create",
			do:   apply(dcs.Txn{If: []dcs.Cond{{Key: s.key("created"), Absent: true}}, Do: write("created")}),
			key:  "created",
		},
		{name: "put", do: apply(dcs.Txn{Do: write("put")}), key: "put"},
		{name: "OpenSession", do: func(ctx context.Context) error {
			_, err := b.OpenSession(ctx, s.MinTTL)
			return err
		}},
		{name: "KeepAlive", do: func(ctx context.Context) error { _, err := x.KeepAlive(ctx); return err }},
		{name: "Confirm", do: func(ctx context.Context) error {
			_, err := x.Confirm(ctx, dcs.Txn{If: []dcs.Cond{led}, Do: write("confirmed")})
			return err
		}, key: "confirmed"},
		{name: "Watch", do: func(ctx context.Context) error {
			hints, err := b.Watch(ctx, s.prefix)
			if err == nil { // a backend that returns before contacting the store must close the watch
				s.awaitWatchClosed(t, hints)
				err = dcs.ErrUnavailable
			}
			return err
		}},
	}
	link(f)
	s.runAttempts(t, attempts)
	link(Healthy)
	for _, a := range attempts {
		expectNotServed(t, a.name, a.err)
		if a.key != "" && !errors.Is(a.err, dcs.ErrUnknown) && s.get(t, observer, a.key) != nil {
			t.Errorf("%s: %v, but it was carried out", a.name, a.err)
		}
	}
	s.awaitReadable(t, b)
	s.awaitRecovery(t, "confirm", func(ctx context.Context) error {
		_, err := x.Confirm(ctx, dcs.Txn{If: []dcs.Cond{led}})
		return err
	})
}

// runAttempts makes all requests concurrently, with a short timeout, and waits for them.
func (s *suite) runAttempts(t *testing.T, attempts []*attempt) {
	t.Helper()
	var wg sync.WaitGroup
	for _, a := range attempts {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(s.ctx, shortTimeout)
			defer cancel()
			a.err = a.do(ctx)
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	limit := time.NewTimer(s.Patience)
	defer limit.Stop()
	select {
	case <-done:
	case <-limit.C:
		t.Fatalf("requests with a deadline of %s have not ended after %s", shortTimeout, s.Patience)
	}
}

// awaitReadable retries a read until it is served.
func (s *suite) awaitReadable(t *testing.T, b dcs.Backend) {
	t.Helper()
	s.awaitRecovery(t, "read", func(ctx context.Context) error { _, err := b.Read(ctx, s.prefix); return err })
}

// awaitRecovery retries a request until it is served. A definite rejection or a timeout fails the
// test.
func (s *suite) awaitRecovery(t *testing.T, what string, do func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, s.Patience)
	defer cancel()
	var err error
	for ctx.Err() == nil {
		// Not derived from ctx: the last attempt needs its full time too, as its error is reported.
		once, done := context.WithTimeout(s.ctx, 2*shortTimeout)
		if err = do(once); err == nil {
			done()
			return
		}
		if errors.Is(err, dcs.ErrConflict) || errors.Is(err, dcs.ErrSessionLost) {
			done()
			t.Fatalf("%s after a fault: %v", what, err)
		}
		s.waitFor(t, 50*time.Millisecond) // limit the retry rate
		done()
	}
	t.Fatalf("%s: the handle does not recover: %v", what, err)
}

// testSlow checks that everything works on a slow link, and that a session's TTL counts from when
// its renewal was sent.
func testSlow(t *testing.T, s *suite) {
	b, link := s.openLinked(t)
	observer := s.open(t)
	link(Slow)
	s.await(t, b, "another's write is seen", func(snap dcs.Snapshot) bool {
		if len(snap.Entries) == 0 {
			s.put(t, observer, "status", "1", nil)
		}
		return len(snap.Entries) > 0
	})
	_, err := b.Apply(s.ctx, dcs.Txn{If: []dcs.Cond{{Key: s.key("status"), Absent: true}}})
	if !errors.Is(err, dcs.ErrConflict) {
		t.Fatalf("got %v, want ErrConflict", err)
	}
	x, sent := s.putWithShortSession(t, b, "leader")
	s.expectExpiryAfterTTL(t, observer, x, "leader", sent)
}

// testUnknown drops the replies to a write, first from the start, and then, on a slow link, after
// more and more round trips (some stores need several for a transaction). A write that was applied
// must never be reported as a conflict or as having had no effect.
func testUnknown(t *testing.T, s *suite) {
	observer := s.open(t)
	var wg sync.WaitGroup
	var met atomic.Int32
	for n := range 10 {
		b, link := s.openLinked(t)
		wg.Go(func() {
			for _, tx := range s.leaderChanges(t, observer, fmt.Sprint(n)) {
				s.read(t, b) // connected
				healed := loseReplies(link, n)
				ctx, cancel := context.WithTimeout(s.ctx, 3*shortTimeout)
				_, err := b.Apply(ctx, tx)
				cancel()
				healed()
				if s.checkOutcome(t, observer, tx, err) {
					met.Add(1)
				}
				s.awaitReadable(t, b)
			}
		})
	}
	wg.Wait()
	t.Logf("%d writes were carried out, and of unknown fate", met.Load())
}

// loseReplies drops replies from now on, or, if n > 0, after about n round trips on a slow link.
// The returned function ends the fault.
func loseReplies(link Link, n int) (heal func()) {
	if n == 0 {
		link(LostReplies)
		return func() { link(Healthy) }
	}
	link(Slow)
	lost := make(chan struct{})
	lose := time.AfterFunc(slowLinkDelay*time.Duration(2*n)-slowLinkDelay/2, func() {
		defer close(lost)
		link(LostReplies)
	})
	return func() {
		if !lose.Stop() {
			<-lost // on a busy machine it may be about to begin
		}
		link(Healthy)
	}
}

// checkOutcome checks the error of an uncontended transaction whose conditions held. It reports
// whether the transaction was applied although its outcome was unknown.
func (s *suite) checkOutcome(t *testing.T, observer dcs.Backend, tx dcs.Txn, err error) bool {
	t.Helper()
	made := s.wasApplied(t, observer, tx)
	unknown := errors.Is(err, dcs.ErrUnknown)
	switch {
	case err == nil && !made:
		t.Errorf("%+v is said to be done, and is not", tx)
	case errors.Is(err, dcs.ErrConflict):
		t.Errorf("%+v (made: %v) met nobody, and is called a conflict: %v", tx, made, err)
	case err != nil && !unknown && !errors.Is(err, dcs.ErrUnavailable),
		unknown && errors.Is(err, dcs.ErrUnavailable):
		t.Errorf("%+v (made: %v) is neither unknown nor unavailable: %v", tx, made, err)
	case err != nil && !unknown && made:
		t.Errorf("%+v was made, and is said to have had no effect: %v", tx, err)
	}
	return unknown && made
}

func (s *suite) wasApplied(t testing.TB, b dcs.Backend, tx dcs.Txn) bool {
	t.Helper()
	e := find(s.read(t, b), tx.Do[0].Key)
	return e != nil && string(e.Value) == string(tx.Do[0].Value)
}

// testRepeated covers client libraries that resend a request after a lost reply. The store rejects
// the second request, which says nothing about the outcome of the first.
func testRepeated(t *testing.T, s *suite) {
	b, link := s.openLinked(t)
	observer := s.open(t)
	for _, tx := range s.leaderChanges(t, observer, "") {
		s.read(t, b)
		link(LostReplies)
		result := make(chan error, 1)
		ctx, cancel := context.WithTimeout(s.ctx, s.Patience)
		go func() { _, err := b.Apply(ctx, tx); result <- err }()
		for since := time.Now(); time.Since(since) < shortTimeout && !s.wasApplied(t, observer, tx); {
			s.waitFor(t, 10*time.Millisecond) // a store that needs several round trips gets stuck in the first one
		}
		link(Healthy) // and the connections that lost answers are closed
		err := <-result
		cancel()
		s.checkOutcome(t, observer, tx, err)
		s.awaitReadable(t, b)
	}
}

// leaderChanges returns an acquire and a conditional write. Each invalidates its own condition when
// it is applied.
func (s *suite) leaderChanges(t *testing.T, b dcs.Backend, id string) []dcs.Txn {
	t.Helper()
	v := s.create(t, b, "sync"+id, "s")
	return []dcs.Txn{
		{
			If: []dcs.Cond{{Key: s.key("leader" + id), Absent: true}},
			Do: []dcs.Write{{Key: s.key("leader" + id), Value: []byte("a")}},
		},
		{
			If: []dcs.Cond{{Key: s.key("sync" + id), Version: v, Created: v}},
			Do: []dcs.Write{{Key: s.key("sync" + id), Value: []byte("t")}},
		},
	}
}

// testWatchLoss checks that a change during a fault is reported afterwards, or that the watch is
// closed.
func testWatchLoss(t *testing.T, s *suite) {
	for _, f := range []Fault{Cut, LostReplies, Silent} {
		t.Run(f.String(), func(t *testing.T) {
			b, link := s.openLinked(t)
			observer := s.open(t)
			for round := range 2 {
				hints := s.openWorkingWatch(t, b, observer, fmt.Sprint(round))
				link(f)
				s.put(t, observer, "hidden", fmt.Sprint(round), nil)
				link(Healthy)
				s.expectOrEnd(t, hints, "hidden")
				s.awaitReadable(t, b)
			}
		})
	}
}

// openWorkingWatch returns a watch of b that has reported a change. It retries, because a store
// under load may close a watch early, which the contract allows.
func (s *suite) openWorkingWatch(t testing.TB, b, observer dcs.Backend, value string) <-chan dcs.Hint {
	t.Helper()
	for range 5 {
		hints := s.watch(t, b)
		s.put(t, observer, "before", value, nil)
		if s.expectOrEnd(t, hints, "before") {
			return hints
		}
	}
	t.Fatal("five watches in a row were closed without a fault")
	return nil
}

// expectOrEnd waits for a hint of name, or for the end of the watch. It reports whether the watch
// is still open.
func (s *suite) expectOrEnd(t testing.TB, hints <-chan dcs.Hint, name string) (open bool) {
	t.Helper()
	limit := time.NewTimer(s.Patience)
	defer limit.Stop()
	for {
		select {
		case h, open := <-hints:
			if !open || h.Key == "" || h.Key == s.key(name) {
				return open
			}
		case <-limit.C:
			t.Fatalf("the watch goes on as if nothing had happened, and there was no hint of %s", name)
			return false
		}
	}
}

// testExpiryCut checks that the session of a disconnected client expires, not before its TTL, and
// that nothing renews it in the background. The client learns of the expiry when it reconnects.
func testExpiryCut(t *testing.T, s *suite) {
	b, link := s.openLinked(t)
	observer := s.open(t)
	x, sent := s.putWithShortSession(t, b, "leader")
	link(Cut)
	s.expectExpiryAfterTTL(t, observer, x, "leader", sent)
	link(Healthy)
	ctx, cancel := context.WithTimeout(s.ctx, s.Patience)
	defer cancel()
	var err error
	for ctx.Err() == nil && !errors.Is(err, dcs.ErrSessionLost) {
		once, done := context.WithTimeout(ctx, 2*shortTimeout)
		if _, err = x.KeepAlive(once); err == nil {
			t.Error("keepalive of a session that has ended: no error")
		}
		done()
		s.waitFor(t, 50*time.Millisecond)
	}
	if !errors.Is(err, dcs.ErrSessionLost) {
		t.Fatalf("keepalive of a session that has ended: %v", err)
	}
	_, err = x.Confirm(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("leader"), Value: []byte("a"), Session: x}}})
	if err == nil || errors.Is(err, dcs.ErrConflict) || s.get(t, observer, "leader") != nil {
		t.Fatalf("confirm under a session that has ended: %v", err)
	}
}
