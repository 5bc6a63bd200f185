package dcstest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/dcstest"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// ExampleRun shows the whole of a backend's conformance test.
func ExampleRun() {
	test := func(t *testing.T) {
		store := memory.New(memory.Options{})
		dcstest.Run(t, dcstest.Harness{
			New:    func(testing.TB) dcs.Backend { return store.Backend() },
			MinTTL: 200 * time.Millisecond,
		})
	}
	_ = test // in a test file, this is func TestConformance(t *testing.T)
}

// brokenBackend is a store with one defect. Each hook may replace what the healthy store does.
type brokenBackend struct {
	dcs.Backend
	tx           func(dcs.Txn) []dcs.Txn                              // what Apply and Confirm really do, in turn
	session      func(dcs.Session) dcs.Session                        // what OpenSession really returns
	read         func(dcs.Snapshot) dcs.Snapshot                      // what Read really returns
	hints        func(context.Context, <-chan dcs.Hint) chan dcs.Hint // what Watch really sends
	errs         func(error) error                                    // how Apply really fails
	retryUnknown bool                                                 // Apply is repeated until its outcome is known
	afterApply   func()                                               // called after each Apply
	isBelow      func(key, prefix string) bool                        // how Read and Watch match a prefix
	grantedTTL   func(time.Duration) time.Duration                    // what OpenSession asks of the store
	beforeClose  func()
}

func (b *brokenBackend) Apply(ctx context.Context, tx dcs.Txn) (a dcs.Applied, err error) {
	txs := []dcs.Txn{tx}
	if b.tx != nil {
		txs = b.tx(tx)
	}
	for n, tx := range txs {
		if n > 0 {
			<-time.After(time.Millisecond) // the latency of a real store
		}
		if a, err = b.Backend.Apply(ctx, unwrap(tx)); err != nil {
			break
		}
	}
	if b.afterApply != nil {
		b.afterApply()
	}
	if b.errs != nil {
		err = b.errs(err)
	}
	if b.retryUnknown && errors.Is(err, dcs.ErrUnknown) && ctx.Err() == nil {
		<-time.After(time.Millisecond)
		return b.Apply(ctx, tx)
	}
	return a, err
}

// unwrap gives the store its own sessions.
func unwrap(tx dcs.Txn) dcs.Txn {
	tx.Do = slices.Clone(tx.Do)
	for i, w := range tx.Do {
		if d, ok := w.Session.(*brokenSession); ok {
			tx.Do[i].Session = d.Session
		}
	}
	return tx
}

func (b *brokenBackend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	if b.grantedTTL != nil {
		x, err := b.Backend.OpenSession(ctx, b.grantedTTL(ttl))
		return &brokenSession{Session: x, ttl: ttl}, err
	}
	x, err := b.Backend.OpenSession(ctx, ttl)
	if err == nil && b.session != nil {
		x = b.session(x)
	}
	return x, err
}

func (b *brokenBackend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	if b.isBelow != nil {
		s, err := b.Backend.Read(ctx, "/")
		s.Entries = slices.DeleteFunc(s.Entries, func(e dcs.Entry) bool { return !b.isBelow(e.Key, prefix) })
		return s, err
	}
	s, err := b.Backend.Read(ctx, prefix)
	if err == nil && b.read != nil {
		s = b.read(s)
	}
	return s, err
}

func (b *brokenBackend) Watch(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	if b.isBelow != nil {
		in, err := b.Backend.Watch(ctx, "/")
		return relay(func(out chan dcs.Hint, h dcs.Hint) {
			if h.Key == "" || b.isBelow(h.Key, prefix) {
				out <- h
			}
		})(ctx, in), err
	}
	in, err := b.Backend.Watch(ctx, prefix)
	if err != nil || b.hints == nil {
		return in, err
	}
	return b.hints(ctx, in), nil
}

func (b *brokenBackend) Close() error {
	if b.beforeClose != nil {
		b.beforeClose()
	}
	return b.Backend.Close()
}

// brokenSession is a session whose methods can be overridden.
type brokenSession struct {
	dcs.Session
	keepAlive func() (dcs.Version, error)
	confirm   func(context.Context, dcs.Txn) (dcs.Applied, error)
	close     func() error
	ttl       time.Duration
}

func (d *brokenSession) KeepAlive(ctx context.Context) (dcs.Version, error) {
	if d.keepAlive != nil {
		return d.keepAlive()
	}
	return d.Session.KeepAlive(ctx)
}

func (d *brokenSession) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	if d.confirm != nil {
		return d.confirm(ctx, tx)
	}
	return d.Session.Confirm(ctx, unwrap(tx))
}

func (d *brokenSession) Close(ctx context.Context) error {
	if d.close != nil {
		return d.close()
	}
	return d.Session.Close(ctx)
}

func (d *brokenSession) TTL() time.Duration {
	if d.ttl != 0 {
		return d.ttl
	}
	return d.Session.TTL()
}

// mapConds changes a copy of every condition.
func mapConds(change func(*dcs.Cond)) func(dcs.Txn) []dcs.Txn {
	return func(tx dcs.Txn) []dcs.Txn {
		conds := append([]dcs.Cond(nil), tx.If...)
		for i := range conds {
			change(&conds[i])
		}
		return []dcs.Txn{{If: conds, Do: tx.Do}}
	}
}

// mutant is a defect, and the tests that must find it.
type mutant struct {
	mutate     func(b *brokenBackend, s *memory.Store)
	detectedBy []string
}

// worstMutants are the six most dangerous defects of a backend.
var worstMutants = map[string]mutant{
	// A renewal soon after another one gets the earlier reply, as in client libraries that limit
	// the rate of keepalives.
	"renewal dated from the reply": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			replied := time.Time{}
			return &brokenSession{Session: x, keepAlive: func() (v dcs.Version, err error) {
				if time.Since(replied) > x.TTL() {
					v, err = x.KeepAlive(context.Background())
					replied = time.Now()
				}
				return v, err
			}}
		}
	}, []string{"waiting/session/lives-exactly-while-kept-alive"}},
	"conflict for unknown": {func(b *brokenBackend, _ *memory.Store) {
		b.errs = func(err error) error { return replaceError(err, dcs.ErrUnknown, dcs.ErrConflict) }
	}, []string{"waiting/fault/unknown-is-no-conflict", "waiting/fault/lost-replies"}},
	// Incarnations are compared by their values.
	"ABA": {func(b *brokenBackend, _ *memory.Store) {
		values := map[dcs.Version][]byte{}
		b.read = func(s dcs.Snapshot) dcs.Snapshot {
			for _, e := range s.Entries {
				values[e.Created], values[e.Version] = e.Value, e.Value
			}
			return s
		}
		b.tx = mapConds(func(c *dcs.Cond) {
			if v := max(c.Created, c.Version); v != 0 {
				c.Created, c.Version, c.Value = 0, 0, values[v]
			}
		})
	}, []string{"txn/aba"}},
	"early expiry": {func(b *brokenBackend, s *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			end := time.AfterFunc(x.TTL()*2/3, func() { s.EndSession(x.ID()) })
			return &brokenSession{Session: x, keepAlive: func() (dcs.Version, error) {
				end.Reset(x.TTL() * 2 / 3)
				return x.KeepAlive(context.Background())
			}}
		}
	}, []string{
		"waiting/session/lives-exactly-while-kept-alive",
		"waiting/fault/expiry-behind-a-cut",
		"waiting/race/linearizable-with-leases",
	}},
	"watch lost in silence": {func(b *brokenBackend, _ *memory.Store) {
		b.hints = func(ctx context.Context, in <-chan dcs.Hint) chan dcs.Hint {
			out := make(chan dcs.Hint, 1000)
			go func() {
				defer close(out)
				for h := range in {
					out <- h
				}
				<-ctx.Done()
			}()
			return out
		}
	}, []string{"waiting/fault/watch-is-not-lost-in-silence"}},
	// A cache that only the handle's own writes invalidate.
	"stale read": {func(b *brokenBackend, _ *memory.Store) {
		var cache *dcs.Snapshot
		var mu sync.Mutex
		b.read = func(s dcs.Snapshot) dcs.Snapshot {
			mu.Lock()
			defer mu.Unlock()
			if cache == nil {
				cache = &s
			}
			return *cache
		}
		b.afterApply = func() {
			mu.Lock()
			defer mu.Unlock()
			cache = nil
		}
	}, []string{"keys/read-sees-what-was-written", "race/linearizable"}},
}

// replaceError returns becomes if err matches is, and err otherwise.
func replaceError(err, is, becomes error) error {
	if errors.Is(err, is) {
		return becomes
	}
	return err
}

// mutants are other defects that real adapters have had, or nearly had.
var mutants = map[string]mutant{
	"creation is not compared": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = mapConds(func(c *dcs.Cond) { c.Created = 0 })
	}, []string{"txn/each-condition", "txn/aba"}},
	"version is not compared": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = mapConds(func(c *dcs.Cond) { c.Version = 0 })
	}, []string{"txn/each-condition"}},
	"session is not compared": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = mapConds(func(c *dcs.Cond) { c.Session = "" })
	}, []string{"txn/each-condition"}},
	"empty value is any value": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = mapConds(func(c *dcs.Cond) {
			if len(c.Value) == 0 {
				c.Value = nil
			}
		})
	}, []string{"txn/each-condition"}},
	"only the first condition counts": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = func(tx dcs.Txn) []dcs.Txn { return []dcs.Txn{{If: tx.If[:min(1, len(tx.If))], Do: tx.Do}} }
	}, []string{"txn/all-or-nothing"}},
	"a leader's life is taken from its session": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = mapConds(func(c *dcs.Cond) {
			if c.Session != "" {
				c.Created, c.Value = 0, nil
			}
		})
	}, []string{"txn/while-the-leader-key-lives"}},
	"keys are written one by one": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = func(tx dcs.Txn) []dcs.Txn {
			var all []dcs.Txn
			for _, w := range tx.Do {
				all = append(all, dcs.Txn{If: tx.If, Do: []dcs.Write{w}})
				tx.If = nil
			}
			return append(all, dcs.Txn{If: tx.If})
		}
	}, []string{"txn/several-keys-one-version"}},
	"check, then write": {func(b *brokenBackend, _ *memory.Store) {
		b.tx = func(tx dcs.Txn) []dcs.Txn { return []dcs.Txn{{If: tx.If}, {Do: tx.Do}} }
	}, []string{"race/one-winner", "race/linearizable"}},
	"a conflict is called unknown": {func(b *brokenBackend, _ *memory.Store) {
		b.errs = func(err error) error { return replaceError(err, dcs.ErrConflict, dcs.ErrUnknown) }
	}, []string{"txn/create-only"}},
	"a cancelled request is called a conflict": {func(b *brokenBackend, _ *memory.Store) {
		b.errs = func(err error) error { return replaceError(err, context.Canceled, dcs.ErrConflict) }
	}, []string{"context/cancelled"}},
	"a request is repeated, and the second answer believed": {func(b *brokenBackend, _ *memory.Store) {
		b.retryUnknown = true
	}, []string{"waiting/fault/repeated-is-no-conflict"}},
	"a write whose answer was lost had no effect": {func(b *brokenBackend, _ *memory.Store) {
		b.errs = func(err error) error { return replaceError(err, dcs.ErrUnknown, dcs.ErrUnavailable) }
	}, []string{"waiting/fault/lost-replies", "waiting/fault/unknown-is-no-conflict"}},
	"a store that cannot be asked has lost the session": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, keepAlive: func() (dcs.Version, error) {
				v, err := x.KeepAlive(context.Background())
				return v, replaceError(err, dcs.ErrUnavailable, dcs.ErrSessionLost)
			}}
		}
	}, []string{"waiting/fault/cut"}},
	"keepalive says yes to a lost session": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, keepAlive: func() (dcs.Version, error) {
				_, _ = x.KeepAlive(context.Background())
				return 0, nil
			}}
		}
	}, []string{"session/close-deletes", "waiting/fault/expiry-behind-a-cut"}},
	"keepalive does nothing": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, keepAlive: func() (dcs.Version, error) { return 0, nil }}
		}
	}, []string{"waiting/session/lives-exactly-while-kept-alive"}},
	"a session is renewed behind its owner's back": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			go func() {
				for range time.Tick(x.TTL() / 3) {
					_, _ = x.KeepAlive(context.Background())
				}
			}()
			return x
		}
	}, []string{"waiting/session/lives-exactly-while-kept-alive"}},
	"confirm trusts the session alone": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, confirm: func(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
				v, err := x.KeepAlive(ctx)
				return dcs.Applied{Version: v}, err
			}}
		}
	}, []string{"session/confirm-is-definite-about-a-deleted-key"}},
	"confirm does not prolong": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, confirm: b.Apply}
		}
	}, []string{"waiting/session/confirm-prolongs"}},
	"the ttl is longer than what the store granted": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session { return &brokenSession{Session: x, ttl: 2 * x.TTL()} }
	}, []string{"waiting/fault/expiry-behind-a-cut", "waiting/race/linearizable-with-leases"}},
	"close leaves the keys": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			return &brokenSession{Session: x, close: func() error { return nil }}
		}
	}, []string{"session/close-deletes"}},
	"reads are not sorted": {func(b *brokenBackend, _ *memory.Store) {
		b.read = func(s dcs.Snapshot) dcs.Snapshot { slices.Reverse(s.Entries); return s }
	}, []string{"keys/sorted-and-exact-prefix"}},
	"hints are lost when the reader is slow": {func(b *brokenBackend, _ *memory.Store) {
		b.hints = relay(func(out chan dcs.Hint, h dcs.Hint) {
			select {
			case out <- h:
			default:
			}
		})
	}, []string{"watch/merged-but-not-lost"}},
	"a watch outlives its context": {func(b *brokenBackend, _ *memory.Store) {
		b.hints = func(_ context.Context, in <-chan dcs.Hint) chan dcs.Hint {
			out := make(chan dcs.Hint, 1000)
			go func() {
				for h := range in {
					out <- h
				}
			}()
			return out
		}
	}, []string{"watch/closed-with-its-context"}},
	"a goroutine is forgotten": {func(b *brokenBackend, _ *memory.Store) {
		b.session = func(x dcs.Session) dcs.Session {
			go func() { select {} }()
			return x
		}
	}, []string{"session/close-deletes"}},
}

func relay(send func(chan dcs.Hint, dcs.Hint)) func(context.Context, <-chan dcs.Hint) chan dcs.Hint {
	return func(_ context.Context, in <-chan dcs.Hint) chan dcs.Hint {
		out := make(chan dcs.Hint, 4)
		go func() {
			defer close(out)
			for h := range in {
				send(out, h)
			}
		}()
		return out
	}
}

// TestTwins shows that each of worstMutants fails the tests that are meant to detect it.
//
//evidence:risk9
//evidence:contract
func TestTwins(t *testing.T) { runMutants(t, worstMutants) }

// TestMutants shows the same for the other defects.
//
//evidence:contract
func TestMutants(t *testing.T) { runMutants(t, mutants) }

// runMutants runs each test that must detect a defect on a store that has it. The expected failure
// cannot be undone within this process, so each test runs in its own child process.
func runMutants(t *testing.T, mutants map[string]mutant) {
	if name := os.Getenv("DCSTEST_MUTANT"); name != "" {
		runOn(t, 2*time.Second, mutants[name].mutate)
		return
	}
	if testing.Short() {
		t.Skip("starts a process for each defect")
	}
	for name, m := range mutants {
		for _, by := range m.detectedBy {
			t.Run(name+" by "+path.Base(by), func(t *testing.T) { t.Parallel(); mustFail(t, name, by) })
		}
	}
}

// mustFail fails unless exactly the test by fails on the mutant.
func mustFail(t *testing.T, name, by string) {
	top, _, _ := strings.Cut(t.Name(), "/")
	pattern := "^" + top + "$"
	for part := range strings.SplitSeq(by, "/") {
		pattern += "/^" + part + "$"
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+pattern, "-test.v", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), "DCSTEST_MUTANT="+name)
	out, err := cmd.CombinedOutput()
	var exitErr *exec.ExitError
	if !errors.As(err, &exitErr) || !strings.Contains(string(out), "--- FAIL: "+top+"/"+by+" (") {
		t.Fatalf("not found by %s: %v\n%s", by, err, out)
	}
	if strings.Contains(string(out), "panic:") {
		t.Fatalf("it panicked instead of failing a test:\n%s", out)
	}
}

// TestNoMutant runs the whole suite on the same wrapper without a defect, to show that the wrapper
// itself causes no failure.
//
//evidence:contract
func TestNoMutant(t *testing.T) { runOn(t, time.Minute, func(*brokenBackend, *memory.Store) {}) }

func runOn(t *testing.T, timeout time.Duration, mutate func(*brokenBackend, *memory.Store)) {
	store := memory.New(memory.Options{})
	wrap := func(inner *memory.Backend) dcs.Backend {
		b := &brokenBackend{Backend: inner}
		mutate(b, store)
		return b
	}
	dcstest.Run(t, dcstest.Harness{
		New: func(testing.TB) dcs.Backend { return wrap(store.Backend()) },
		Linked: func(testing.TB) (dcs.Backend, dcstest.Link) {
			b := store.Backend()
			return wrap(b), link(b)
		},
		Complete: true,
		// A stall of a third of the TTL can hide a defect, so the TTL must suit a busy machine.
		MinTTL:   3 * time.Second,
		Patience: timeout,
	})
}

// link returns a Link that injects the matching memory.Fate into the requests of b.
func link(b *memory.Backend) dcstest.Link {
	return func(f dcstest.Fault) {
		fate := map[dcstest.Fault]memory.Fate{
			dcstest.Cut: memory.Refused, dcstest.LostReplies: memory.ReplyLost, dcstest.Silent: memory.RequestLost,
		}[f]
		b.Inject(func(memory.Op) memory.Fate { return fate })
		if f != dcstest.Healthy {
			b.BreakWatches()
		}
	}
}
