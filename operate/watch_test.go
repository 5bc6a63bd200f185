package operate_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/operate"
)

// watchedFleet is a store in memory with one loop over Fleet.Watch, on fake time.
type watchedFleet struct {
	t              *testing.T
	writer, reader *memory.Backend
	session        dcs.Session
	reads          atomic.Int64
	refused        atomic.Pointer[string] // requests below this prefix fail
	reports        chan string            // the loop waits here, as in a slow body
}

// watchFleet runs test on a store with the optional interfaces, and on one without them.
func watchFleet(t *testing.T, test func(*watchedFleet)) {
	for name, wrap := range map[string]func(dcs.Backend) dcs.Backend{
		"built in": func(b dcs.Backend) dcs.Backend { return b },
		"custom":   func(b dcs.Backend) dcs.Backend { return struct{ dcs.Backend }{b} },
	} {
		t.Run(name, func(t *testing.T) { watchFleetOn(t, wrap, test) })
	}
}

// watchFleetOn begins with the clusters a and b, which have been reported.
func watchFleetOn(t *testing.T, wrap func(dcs.Backend) dcs.Backend, test func(*watchedFleet)) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(memory.Options{})
		f := &watchedFleet{t: t, writer: store.Backend(), reader: store.Backend(), reports: make(chan string)}
		var err error
		if f.session, err = f.writer.OpenSession(t.Context(), 1000*time.Hour); err != nil {
			t.Fatal(err)
		}
		f.reader.Inject(f.fate)
		f.create("a")
		f.create("b")
		go f.watch(t.Context(), wrap(f.reader))
		f.expect("a: none > m1 [m1 m2] []", "b: none > m1 [m1 m2] []")
		test(f)
	})
}

func (f *watchedFleet) fate(op memory.Op) memory.Fate {
	if prefix := f.refused.Load(); prefix != nil && strings.HasPrefix(op.Key, *prefix) {
		return memory.Refused
	}
	if op.Kind != "watch" {
		f.reads.Add(1)
	}
	return memory.Served
}

func (f *watchedFleet) watch(ctx context.Context, store dcs.Backend) {
	for c, err := range operate.New(store, operate.Options{}).Watch(ctx) {
		report := c.Name + ": " + describeWatched(c.Old) + " > " + describeWatched(c.New)
		if errors.Is(err, dcs.ErrUnavailable) {
			report = c.Name + ": unavailable"
		}
		select {
		case f.reports <- report:
		case <-ctx.Done():
			return
		}
	}
}

func describeWatched(o *operate.Overview) string {
	if o == nil {
		return "none"
	}
	var members, findings []string
	for _, m := range o.Members {
		members = append(members, m.Name)
	}
	for _, f := range o.Findings {
		findings = append(findings, string(f.Severity)+" "+string(f.Kind))
	}
	return fmt.Sprint(o.Leader, " ", members, " ", findings)
}

// set writes pairs of key and value at once. An empty value deletes the key.
func (f *watchedFleet) set(pairs ...string) {
	f.t.Helper()
	var tx dcs.Txn
	for p := range slices.Chunk(pairs, 2) {
		w := dcs.Write{Key: "/service/" + p[0], Value: []byte(p[1]), Delete: p[1] == "", Session: f.session}
		tx.Do = append(tx.Do, w)
	}
	if _, err := f.writer.Apply(f.t.Context(), tx); err != nil {
		f.t.Fatal(err)
	}
}

func memberAt(position int, more string) string {
	return fmt.Sprintf(`{"state":"running","xlog_location":%d,"receive_lsn":%[1]d,"replay_lsn":%[1]d%s}`,
		position, more)
}

func (f *watchedFleet) create(name string) {
	f.set(name+"/leader", "m1", name+"/members/m1", memberAt(1, ""), name+"/members/m2", memberAt(1, ""))
}

func (f *watchedFleet) remove(name string) {
	f.set(name+"/leader", "", name+"/members/m1", "", name+"/members/m2", "")
}

// expect takes the reports of the next second.
func (f *watchedFleet) expect(want ...string) {
	f.t.Helper()
	if got := f.reportsWithin(time.Second); !slices.Equal(got, want) {
		f.t.Fatalf("reported %q, want %q", got, want)
	}
}

func (f *watchedFleet) reportsWithin(d time.Duration) (sorted []string) {
	for end := time.After(d); ; {
		select {
		case r := <-f.reports:
			sorted = append(sorted, r)
		case <-end:
			slices.Sort(sorted)
			return sorted
		}
	}
}

func TestWatchReportsChanges(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		f.set("a/leader", "m2")
		f.expect("a: m1 [m1 m2] [] > m2 [m1 m2] []")
		f.set("a/members/m1", "", "a/members/m3", memberAt(1, ""))
		f.expect("a: m2 [m1 m2] [] > m2 [m2 m3] []")
		f.create("a/nested")
		f.expect("a/nested: none > m1 [m1 m2] []")
		f.remove("b")
		f.expect("b: m1 [m1 m2] [] > none")
		f.set("a/vip", "x", "c/history", "[]") // another tool's key, and a leftover
		f.expect()
	})
}

func TestWatchCountsAFindingByItsKind(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		f.set("a/members/m2", memberAt(1, `,"tanist_copy":"10 %"`))
		f.expect("a: m1 [m1 m2] [] > m1 [m1 m2] [info copy-running]")
		f.set("a/members/m2", memberAt(2, `,"tanist_copy":"20 %"`), "a/status", `{"optime":9}`)
		f.expect()
		f.set("a/members/m2", memberAt(2, ""))
		f.expect("a: m1 [m1 m2] [info copy-running] > m1 [m1 m2] []")
	})
}

func TestWatchShowsAFindingThatFades(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		left := time.Now().Add(time.Minute - 7*24*time.Hour).UTC().Format(time.RFC3339)
		f.set("a/left/m3", `{"at":"`+left+`","why":"the agent has shut down"}`)
		f.expect("a: m1 [m1 m2] [] > m1 [m1 m2] [info member-gone]")
		time.Sleep(5 * time.Minute)
		f.expect("a: m1 [m1 m2] [info member-gone] > m1 [m1 m2] []")
	})
}

func TestWatchReadsNothingForPositions(t *testing.T) {
	watchFleetOn(t, func(b dcs.Backend) dcs.Backend { return b }, func(f *watchedFleet) {
		f.reads.Store(0)
		var burst []string
		for i := range 1000 {
			burst = append(burst, fmt.Sprintf("c%d/status", i), `{"optime":1}`)
		}
		f.set(burst...)
		for i := range 1000 {
			f.set("a/members/m2", memberAt(i, ""), "a/status", fmt.Sprintf(`{"optime":%d}`, 2*i))
		}
		if f.expect(); f.reads.Load() != 0 {
			f.t.Errorf("%d reads for positions", f.reads.Load())
		}
		f.set("a/leader", "m2")
		if f.expect("a: m1 [m1 m2] [] > m2 [m1 m2] []"); f.reads.Load() != 1 {
			f.t.Errorf("%d reads for a new leader", f.reads.Load())
		}
	})
}

// The store merges the hints that the loop does not take.
func TestWatchWithASlowBodyArrivesAtTheLastState(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		f.set("a/leader", "m2")
		synctest.Wait()
		f.set("a/leader", "m1")
		f.remove("b")
		f.create("c")
		for i := range 40_000 {
			f.set("a/status", fmt.Sprint(i))
		}
		f.expect("a: m1 [m1 m2] [] > m2 [m1 m2] []", "a: m2 [m1 m2] [] > m1 [m1 m2] []",
			"b: m1 [m1 m2] [] > none", "c: none > m1 [m1 m2] []")
	})
}

// A compaction ends a watch too.
func TestWatchOutlastsAnOutage(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		f.refused.Store(new("/"))
		f.reader.BreakWatches()
		got := f.reportsWithin(time.Minute)
		if n := len(got); n < 5 || n > 20 || !slices.Equal(slices.Compact(got), []string{": unavailable"}) {
			f.t.Fatalf("%d reports in the outage: %q", n, got)
		}
		f.remove("a")
		f.set("b/leader", "m2")
		f.refused.Store(nil)
		time.Sleep(5 * time.Second)
		f.expect("a: m1 [m1 m2] [] > none", "b: m1 [m1 m2] [] > m2 [m1 m2] []")
	})
}

func TestWatchGoesOnBesideAClusterThatCannotBeRead(t *testing.T) {
	watchFleet(t, func(f *watchedFleet) {
		f.refused.Store(new("/service/a/"))
		f.set("a/leader", "m2", "b/leader", "m2")
		f.expect("a: unavailable", "b: m1 [m1 m2] [] > m2 [m1 m2] []")
		f.refused.Store(nil)
		time.Sleep(5 * time.Second)
		f.expect("a: m1 [m1 m2] [] > m2 [m1 m2] []")
	})
}

// silentStore never confirms a watch.
type silentStore struct{ dcs.Backend }

func (silentStore) Watch(ctx context.Context, _ string) (<-chan dcs.Hint, error) {
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

func TestWatchReportsASilentStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first error
		for _, first = range operate.New(silentStore{}, operate.Options{}).Watch(t.Context()) {
			break
		}
		if !errors.Is(first, context.DeadlineExceeded) || operate.Hint(first) == "" {
			t.Errorf("first error: %v", first)
		}
	})
}
