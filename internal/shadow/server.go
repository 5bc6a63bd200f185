package shadow

import (
	"context"
	"errors"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// server is the agent's server, as an ha.Postgres that changes nothing.
type server struct {
	Observer
	actions *actionLog
}

var _ ha.Postgres = (*server)(nil)

// How long to wait for the agent to do a task, and how often to observe its server meanwhile.
const (
	taskTimeout     = time.Minute
	observeInterval = 250 * time.Millisecond
)

// Run implements ha.Postgres. It logs what would be done, and returns when the agent has done it.
func (s *server) Run(ctx context.Context, t postgres.Task, _ func(postgres.Phase)) (postgres.Outcome, error) {
	if t.Kind == postgres.TaskLineage && t.Upstream != nil {
		l, err := s.Lineage(ctx, *t.Upstream)
		return postgres.Outcome{Lineage: l}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, taskTimeout, errors.New("the agent has not done it"))
	defer cancel()
	for first := true; ; first = false {
		o := s.Observe(ctx)
		if isTaskSatisfied(t, &o) {
			return taskOutcome(&o), nil
		}
		if first {
			s.actions.logWould(describeTask(t))
		}
		if sleep(ctx, observeInterval); ctx.Err() != nil {
			return postgres.Outcome{}, context.Cause(ctx)
		}
	}
}

// describeTask is a task in words that follow "would".
func describeTask(t postgres.Task) string {
	of := " nobody"
	if t.Upstream != nil {
		of = " " + t.Upstream.Name
	}
	switch t.Kind {
	case postgres.TaskBootstrap:
		return "bootstrap a new cluster"
	case postgres.TaskOpen:
		return "let the server accept client connections"
	case postgres.TaskClone:
		if t.Upstream == nil {
			return "restore the data from a backup"
		}
		return "clone the data of" + of
	case postgres.TaskStart:
		if t.AsPrimary {
			return "start the server as primary"
		}
		return "start the server as a standby of" + of
	case postgres.TaskStop:
		return "stop the server"
	case postgres.TaskPromote:
		return "promote the server"
	case postgres.TaskFollow:
		return "let the server follow" + of
	case postgres.TaskRewind:
		return "rewind the server to" + of
	case postgres.TaskWipe:
		return "move the data out of the way"
	}
	return "do this with the server: " + string(t.Kind)
}

// isTaskSatisfied reports whether the server is as the task would have left it.
func isTaskSatisfied(t postgres.Task, o *postgres.Observation) bool {
	switch sql := o.SQL; t.Kind {
	case postgres.TaskStop:
		return o.Postmaster == nil
	case postgres.TaskPromote:
		return sql != nil && !sql.InRecovery
	case postgres.TaskFollow:
		if sql == nil || t.Upstream == nil {
			return sql != nil
		}
		return sql.Receiver != nil && sql.Receiver.Host == t.Upstream.Host && sql.Receiver.Port == t.Upstream.Port
	case postgres.TaskCheckpoint:
		return sql != nil && o.Control != nil && o.Control.Timeline == sql.Timeline
	default:
		return sql != nil
	}
}

func taskOutcome(o *postgres.Observation) postgres.Outcome {
	c := o.Control
	if c == nil || o.Postmaster != nil {
		return postgres.Outcome{}
	}
	if c.State != postgres.ControlShutDown && c.State != postgres.ControlShutDownInRecovery {
		return postgres.Outcome{}
	}
	// pg_controldata shows only where the checkpoint record begins.
	return postgres.Outcome{Clean: true, End: max(c.CheckpointEnd, c.Checkpoint+1)}
}

// Configure implements ha.Postgres: the agent does it.
func (s *server) Configure(context.Context, postgres.Settings) error { return nil }

// EnsureSlots implements ha.Postgres: the agent does it.
func (s *server) EnsureSlots(context.Context, []string) error { return nil }

// Exits implements ha.Postgres. The next observation shows that a server has exited.
func (s *server) Exits() <-chan postgres.Exit { return nil }

// Disturbed implements ha.Postgres.
func (s *server) Disturbed() <-chan postgres.Postmaster { return nil }

// Kill implements ha.Postgres.
func (s *server) Kill(cause string) error {
	s.actions.logWould("kill the server: " + cause)
	return nil
}
