package dcstest

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
)

// These tests pass with and without the optional interfaces for a namespace.
var namespaceTests = []test{
	{name: "namespace/scopes", run: testScopes},
	{name: "namespace/watch", run: testWatchNamespace},
}

func testScopes(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	expect := func(want ...string) {
		t.Helper()
		if got, err := dcs.Scopes(s.ctx, b, s.prefix); err != nil || !slices.Equal(got, want) {
			t.Fatalf("scopes %q, %v; want %q", got, err, want)
		}
		s.expectKeysAsRead(t, b, s.prefix)
		s.expectKeysAsRead(t, b, s.key("a/"))
	}
	expect()
	for _, key := range []string{"b/members/m", "a/config", "a/nested/leader", "a-b/config"} {
		s.put(t, a, key, "{}", nil)
	}
	s.put(t, a, "c/initialize", "", nil) // empty, as a folder is in some stores
	expect("a", "a-b", "a/nested", "b", "c")
	s.delete(t, a, "b/members/m")
	expect("a", "a-b", "a/nested", "c")
}

// expectKeysAsRead checks a dcs.KeyLister against Read.
func (s *suite) expectKeysAsRead(t *testing.T, b dcs.Backend, prefix string) {
	t.Helper()
	l, ok := b.(dcs.KeyLister)
	if !ok {
		return
	}
	snap, err := b.Read(s.ctx, prefix)
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, e := range snap.Entries {
		want = append(want, e.Key)
	}
	if got, err := l.Keys(s.ctx, prefix); err != nil || !slices.Equal(got, want) {
		t.Fatalf("keys below %s: %q, %v; a read has %q", prefix, got, err, want)
	}
}

// testWatchNamespace makes more changes than an ordinary watch holds, before it takes a hint.
func testWatchNamespace(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	w, ok := b.(dcs.NamespaceWatcher)
	if !ok {
		return // callers use Watch, which has its own tests
	}
	hints, err := w.WatchNamespace(ctx, s.prefix)
	if err != nil {
		t.Fatal(err)
	}
	unseen := map[string]bool{}
	for i := range 10 {
		var tx dcs.Txn
		for j := range 10 {
			key := s.key(fmt.Sprintf("c%d/members/m%d", i, j))
			tx.Do, unseen[key] = append(tx.Do, dcs.Write{Key: key, Value: []byte(key)}), true
		}
		s.mustApply(t, a, tx)
	}
	for len(unseen) > 0 {
		h, open := <-hints
		switch {
		case !open && ctx.Err() == nil:
			return // a store may lose a watch, as when its leader changes
		case h.Key == "":
			t.Fatalf("the hints of %d keys were merged, or did not come", len(unseen))
		case h.Value != nil && (!h.Put || string(h.Value) != h.Key):
			t.Fatalf("hint %+v has the wrong value, or is no put", h)
		}
		delete(unseen, h.Key)
	}
	s.delete(t, a, "c0/members/m0")
	s.awaitHint(t, hints, "c0/members/m0", 0)
	cancel()
	s.awaitWatchClosed(t, hints)
}
