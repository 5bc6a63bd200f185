package dcs_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
)

// leaderSimulator writes the leader key and the history as an agent does.
type leaderSimulator struct {
	t       *testing.T
	backend dcs.Backend
	history dcs.History
}

func (l *leaderSimulator) put(key string, value any) {
	l.t.Helper()
	raw, err := dcs.Marshal(value)
	if name, ok := value.(string); ok {
		raw = []byte(name)
	}
	if err == nil {
		_, err = l.backend.Apply(context.Background(), dcs.Txn{Do: []dcs.Write{{Key: folder + key, Value: raw}}})
	}
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *leaderSimulator) leads(name string) { l.put("leader", name) }

func (l *leaderSimulator) promoted(name string) {
	l.history = append(l.history, dcs.HistoryLine{
		Timeline: uint32(len(l.history) + 1),
		LSN:      1,
		Reason:   "no recovery target specified",
		Leader:   name,
	})
	l.put("history", l.history)
}

func TestWatch(t *testing.T) {
	store := memory.New(memory.Options{})
	l := &leaderSimulator{t: t, backend: store.Backend()}
	l.leads("a")
	l.promoted("x")
	l.promoted("a")
	backend := store.Backend()
	client := dcs.NewClient(backend, dcs.Options{Scope: "batman"})
	steps := []struct {
		do   func() // while the caller is busy with the Update before
		want string // who has begun to lead
		now  string // who leads in it
	}{
		{func() {}, "a", "a"},
		{func() { l.leads("b") }, "b", "b"},
		{func() { l.promoted("b") }, "", "b"},
		{func() {
			l.leads("c")
			l.promoted("c")
			l.leads("a")
			l.promoted("a")
			l.leads("b")
			l.promoted("b")
		}, "c a b", "b"},
		{func() { backend.BreakWatches(); l.leads("c") }, "c", "c"},
		{func() { l.put("leader", ""); l.put("history", dcs.History{}) }, "", ""},
		{func() { l.promoted("c"); l.leads("c") }, "", "c"},
	}
	var got []string
	for now, err := range client.Watch(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		step := steps[0]
		got = append(got, now.Leaders...)
		if now.LeaderName() != step.now {
			continue // an Update in the middle of the step
		}
		if strings.Join(got, " ") != step.want {
			t.Errorf("%d steps from the end: %q have begun to lead, want %q", len(steps), got, step.want)
		}
		if got, steps = nil, steps[1:]; len(steps) == 0 {
			return
		}
		steps[0].do()
	}
}

// An outage is reported once, and the next Update marks its end.
func TestWatchOverAnOutage(t *testing.T) {
	store := memory.New(memory.Options{})
	(&leaderSimulator{t: t, backend: store.Backend()}).leads("a")
	backend := store.Backend()
	var down atomic.Bool
	var refused atomic.Int32
	backend.Inject(func(memory.Op) memory.Fate {
		if down.Load() {
			if refused.Add(1) == 3 {
				down.Store(false)
			}
			return memory.Refused
		}
		return memory.Served
	})
	var reported []string
	for now, err := range dcs.NewClient(backend, dcs.Options{Scope: "batman"}).Watch(t.Context()) {
		summary := now.Leader.Name + " " + strings.Join(now.Leaders, " ")
		if errors.Is(err, dcs.ErrUnavailable) {
			summary += "away"
		} else if err != nil {
			t.Fatal(err)
		}
		if reported = append(reported, summary); len(reported) == 3 {
			break
		}
		if len(reported) == 1 {
			down.Store(true)
			backend.BreakWatches()
		}
	}
	if got := strings.Join(reported, ", "); got != "a a, a away, a " {
		t.Errorf("reported %q", got)
	}
}

func TestWatchEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range dcs.NewClient(memory.New(memory.Options{}).Backend(), dcs.Options{Scope: "batman"}).Watch(ctx) {
		cancel()
	}
}

func TestScopes(t *testing.T) {
	b := memory.New(memory.Options{}).Backend()
	for _, key := range []string{
		"/service/b/leader", "/service/a/leader", "/service/a/config",
		"/other/c/leader", "/d/config", "/registry/pods/x",
	} {
		if _, err := b.Apply(t.Context(), dcs.Txn{Do: []dcs.Write{{Key: key, Value: []byte("x")}}}); err != nil {
			t.Fatal(err)
		}
	}
	for namespace, want := range map[string]string{"": "a b", "/other/": "c", "none": "", "/": "d"} {
		if got, err := dcs.Scopes(t.Context(), b, namespace); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: %q, %v, want %q", namespace, got, err, want)
		}
	}
}

// Without a scope, the keys of all clusters would be those of one.
func TestEmptyScope(t *testing.T) {
	c := dcs.NewClient(memory.New(memory.Options{}).Backend(), dcs.Options{Scope: "/", Name: "a"})
	_, read := c.Load(t.Context())
	_, alive := c.KeepAlive(t.Context(), dcs.KeepAlive{TTL: ttl})
	for _, err := range []error{read, alive, c.PutConfig(t.Context(), 0, []byte("{}"))} {
		if err == nil || !strings.Contains(err.Error(), "Scope of the client is empty") {
			t.Errorf("%v", err)
		}
	}
	if _, err := c.Clusters(t.Context()); err != nil {
		t.Error(err)
	}
}
