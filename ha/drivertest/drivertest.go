package drivertest

import (
	"context"
	"encoding/json"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// Server is a driver with an empty data directory, and what the suite must know about its server.
type Server struct {
	Postgres ha.Postgres
	Name     string // the member's name, under which the server streams
	Host     string // where the other server reaches this one
	Port     int
	// Settings are passed to Configure. Start from ha.DefaultSettings().Postgres, and add the
	// access rules that replication needs.
	Settings postgres.Settings
	// Write commits a transaction that writes WAL, as an ordinary client. It returns an error if
	// the server does not accept writes.
	Write func(ctx context.Context) error
}

// Run runs the suite on two servers that can reach each other. Each step builds on the one before,
// so Run returns after the first that fails. It kills both servers at the end.
func Run(t *testing.T, a, b Server) {
	s := newStory(t.Context(), a, b)
	defer s.end(t)
	for _, step := range steps {
		ran := false
		if !t.Run(step.name, func(t *testing.T) { ran = true; s.play(t, step.run) }) {
			return
		}
		if !ran { // go test -run has selected a later step
			s.play(t, step.run)
		}
	}
}

// stepTimeout ends a step that hangs. Only a broken driver reaches it.
const stepTimeout = 3 * time.Minute

// reporter is the part of testing.T that the steps use.
type reporter interface {
	Helper()
	Fatalf(format string, args ...any)
}

// story is the state of one run of the suite.
type story struct {
	reporter
	life, ctx context.Context // of the run, and of the current step
	a, b      *server
	systemID  string
	walEnd    postgres.LSN // of a, after its clean stop
	stop      func()
}

// server is a Server with the exits that it has reported.
type server struct {
	Server
	exited sync.Map // its keys are of the type postgres.Postmaster
}

func newStory(ctx context.Context, a, b Server) *story {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	s := &story{life: ctx, a: &server{Server: a}, b: &server{Server: b}, stop: func() { cancel(); readers.Wait() }}
	for _, x := range []*server{s.a, s.b} {
		exits := x.Postgres.Exits()
		readers.Go(func() {
			for ctx.Err() == nil {
				select {
				case exit := <-exits:
					x.exited.Store(exit.Postmaster, true)
				case <-ctx.Done():
				}
			}
		})
	}
	return s
}

func (s *story) play(t reporter, step func(*story)) {
	ctx, cancel := context.WithTimeout(s.life, stepTimeout)
	defer cancel()
	s.reporter, s.ctx = t, ctx
	step(s)
}

func (s *story) end(t *testing.T) {
	defer s.stop()
	for _, x := range []*server{s.a, s.b} {
		if err := x.Postgres.Kill("the test has ended"); err != nil {
			t.Errorf("kill %s: %v", x.Name, err)
		}
	}
}

func (x *server) upstream() *postgres.Upstream {
	return &postgres.Upstream{Name: x.Name, Host: x.Host, Port: x.Port}
}

// run carries out a task that must succeed, and returns the phases that it has reported by name.
func (s *story) run(x *server, task postgres.Task) (postgres.Outcome, map[postgres.PhaseName]postgres.Phase) {
	s.Helper()
	var mu sync.Mutex
	phases := map[postgres.PhaseName]postgres.Phase{}
	task.Asked = time.Now()
	outcome, err := x.Postgres.Run(s.ctx, task, func(p postgres.Phase) {
		mu.Lock()
		defer mu.Unlock()
		phases[p.Name] = p
	})
	if err != nil {
		s.Fatalf("the task %s on %s: %v", task.Kind, x.Name, err)
	}
	mu.Lock()
	defer mu.Unlock()
	return outcome, maps.Clone(phases)
}

// configure passes on the server's settings with that synchronous_standby_names, as a node does.
func (s *story) configure(x *server, names string, change func(*postgres.Settings)) {
	s.Helper()
	settings := x.Settings
	settings.Parameters, settings.OwnSyncNames = map[string]string{}, true
	maps.Copy(settings.Parameters, x.Settings.Parameters)
	if names != "" {
		settings.Parameters["synchronous_standby_names"] = names
	}
	if change != nil {
		change(&settings)
	}
	if err := x.Postgres.Configure(s.ctx, settings); err != nil {
		s.Fatalf("configure %s: %v", x.Name, err)
	}
}

// write commits a transaction on a primary, and returns where its WAL ends then.
func (s *story) write(x *server) postgres.LSN {
	s.Helper()
	before := s.answer(x).SQL.Flush
	if err := x.Write(s.ctx); err != nil {
		s.Fatalf("write on the primary %s: %v", x.Name, err)
	}
	o := s.await(x, "SQL.Flush must advance with a commit", func(o *postgres.Observation) bool {
		return o.SQL != nil && o.SQL.Flush > before
	})
	return o.SQL.Flush
}

// answer returns the next observation in which the server answers.
func (s *story) answer(x *server) *postgres.Observation {
	s.Helper()
	return s.await(x, "a running server must have Postmaster, Control, Accepting and SQL",
		func(o *postgres.Observation) bool {
			return o.SQL != nil && o.Postmaster != nil && o.Control != nil && o.Accepting == postgres.AcceptingYes
		})
}

// pollInterval is the pause between two observations: a driver has no other way to report a change.
const pollInterval = 20 * time.Millisecond

// await observes the server until it fulfills a duty.
func (s *story) await(x *server, duty string, isDone func(*postgres.Observation) bool) *postgres.Observation {
	s.Helper()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for last := new(postgres.Observation); ; <-poll.C {
		o := x.Postgres.Observe(s.ctx)
		if isDone(&o) {
			return &o
		}
		s.expect(x, last, s.ctx.Err() == nil, duty)
		last = &o
	}
}

// expect fails unless the observation o fulfills a duty.
func (s *story) expect(x *server, o *postgres.Observation, isDone bool, duty string) {
	s.Helper()
	if !isDone {
		seen, _ := json.Marshal(o) // flight records hold observations as JSON too
		s.Fatalf("%s: %s; the observation is %s", x.Name, duty, seen)
	}
}
