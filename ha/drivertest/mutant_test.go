package drivertest

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/postgres"
)

// mutant is a driver with one defect. Each function that is set changes what passes through.
type mutant struct {
	ha.Postgres
	observe  func(*postgres.Observation)
	sql      func(*postgres.SQLFacts)
	task     func(*postgres.Task)
	outcome  func(*postgres.Outcome)
	settings func(*postgres.Settings)
	noPhases bool
	noExits  bool
	failsAt  string // the step that must find the defect
}

func change[T any](f func(*T), value *T) {
	if f != nil && value != nil {
		f(value)
	}
}

func (m mutant) Observe(ctx context.Context) postgres.Observation {
	o := m.Postgres.Observe(ctx)
	change(m.observe, &o)
	change(m.sql, o.SQL)
	return o
}

func (m mutant) Run(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) (postgres.Outcome, error) {
	if change(m.task, &t); m.noPhases {
		phase = func(postgres.Phase) {}
	}
	outcome, err := m.Postgres.Run(ctx, t, phase)
	change(m.outcome, &outcome)
	return outcome, err
}

func (m mutant) Configure(ctx context.Context, s postgres.Settings) error {
	change(m.settings, &s)
	return m.Postgres.Configure(ctx, s)
}

func (m mutant) Exits() <-chan postgres.Exit {
	if m.noExits {
		return nil
	}
	return m.Postgres.Exits()
}

var mutants = map[string]mutant{
	"none": {},
	"names only on a primary": {failsAt: "synchronous-names", sql: func(f *postgres.SQLFacts) {
		if f.InRecovery {
			f.SynchronousStandbyNames = ""
		}
	}},
	"names never settle": {failsAt: "synchronous-names", sql: func(f *postgres.SQLFacts) {
		f.SyncSettled = false
	}},
	"names are not kept": {failsAt: "synchronous-names", settings: func(s *postgres.Settings) {
		s.KeepSyncNames = false
	}},
	"no senders":           {failsAt: "start-standby", sql: func(f *postgres.SQLFacts) { f.Senders = nil }},
	"no receiver":          {failsAt: "start-standby", sql: func(f *postgres.SQLFacts) { f.Receiver = nil }},
	"no received position": {failsAt: "start-standby", sql: func(f *postgres.SQLFacts) { f.Received = 0 }},
	"never closed":         {failsAt: "bootstrap", observe: func(o *postgres.Observation) { o.Closed = false }},
	"no history":           {failsAt: "promote", observe: func(o *postgres.Observation) { o.History = nil }},
	"no phases":            {failsAt: "stop", noPhases: true},
	"no exits":             {failsAt: "stop", noExits: true},
	"no end of the WAL":    {failsAt: "stop", outcome: func(o *postgres.Outcome) { o.End = 0 }},
	"no lineage": {failsAt: "start-former-primary", outcome: func(o *postgres.Outcome) {
		o.Lineage = nil
	}},
	"each stop is clean":      {failsAt: "stop-immediately", outcome: func(o *postgres.Outcome) { o.Clean = true }},
	"the timeline is ignored": {failsAt: "promote", task: func(t *postgres.Task) { t.Timeline = 0 }},
	"no checksums": {failsAt: "bootstrap", observe: func(o *postgres.Observation) {
		change(func(c *postgres.Control) { c.Checksums, c.WALLogHints = false, false }, o.Control)
	}},
	"primary without an upstream": {failsAt: "start-former-primary", task: func(t *postgres.Task) {
		t.AsPrimary = t.AsPrimary || t.Kind == postgres.TaskStart && t.Upstream == nil
	}},
	"follow does nothing": {failsAt: "follow", task: func(t *postgres.Task) {
		if t.Kind == postgres.TaskFollow {
			t.Upstream = nil
		}
	}},
}

// firstFailure ends the goroutine of the steps, as testing.T does.
type firstFailure struct{ text string }

func (*firstFailure) Helper() {}

func (f *firstFailure) Fatalf(format string, args ...any) {
	f.text = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestMutants(t *testing.T) {
	for name, m := range mutants {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if failedAt, why := playAll(t, m); failedAt != m.failsAt {
					t.Errorf("it fails at %q, want %q: %s", failedAt, m.failsAt, why)
				}
			})
		})
	}
}

// playAll returns the step that fails on the model with the defect m, or "" if none does.
func playAll(t *testing.T, m mutant) (failedAt, why string) {
	network := nodetest.NewNetwork(nodetest.Clock{})
	mutate := func(x Server) Server {
		m.Postgres = x.Postgres
		x.Postgres = m
		return x
	}
	s := newStory(t.Context(), mutate(modelServer(network, "a")), mutate(modelServer(network, "b")))
	defer s.end(t)
	var failure firstFailure
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, step := range steps {
			failedAt = step.name
			s.play(&failure, step.run)
		}
		failedAt = ""
	}()
	<-done
	return failedAt, failure.text
}
