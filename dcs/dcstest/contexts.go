package dcstest

import (
	"context"
	"errors"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

var contextTests = []test{
	{name: "context/cancelled", run: testCancelled},
	{name: "context/closed-handle", run: testClosedHandle},
}

// expectNotServed checks that err is ErrUnavailable or ErrUnknown, and does not claim a definite
// reply from the store.
func expectNotServed(t testing.TB, what string, err error) {
	t.Helper()
	switch {
	case err == nil:
		t.Errorf("%s: no error", what)
	case errors.Is(err, dcs.ErrConflict), errors.Is(err, dcs.ErrSessionLost):
		t.Errorf("%s: %v: but the store was not asked", what, err)
	case !errors.Is(err, dcs.ErrUnavailable) && !errors.Is(err, dcs.ErrUnknown):
		t.Errorf("%s: %v is neither ErrUnavailable nor ErrUnknown", what, err)
	}
}

// testCancelled checks that each method returns at once and has no effect if its context has ended.
func testCancelled(t *testing.T, s *suite) {
	b := s.open(t)
	x := s.longSession(t, b)
	s.put(t, b, "k", "v", x)
	before := s.read(t, b)
	ctx, cancel := context.WithCancel(s.ctx)
	cancel()
	_, err := b.Read(ctx, s.prefix)
	expectNotServed(t, "Read", err)
	_, err = b.Apply(ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("k"), Value: []byte("w")}}})
	expectNotServed(t, "Apply", err)
	_, err = b.OpenSession(ctx, s.MinTTL)
	expectNotServed(t, "OpenSession", err)
	_, err = x.KeepAlive(ctx)
	expectNotServed(t, "KeepAlive", err)
	_, err = x.Confirm(ctx, dcs.Txn{If: []dcs.Cond{{Key: s.key("k"), Session: x.ID()}}})
	expectNotServed(t, "Confirm", err)
	expectNotServed(t, "Close of a session", x.Close(ctx))
	if hints, err := b.Watch(ctx, s.prefix); err == nil {
		s.awaitWatchClosed(t, hints) // either form is right
	} else {
		expectNotServed(t, "Watch", err)
	}
	if got, want := describe(s.read(t, b)), describe(before); got != want {
		t.Fatalf("requests that were cancelled before they were made changed something:\nbefore\n%s\nafter\n%s",
			want, got)
	}
}

func testClosedHandle(t *testing.T, s *suite) {
	b := s.New(t)
	x := s.longSession(t, b)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := b.Read(s.ctx, s.prefix)
	expectNotServed(t, "Read", err)
	_, err = b.Apply(s.ctx, dcs.Txn{Do: []dcs.Write{{Key: s.key("k"), Value: []byte("w")}}})
	expectNotServed(t, "Apply", err)
	_, err = x.KeepAlive(s.ctx)
	expectNotServed(t, "KeepAlive", err)
}
