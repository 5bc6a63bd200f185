package adapter_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

var errClosed = errors.New("the backend is closed")

// End cancels the handle's requests with a cause, and Wait waits for them and their goroutines.
func TestEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := adapter.NewLifecycle("store", errClosed)
		ctx, end, err := l.Begin(t.Context(), "watch")
		if err != nil {
			t.Fatal(err)
		}
		var cause error
		l.Go(func() {
			defer end()
			<-ctx.Done()
			cause = context.Cause(ctx)
		})
		synctest.Wait()
		if ctx.Err() != nil {
			t.Fatal("the request has ended before the handle")
		}
		if !l.End() || l.End() {
			t.Error("want true from the first End alone")
		}
		l.Wait()
		if cause != errClosed || l.Context().Err() == nil {
			t.Errorf("the request ended with %v, want %v", cause, errClosed)
		}
	})
}

// A request that cannot begin has certainly had no effect.
func TestBegin(t *testing.T) {
	late, cancel := context.WithCancel(t.Context())
	cancel()
	open, ended := adapter.NewLifecycle("store", errClosed), adapter.NewLifecycle("store", errClosed)
	ended.End()
	for name, c := range map[string]struct {
		life *adapter.Lifecycle
		ctx  context.Context
		want error
	}{
		"the handle is closed":        {ended, t.Context(), errClosed},
		"the caller's time is over":   {open, late, context.Canceled},
		"both, which the handle says": {ended, late, errClosed},
	} {
		_, _, err := c.life.Begin(c.ctx, "read")
		if !errors.Is(err, c.want) || !errors.Is(err, dcs.ErrUnavailable) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	open.Wait()
}

// Hints that nobody takes are merged, and the last change is covered.
func TestUnreadHintsAreMerged(t *testing.T) {
	hints := make(chan dcs.Hint, 2)
	for v := range dcs.Version(5) {
		adapter.SendHint(hints, dcs.Hint{Key: "k", Version: v + 1})
	}
	close(hints)
	var got []dcs.Hint
	for h := range hints {
		got = append(got, h)
	}
	if diff := cmp.Diff([]dcs.Hint{{Version: 4}, {Version: 5}}, got); diff != "" {
		t.Errorf("want -, got +:\n%s", diff)
	}
}
