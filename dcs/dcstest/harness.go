package dcstest

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tanist-ha/tanist/dcs"
)

// Harness is what the suite needs to know about a store.
type Harness struct {
	// New returns a fresh handle on the store that all handles of this Harness share. The suite
	// closes it.
	New func(t testing.TB) dcs.Backend
	// Linked returns a fresh handle on the same store, and the means to disturb the connection
	// between the two, of this handle alone (see Proxy). The suite closes the handle. Nil: the
	// tests of faults are skipped.
	Linked func(t testing.TB) (dcs.Backend, Link)
	// Complete makes it a failure if a test would have to be skipped because the Harness lacks what
	// it needs.
	Complete bool
	// MinTTL is the shortest TTL that the store grants without raising it. The default is one
	// second. Tests of expiry last a few times as long, and run concurrently.
	MinTTL time.Duration
	// Advance moves the store's clock, where it has one of its own, and ends the sessions that are
	// overdue then. Nil: real time.
	Advance func(d time.Duration)
	// Patience is the timeout, on top of TTLs, for an event that a correct store must produce. The
	// default is 30 seconds.
	Patience time.Duration
	// LargeValue is the size of the largest value that the suite writes. The default is 512 KiB.
	LargeValue int
	// NoLeakCheck disables the check for leaked goroutines. Set it if the store runs in this
	// process, or if several suites run concurrently.
	NoLeakCheck bool
}

// Run runs the suite. It returns when all of its tests have ended.
func Run(t *testing.T, h Harness) {
	if h.New == nil {
		t.Fatal("Harness.New is missing")
	}
	if h.MinTTL == 0 {
		h.MinTTL = time.Second
	}
	if h.Patience == 0 {
		h.Patience = 30 * time.Second
	}
	groups := [][]test{
		keyTests, txnTests, sessionTests, watchTests, contextTests, raceTests, clientTests, faultTests, leaseTests,
		namespaceTests,
	}
	for _, tt := range slices.Concat(groups...) {
		if !tt.waits {
			t.Run(tt.name, func(t *testing.T) { h.run(t, tt) })
		}
	}
	t.Run("waiting", func(t *testing.T) { h.runWaiting(t, slices.Concat(groups...)) })
}

// runWaiting runs the tests that wait for time to pass. They use no CPU, so they all run at once,
// unless they share a fake clock. (t.Parallel would run only as many as there are CPUs.)
func (h Harness) runWaiting(t *testing.T, tests []test) {
	h.checkLeaks(t)
	h.NoLeakCheck = true
	var wg sync.WaitGroup
	for _, tt := range tests {
		switch {
		case !tt.waits:
		case h.Advance == nil:
			wg.Go(func() { t.Run(tt.name, func(t *testing.T) { h.run(t, tt) }) })
		case !tt.realTime:
			t.Run(tt.name, func(t *testing.T) { h.run(t, tt) })
		}
	}
	wg.Wait()
}

// test is one subtest; it gets a folder of keys for itself.
type test struct {
	name     string
	run      func(t *testing.T, s *suite)
	waits    bool // it waits for time to pass, and runs concurrently with others
	realTime bool // it is skipped on a fake clock
}

// suite is what one subtest works with.
type suite struct {
	Harness
	ctx    context.Context
	prefix string // of all keys of this subtest, with a slash at the end
}

func (h Harness) run(t *testing.T, tt test) {
	h.checkLeaks(t)
	var id [6]byte
	_, _ = rand.Read(id[:])
	limit := max(12*h.MinTTL, longTTL) + 4*h.Patience
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	tt.run(t, &suite{Harness: h, ctx: ctx, prefix: "/tanist-test/" + hex.EncodeToString(id[:]) + "/"})
}

// checkLeaks checks for leaked goroutines when t ends, after all cleanups that are registered
// later.
func (h Harness) checkLeaks(t *testing.T) {
	if !h.NoLeakCheck {
		old := goleak.IgnoreCurrent()
		t.Cleanup(func() { goleak.VerifyNone(t, old) })
	}
}

// open returns a fresh handle that is closed at the test's end.
func (s *suite) open(t testing.TB) dcs.Backend {
	t.Helper()
	b := s.New(t)
	closeAfter(t, b)
	return b
}

func closeAfter(t testing.TB, b dcs.Backend) {
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close the handle: %v", err)
		}
	})
}

// openLinked returns a fresh handle and its Link. At the test's end the link is healed and the
// handle closed.
func (s *suite) openLinked(t testing.TB) (dcs.Backend, Link) {
	t.Helper()
	if s.Linked == nil {
		if s.Complete {
			t.Fatal("the harness is to be complete, and cannot disturb the way to the store: Linked is missing")
		}
		t.Skip("the harness cannot disturb the way to the store")
	}
	b, link := s.Linked(t)
	closeAfter(t, b)
	t.Cleanup(func() { link(Healthy) })
	return b, link
}

// key is the full name of a key of this subtest.
func (s *suite) key(name string) string { return s.prefix + name }

func (s *suite) read(t testing.TB, b dcs.Backend) dcs.Snapshot {
	t.Helper()
	snap, err := b.Read(s.ctx, s.prefix)
	if err != nil {
		t.Fatalf("read %s: %v", s.prefix, err)
	}
	return snap
}

// get reads one key; nil if it is absent.
func (s *suite) get(t testing.TB, b dcs.Backend, name string) *dcs.Entry {
	t.Helper()
	for _, e := range s.read(t, b).Entries {
		if e.Key == s.key(name) {
			return &e
		}
	}
	return nil
}

// mustApply applies tx. It retries an unconditional write whose outcome is unknown, which can
// happen on a busy machine.
func (s *suite) mustApply(t testing.TB, b dcs.Backend, tx dcs.Txn) dcs.Applied {
	t.Helper()
	a, err := b.Apply(s.ctx, tx)
	for err != nil && len(tx.If) == 0 && errors.Is(err, dcs.ErrUnknown) && s.ctx.Err() == nil {
		a, err = b.Apply(s.ctx, tx)
	}
	if err != nil {
		t.Fatalf("apply %.2000s: %v", fmt.Sprintf("%+v", tx), err)
	}
	return a
}

// put writes one key without conditions.
func (s *suite) put(t testing.TB, b dcs.Backend, name, value string, x dcs.Session) dcs.Applied {
	t.Helper()
	return s.mustApply(t, b, dcs.Txn{Do: []dcs.Write{{Key: s.key(name), Value: []byte(value), Session: x}}})
}

// create writes a new key, and returns its version. Unlike with put, an attempt that arrives after
// its repetition changes nothing.
func (s *suite) create(t testing.TB, b dcs.Backend, name, value string) dcs.Version {
	t.Helper()
	tx := dcs.Txn{
		If: []dcs.Cond{{Key: s.key(name), Absent: true}},
		Do: []dcs.Write{{Key: s.key(name), Value: []byte(value)}},
	}
	for again := false; ; again = true {
		a, err := b.Apply(s.ctx, tx)
		if err == nil {
			return a.Version
		}
		if mayBeMade := errors.Is(err, dcs.ErrUnknown) || again && errors.Is(err, dcs.ErrConflict); !mayBeMade {
			t.Fatalf("create %s: %v", name, err)
		}
		if e := s.get(t, b, name); e != nil {
			return e.Version
		}
	}
}

func (s *suite) delete(t testing.TB, b dcs.Backend, name string) dcs.Applied {
	t.Helper()
	return s.mustApply(t, b, dcs.Txn{Do: []dcs.Write{{Key: s.key(name), Delete: true}}})
}

func (s *suite) session(t testing.TB, b dcs.Backend) dcs.Session {
	t.Helper()
	return s.sessionWithTTL(t, b, s.MinTTL)
}

// longSession opens a session that outlasts the faults of a test.
func (s *suite) longSession(t testing.TB, b dcs.Backend) dcs.Session {
	t.Helper()
	return s.sessionWithTTL(t, b, max(s.MinTTL, time.Minute))
}

func (s *suite) sessionWithTTL(t testing.TB, b dcs.Backend, ttl time.Duration) dcs.Session {
	t.Helper()
	began := time.Now()
	x, err := b.OpenSession(s.ctx, ttl)
	for tries := 1; isCausedByStall(err, began, ttl) && tries < 10; tries++ {
		began = time.Now()
		x, err = b.OpenSession(s.ctx, ttl)
	}
	if err != nil {
		t.Fatalf("open a session of %s: %v", ttl, err)
	}
	if x.ID() == "" || x.TTL() <= 0 {
		t.Fatalf("session has id %q and ttl %s", x.ID(), x.TTL())
	}
	return x
}

// putWithShortSession opens a short session, writes name under it, and renews it once. It returns
// the time from which the TTL counts. It starts over if the machine was too busy to finish within
// the TTL.
func (s *suite) putWithShortSession(t testing.TB, b dcs.Backend, name string) (x dcs.Session, sent time.Time) {
	t.Helper()
	for range 10 {
		opened := time.Now()
		x = s.session(t, b)
		_, err := b.Apply(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key(name), Value: []byte("a"), Session: x}}})
		if err == nil {
			sent = time.Now()
			_, err = x.KeepAlive(s.ctx)
		}
		if err == nil {
			return x, ttlStart(x, sent)
		}
		if !isCausedByStall(err, opened, x.TTL()) {
			t.Fatalf("%s after a session of %s was opened: %v", time.Since(opened), x.TTL(), err)
		}
	}
	t.Fatal("the machine is too busy to keep a session alive")
	return nil, sent
}

// isCausedByStall reports whether a busy machine explains err: d has passed, and the session has
// ended or the store did not reply. A store whose members were stalled elects a new leader, and
// drops the requests in flight.
func isCausedByStall(err error, since time.Time, d time.Duration) bool {
	return time.Since(since) >= d &&
		(errors.Is(err, dcs.ErrSessionLost) || errors.Is(err, dcs.ErrUnknown) || errors.Is(err, dcs.ErrUnavailable))
}

// expectRejected checks that err is target, and that the folder still matches before.
func (s *suite) expectRejected(t testing.TB, b dcs.Backend, before dcs.Snapshot, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got error %v, want %v", err, target)
	}
	if errors.Is(err, dcs.ErrUnknown) {
		t.Fatalf("%v is both definite and unknown", err)
	}
	if got, want := describe(s.read(t, b)), describe(before); got != want {
		t.Fatalf("a refused request changed something:\nbefore\n%s\nafter\n%s", want, got)
	}
}

// await reads after each hint until done returns true.
func (s *suite) await(t testing.TB, b dcs.Backend, what string, done func(dcs.Snapshot) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, s.Patience+3*s.MinTTL)
	defer cancel()
	for {
		hints, err := b.Watch(ctx, s.prefix)
		if err != nil {
			t.Fatalf("watch while waiting until %s: %v", what, err)
		}
		for open := true; open; {
			snap, err := b.Read(ctx, s.prefix)
			if err != nil {
				t.Fatalf("read while waiting until %s: %v", what, err)
			}
			if done(snap) {
				cancel()
				s.awaitWatchClosed(t, hints)
				return
			}
			_, open = <-hints
		}
		if ctx.Err() != nil {
			t.Fatalf("waited %s until %s: no hint came", s.Patience, what)
		}
	}
}

// awaitGone waits until a key has disappeared.
func (s *suite) awaitGone(t testing.TB, b dcs.Backend, name string) {
	t.Helper()
	s.await(t, b, name+" is gone", func(snap dcs.Snapshot) bool { return find(snap, s.key(name)) == nil })
}

func find(snap dcs.Snapshot, key string) *dcs.Entry {
	for i := range snap.Entries {
		if snap.Entries[i].Key == key {
			return &snap.Entries[i]
		}
	}
	return nil
}

// describe renders what a snapshot holds, without its version.
func describe(snap dcs.Snapshot) string {
	var b strings.Builder
	for _, e := range snap.Entries {
		v := string(e.Value)
		if len(v) > 40 {
			v = v[:40] + "..."
		}
		b.WriteString(e.Key + " = " + v + " version " + itoa(e.Version) + " created " + itoa(e.Created) +
			" session " + e.Session + "\n")
	}
	return b.String()
}
