package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// checkpointCaller is the agent's side of a checkpoint ([pgmodel.Caller]).
type checkpointCaller struct{ taskCaller }

// runCheckpoint begins a checkpoint on the agent's server, as the node does.
func (a *agent) runCheckpoint(r ha.Request) {
	a.interruptCheckpoint()
	caller := checkpointCaller{taskCaller{a, r.ID}}
	a.checkpointJob = a.n.server.Run(caller, postgres.Task{Kind: postgres.TaskCheckpoint})
}

func (a *agent) interruptCheckpoint() {
	if a.checkpointJob != nil {
		a.checkpointJob.Cancel()
	}
}

func (c checkpointCaller) Done(_ postgres.Outcome, err error) {
	e := ha.Checkpointed{ID: c.id}
	if err != nil {
		e.Fault = &ha.Fault{Kind: ha.FaultOther, Text: err.Error()}
	}
	c.a.n.w.clock.After(time.Millisecond, func() { c.a.deliver(e) })
}

// parseCheckpoint: [before-stop] [request] [ended TIME] [failed TEXT]: the last checkpoint, which
// is in progress unless it has ended. With request it is for /failover, whose line comes first.
func parseCheckpoint(s *situationBuilder, w *wordScanner) {
	c := &s.v.Checkpoint
	c.ID, c.Since = 8, s.now.Add(-time.Hour)
	for w.hasMore() {
		switch x := w.next(); x {
		case "before-stop":
			c.Action.BeforeStop = true
		case "request":
			c.Action = ha.RunCheckpoint{BeforeStop: true, Request: s.v.Store.Cluster.Failover.Version}
		case "ended":
			c.ID, c.Ended = 0, w.time()
		case "failed":
			c.Fault = &ha.Fault{Kind: ha.FaultOther, Text: w.restOfLine()}
		default:
			w.failUnknownWord(x)
		}
	}
}
