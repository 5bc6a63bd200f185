package dcstest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

var watchTests = []test{
	{name: "watch/put-delete-end-of-session", run: testWatchChanges},
	{name: "watch/each-change-after-the-call", run: testWatchFromCall},
	{name: "watch/expiry", run: testWatchExpiry, waits: true},
	{name: "watch/other-folders-are-silent", run: testWatchPrefix},
	{name: "watch/prefix-is-literal", run: testWatchLiteralPrefix},
	{name: "watch/each-change-as-it-is", run: testWatchEachChange},
	{name: "watch/hint-follows-its-change", run: testHintFollowsChange},
	{name: "watch/merged-but-not-lost", run: testWatchMerged},
	{name: "watch/closed-with-its-context", run: testWatchClosed},
	{name: "watch/closed-with-its-handle", run: testWatchHandleClosed},
}

// expectHint waits for a hint that covers a key.
func (s *suite) expectHint(t testing.TB, hints <-chan dcs.Hint, name string) {
	t.Helper()
	s.expectHintSince(t, hints, name, 0)
}

// expectHintSince is like expectHint, but skips hints with a version older than v.
func (s *suite) expectHintSince(t testing.TB, hints <-chan dcs.Hint, name string, v dcs.Version) {
	t.Helper()
	if !s.awaitHint(t, hints, name, v) {
		t.Fatalf("the watch was closed while waiting for a hint of %s", name)
	}
}

// awaitHint waits for a hint that covers a key, not older than v. It returns false if the watch is
// closed: a store may lose one, as when its leader changes.
func (s *suite) awaitHint(t testing.TB, hints <-chan dcs.Hint, name string, v dcs.Version) bool {
	t.Helper()
	limit := time.NewTimer(s.Patience + 3*s.MinTTL)
	defer limit.Stop()
	for {
		select {
		case h, ok := <-hints:
			if !ok {
				return false
			}
			if (h.Key == "" || h.Key == s.key(name)) && (h.Version == 0 || h.Version >= v) {
				return true
			}
			if h.Key != "" && !strings.HasPrefix(h.Key, s.prefix) {
				t.Fatalf("hint of %q, outside of %q", h.Key, s.prefix)
			}
		case <-limit.C:
			t.Fatalf("no hint of %s", name)
			return false
		}
	}
}

func (s *suite) watch(t testing.TB, b dcs.Backend) <-chan dcs.Hint {
	t.Helper()
	ctx, cancel := context.WithCancel(s.ctx)
	hints, err := b.Watch(ctx, s.prefix)
	if err != nil {
		cancel()
		t.Fatalf("watch: %v", err)
	}
	t.Cleanup(func() { cancel(); s.awaitWatchClosed(t, hints) })
	return hints
}

func testWatchChanges(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	s.put(t, a, "config", "{}", nil)
	hints := s.watch(t, b)
	s.put(t, a, "leader", "a", nil)
	s.expectHint(t, hints, "leader")
	s.put(t, a, "config", `{"ttl":30}`, nil)
	s.expectHint(t, hints, "config")
	s.delete(t, a, "leader")
	s.expectHint(t, hints, "leader")
	x := s.longSession(t, a)
	s.put(t, a, "members/a", "{}", x)
	s.expectHint(t, hints, "members/a")
	if err := x.Close(s.ctx); err != nil {
		t.Fatal(err)
	}
	s.expectHint(t, hints, "members/a")
	s.put(t, a, "a/folder/of/folders", "1", nil)
	s.expectHint(t, hints, "a/folder/of/folders")
}

// testWatchExpiry checks that a session's expiry is reported like any other change.
func testWatchExpiry(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	hints := s.watch(t, b)
	y, _ := s.putWithShortSession(t, a, "members/b")
	if !s.awaitHint(t, hints, "members/b", 0) {
		hints = s.watch(t, b)
	}
	if s.Advance != nil {
		s.Advance(y.TTL())
	}
	for s.get(t, b, "members/b") != nil { // a change may be reported more than once
		if !s.awaitHint(t, hints, "members/b", 0) {
			hints = s.watch(t, b) // and read again
		}
	}
}

// testWatchFromCall checks that a change right after the call of Watch is always reported, so that
// restarting a watch leaves no gap.
func testWatchFromCall(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	for i := range 20 {
		ctx, cancel := context.WithCancel(s.ctx)
		hints, err := b.Watch(ctx, s.prefix)
		if err != nil {
			t.Fatal(err)
		}
		name := fmt.Sprintf("members/m%d", i%3)
		if i%2 == 0 {
			s.put(t, a, name, fmt.Sprint(i), nil)
		} else {
			s.delete(t, a, name) // no change if the key is absent, so write it too
			s.put(t, a, name, fmt.Sprint(i), nil)
		}
		s.expectHint(t, hints, name)
		cancel()
		s.awaitWatchClosed(t, hints)
	}
}

func testWatchPrefix(t *testing.T, s *suite) {
	b := s.open(t)
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	hints, err := b.Watch(ctx, s.prefix+"in/")
	if err != nil {
		t.Fatal(err)
	}
	s.put(t, b, "out", "1", nil)
	s.put(t, b, "in/k", "1", nil)
	for h := range hints {
		if h.Key == s.key("out") {
			t.Fatal("hint of a key beside the folder")
		}
		if h.Key == "" || h.Key == s.key("in/k") {
			break
		}
	}
	cancel()
	s.awaitWatchClosed(t, hints)
}

func testWatchLiteralPrefix(t *testing.T, s *suite) {
	b := s.open(t)
	watched := *s
	watched.prefix = s.key(similarFolders[0])
	hints := watched.watch(t, b)
	for _, folder := range similarFolders[1:] {
		s.put(t, b, folder+"leader", "1", nil)
	}
	last := watched.put(t, b, "leader", "1", nil)
	watched.awaitHint(t, hints, "leader", last.Version) // it fails on a hint of another folder
}

// testWatchEachChange checks that each write of each transaction gets a hint, and that the hint
// shows this write and not an earlier one. Nodes use the value in a hint in place of a read.
func testWatchEachChange(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	hints := s.watch(t, b)
	for round := range 40 {
		value := fmt.Append(nil, round)
		tx := dcs.Txn{Do: []dcs.Write{
			{Key: s.key("status"), Value: value},
			{Key: s.key("members/a"), Value: value},
			{Key: s.key("leader"), Value: value},
		}}
		if !s.awaitHintsOf(t, hints, tx.Do, s.mustApply(t, a, tx).Version) {
			hints = s.watch(t, b)
		}
	}
}

// awaitHintsOf waits until hints have covered all writes of version v. It returns false if the
// watch is closed.
func (s *suite) awaitHintsOf(t *testing.T, hints <-chan dcs.Hint, writes []dcs.Write, v dcs.Version) bool {
	t.Helper()
	limit := time.NewTimer(s.Patience)
	defer limit.Stop()
	for unseen := slices.Clone(writes); len(unseen) > 0; {
		select {
		case h, ok := <-hints:
			if !ok {
				return false
			}
			unseen = slices.DeleteFunc(unseen, func(w dcs.Write) bool { return covers(h, w, v) })
		case <-limit.C:
			t.Fatalf("no hint, or only an outdated one, of %s = %s at version %d", unseen[0].Key, unseen[0].Value, v)
		}
	}
	return true
}

// covers reports whether h may be the hint of w, which was written at version v.
func covers(h dcs.Hint, w dcs.Write, v dcs.Version) bool {
	isCurrent := (h.Version == 0 || h.Version >= v) && (h.Value == nil || bytes.Equal(h.Value, w.Value))
	return h.Key == "" || h.Key == w.Key && isCurrent
}

// testHintFollowsChange reads after each hint, as a node does. If the only hint came before the
// change could be read, the node would miss the change.
func testHintFollowsChange(t *testing.T, s *suite) {
	a, b := s.open(t), s.open(t)
	hints := s.watch(t, b)
	var writer sync.WaitGroup
	defer writer.Wait()
	for round := range 10 {
		name := fmt.Sprint("k", round)
		writer.Go(func() {
			tx := dcs.Txn{Do: []dcs.Write{{Key: s.key(name), Value: []byte("1")}}}
			_, err := a.Apply(s.ctx, tx)
			for errors.Is(err, dcs.ErrUnknown) && s.ctx.Err() == nil {
				_, err = a.Apply(s.ctx, tx)
			}
			if err != nil {
				t.Errorf("write %s: %v", name, err)
			}
		})
		for isRead := false; !isRead; isRead = s.get(t, b, name) != nil {
			if !s.awaitHint(t, hints, name, 0) {
				hints = s.watch(t, b)
			}
		}
		writer.Wait()
	}
}

// testWatchMerged writes far more than the reader consumes. The reader must still learn that the
// last key has changed. It repeats that, because hints may be lost only occasionally.
func testWatchMerged(t *testing.T, s *suite) {
	b := s.open(t)
	hints := s.watch(t, b)
	for round := range 20 {
		value := []byte(fmt.Sprint(round))
		var many dcs.Txn
		for i := range 30 {
			many.Do = append(many.Do, dcs.Write{Key: s.key(fmt.Sprintf("k%d", i)), Value: value})
		}
		s.mustApply(t, b, many)
		for i := range 3 {
			s.put(t, b, fmt.Sprintf("k%d", i), fmt.Sprint(i), nil)
		}
		last := s.put(t, b, fmt.Sprintf("last%d", round), "1", nil)
		s.expectHintSince(t, hints, fmt.Sprintf("last%d", round), last.Version)
	}
}

func testWatchClosed(t *testing.T, s *suite) {
	b := s.open(t)
	ctx, cancel := context.WithCancel(s.ctx)
	hints, err := b.Watch(ctx, s.prefix)
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	s.awaitWatchClosed(t, hints)
	s.put(t, b, "k", "1", nil) // the handle still works
}

func testWatchHandleClosed(t *testing.T, s *suite) {
	b := s.New(t)
	hints, err := b.Watch(s.ctx, s.prefix)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	s.awaitWatchClosed(t, hints)
}

// awaitWatchClosed waits for a watch to be closed.
func (s *suite) awaitWatchClosed(t testing.TB, hints <-chan dcs.Hint) {
	t.Helper()
	limit := time.NewTimer(s.Patience)
	defer limit.Stop()
	for {
		select {
		case _, ok := <-hints:
			if !ok {
				return
			}
		case <-limit.C:
			t.Error("the watch was not closed")
			return
		}
	}
}
