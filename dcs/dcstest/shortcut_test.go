package dcstest_test

import (
	"bytes"
	"context"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// TestShortcuts shows that the suite detects each of shortcuts.
//
//evidence:contract
func TestShortcuts(t *testing.T) { runMutants(t, shortcuts) }

var prefixTests = []string{"keys/prefix-is-literal", "watch/prefix-is-literal"}

// shortcuts are defects that come easily to a backend on a database or a cache.
var shortcuts = map[string]mutant{
	"a prefix ignores case": {func(b *brokenBackend, _ *memory.Store) {
		b.isBelow = func(key, prefix string) bool {
			return strings.HasPrefix(strings.ToLower(key), strings.ToLower(prefix))
		}
	}, prefixTests},
	"a prefix is a pattern of LIKE": {func(b *brokenBackend, _ *memory.Store) {
		b.isBelow = func(key, prefix string) bool {
			pattern := strings.NewReplacer("_", ".", "%", ".*").Replace(regexp.QuoteMeta(prefix))
			return regexp.MustCompile("^" + pattern).MatchString(key)
		}
	}, prefixTests},
	"a prefix loses its last slash": {func(b *brokenBackend, _ *memory.Store) {
		b.isBelow = func(key, prefix string) bool { return strings.HasPrefix(key, strings.TrimSuffix(prefix, "/")) }
	}, prefixTests},
	"the ttl is capped in silence": {func(b *brokenBackend, _ *memory.Store) {
		b.grantedTTL = func(ttl time.Duration) time.Duration { return min(ttl, 10*time.Second) }
	}, []string{"waiting/session/long-ttl-is-kept"}},
	"a read is one page": {func(b *brokenBackend, _ *memory.Store) {
		b.read = func(s dcs.Snapshot) dcs.Snapshot { s.Entries = s.Entries[:min(len(s.Entries), 1000)]; return s }
	}, []string{"keys/many"}},
	"keys are sorted by a locale": {func(b *brokenBackend, _ *memory.Store) {
		b.read = func(s dcs.Snapshot) dcs.Snapshot {
			slices.SortStableFunc(s.Entries, func(x, y dcs.Entry) int {
				return strings.Compare(strings.ToLower(x.Key), strings.ToLower(y.Key))
			})
			return s
		}
	}, []string{"keys/sorted-by-bytes"}},
	"an equal value is not written": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = func(tx dcs.Txn) []dcs.Txn {
			tx.Do = slices.DeleteFunc(slices.Clone(tx.Do), func(w dcs.Write) bool {
				s, _ := b.Backend.Read(context.Background(), w.Key)
				return !w.Delete && w.Session == nil && len(s.Entries) > 0 && bytes.Equal(s.Entries[0].Value, w.Value)
			})
			return []dcs.Txn{tx}
		}
	}, []string{"keys/equal-value-is-a-write"}},
	"close ends the sessions": {func(b *brokenBackend, s *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			b.beforeClose = func() { s.EndSession(x.ID()) }
			return x
		}
	}, []string{"waiting/session/outlives-its-handle"}},
	"one hint in fifty is dropped": {func(b *brokenBackend, _ *memory.Store) {
		n := 0
		b.hints = relay(func(out chan dcs.Hint, h dcs.Hint) {
			if n++; n%50 != 0 {
				out <- h
			}
		})
	}, []string{"watch/each-change-as-it-is"}},
	"a transaction has one hint": {func(b *brokenBackend, _ *memory.Store) {
		var last dcs.Version
		b.hints = relay(func(out chan dcs.Hint, h dcs.Hint) {
			if h.Version != last {
				out <- h
			}
			last = h.Version
		})
	}, []string{"watch/each-change-as-it-is"}},
	"a hint has the previous value": {func(b *brokenBackend, _ *memory.Store) {
		values := map[string][]byte{}
		b.hints = relay(func(out chan dcs.Hint, h dcs.Hint) {
			h.Value, values[h.Key] = values[h.Key], h.Value
			out <- h
		})
	}, []string{"watch/each-change-as-it-is"}},
	"a hint is sent before the commit": {hintBeforeCommit, []string{"watch/hint-follows-its-change"}},
}

// earlyHints is the latest watch of any handle with the defect hintBeforeCommit.
var earlyHints atomic.Pointer[chan dcs.Hint]

func hintBeforeCommit(b *brokenBackend, _ *memory.Store) {
	b.hints = func(ctx context.Context, in <-chan dcs.Hint) chan dcs.Hint {
		out := relay(func(chan dcs.Hint, dcs.Hint) {})(ctx, in)
		earlyHints.Store(&out)
		return out
	}
	b.tx = func(tx dcs.Txn) []dcs.Txn {
		*earlyHints.Load() <- dcs.Hint{Key: tx.Do[0].Key}
		<-time.After(50 * time.Millisecond) // the latency of a commit
		return []dcs.Txn{tx}
	}
}
