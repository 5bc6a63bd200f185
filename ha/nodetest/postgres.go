package nodetest

import (
	"context"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgmodel"
)

// postgresPort implements ha.Postgres with the host's simulated server.
type postgresPort struct{ host *Host }

func (p postgresPort) Observe(context.Context) (o postgres.Observation) {
	p.host.network.update(func() {
		if o = p.host.server.Observe(); o.SQL != nil {
			o.SQL.ServerVersion = 10000 * p.host.network.majorOf(p.host.systemID())
		}
	})
	return o
}

func (p postgresPort) Configure(_ context.Context, s postgres.Settings) error {
	if n, err := strconv.Atoi(s.Controlled["max_connections"]); err == nil { // else it is not set
		p.host.network.update(func() { p.host.network.servers.MaxConnections = n })
	}
	if !s.KeepSyncNames {
		names := s.Parameters["synchronous_standby_names"]
		p.host.network.update(func() { p.host.server.SetSyncNames(names) })
	}
	return nil
}

func (p postgresPort) Kill(string) error {
	p.host.network.update(func() { p.host.server.Kill() })
	return nil
}

func (p postgresPort) Exits() <-chan postgres.Exit               { return p.host.exits }
func (postgresPort) Disturbed() <-chan postgres.Postmaster       { return nil }
func (postgresPort) EnsureSlots(context.Context, []string) error { return nil }

// Run starts the task, and then follows the clock from event to event until the task has ended. As
// on a real server, a task that is past its point of no return ignores the end of ctx.
func (p postgresPort) Run(ctx context.Context, t postgres.Task, report func(postgres.Phase)) (postgres.Outcome, error) {
	network := p.host.network
	running, err := p.start(t)
	if err != nil {
		return postgres.Outcome{}, err
	}
	cancelled := ctx.Done()
	for {
		progress := running.progress()
		for _, phase := range progress.phases {
			report(phase) // without the lock, as it may block
			if phase.Name == postgres.PhaseDrain && ctx.Err() == nil {
				network.update(func() { running.At(network.clock.Now(), running.afterDrain) })
			}
		}
		if progress.result != nil {
			if progress.result.err == nil {
				network.update(func() { p.host.recordTask(t) })
			}
			return progress.result.outcome, progress.result.err
		}
		var timer <-chan struct{}
		stopTimer := func() {}
		if !progress.nextEvent.IsZero() {
			timer, stopTimer = network.clock.At(progress.nextEvent)
		}
		select {
		case <-timer:
		case <-progress.changed:
		case <-cancelled:
			cancelled = nil
			network.update(running.job.Cancel)
		}
		stopTimer()
	}
}

func (p postgresPort) start(t postgres.Task) (running *task, err error) {
	h := p.host
	h.network.update(func() {
		switch {
		case h.isOff:
			err = errPoweredOff
		case h.network.modelErr != nil:
			err = h.network.modelErr
		default:
			running = &task{network: h.network}
			running.job = h.server.Run(running, t)
			h.task = running
		}
	})
	return running, err
}

// task is one call of Run. It implements pgmodel.Caller. The network's lock guards it.
type task struct {
	network   *Network
	job       *pgmodel.Job
	phases    []postgres.Phase // reached, and not yet reported to the node
	result    *taskResult      // nil until the task has ended
	isAborted bool             // the host lost power
	// afterDrain goes on with a stop, once the report of its drain has returned.
	afterDrain func()
}

type taskResult struct {
	outcome postgres.Outcome
	err     error
}

// taskProgress is what Run has to report, and what it has to wait for.
type taskProgress struct {
	phases    []postgres.Phase
	result    *taskResult
	nextEvent time.Time // zero if there is none
	changed   <-chan struct{}
}

// progress takes the lock. It returns each phase once.
func (t *task) progress() (p taskProgress) {
	t.network.update(func() {
		p = taskProgress{phases: t.phases, result: t.result, changed: t.network.changed}
		t.phases = nil
		if events := t.network.events; len(events) > 0 {
			p.nextEvent = events[0].at
		}
	})
	return p
}

// abort fails the task, and drops its remaining steps.
func (t *task) abort(err error) {
	t.isAborted = true
	t.Done(postgres.Outcome{}, err)
}

func (t *task) At(at time.Time, step func()) {
	t.network.schedule(at, func() {
		if !t.isAborted {
			step()
		}
	})
}

func (t *task) Guard(int) bool { return true }

func (t *task) Reached(phase postgres.Phase) {
	t.phases = append(t.phases, phase)
	t.network.wakeTasks()
}

func (t *task) Drain(next func()) {
	t.afterDrain = next
	t.Reached(postgres.Phase{Name: postgres.PhaseDrain})
}

func (t *task) Done(outcome postgres.Outcome, err error) {
	if t.result == nil {
		t.result = &taskResult{outcome: outcome, err: err}
		t.network.wakeTasks()
	}
}
