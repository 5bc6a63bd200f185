package hatest

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// decidedActions are the actions that the agent's last step has decided, to be judged by what it
// knew then. A task that waits for the end of a checkpoint is requested only in a later step, as
// its first request. wasQueued is the task that waited before this step.
func (a *agent) decidedActions(wasQueued *ha.RunTask, requests []ha.Request) (actions []ha.Action) {
	queued := a.machine.View().Internal.CheckpointCall.Queued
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

// warm stands for the warming beside a checkpoint. The model has no cache, so only the report is
// played: in every other warming the candidate loads pages.
func (a *agent) warm(r ha.Request, x ha.RunTask) {
	w := a.n.w
	if x.Warm == nil {
		return
	}
	if x.Warm.Name == a.n.memberName || x.WarmFor > 10*time.Second {
		w.violate("%s warms its own cache, or for too long: %s, %v", a.n.name, x.Warm.Name, x.WarmFor)
	}
	if r.ID%2 == 0 {
		loaded := &postgres.Progress{Done: 1 << 20}
		taskCaller{a, r.ID}.Reached(postgres.Phase{Name: postgres.PhaseProgress, Progress: loaded})
	}
}

// parseCheckpoint: [before-stop] [request] [after-wait] [warmed NAME] [ended TIME [took DURATION]
// [after DURATION]] [failed TEXT]: the last checkpoint, which is in progress unless it has ended.
// With request it is for /failover, whose line comes first. after is what the one before it took.
func parseCheckpoint(s *situationBuilder, w *wordScanner) {
	c := &s.v.Internal.Checkpoint
	c.ID, c.Since = 8, s.now.Add(-time.Hour)
	for w.hasMore() {
		switch x := w.next(); x {
		case "before-stop":
			c.Action.BeforeStop = true
		case "request":
			c.Action = ha.RunCheckpoint{BeforeStop: true, Request: s.v.Store.Cluster.Failover.Version}
		case "after-wait":
			c.Action.AfterWait = true
		case "warmed":
			c.Warmed = w.next()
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
