package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// decidedActions are the actions that the agent's last step has decided, to be judged by what it
// knew then. A task that waits for the end of a checkpoint is requested only in a later step, as
// its first request. wasQueued is the task that waited before this step.
func (a *agent) decidedActions(wasQueued *ha.RunTask, requests []ha.Request) (actions []ha.Action) {
	queued := a.machine.View().CheckpointCall.Queued
	if wasQueued != nil && queued != wasQueued {
		requests = requests[1:]
	}
	for _, r := range requests {
		actions = append(actions, r.Action)
	}
	if queued != nil && queued != wasQueued {
		actions = append(actions, *queued)
	}
	return actions
}

// parseCheckpoint: [before-stop] [request] [ended TIME [took DURATION] [after DURATION]] [failed
// TEXT]: the last checkpoint, which is in progress unless it has ended. With request it is for
// /failover, whose line comes first. after is what the one before it took.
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
			c.Since = c.Ended.Add(-200 * time.Millisecond)
		case "took":
			c.Since = c.Ended.Add(-w.duration())
		case "after":
			c.Earlier = w.duration()
		case "failed":
			c.Fault = &ha.Fault{Kind: ha.FaultOther, Text: w.restOfLine()}
		default:
			w.failUnknownWord(x)
		}
	}
}
