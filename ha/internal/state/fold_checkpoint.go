package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func (a RunCheckpoint) foldBegin(now time.Time, v *View, id uint64) {
	c := CheckpointView{Action: a, ID: id, Since: now}
	if last := &v.Internal.Checkpoint; last.Action.BeforeStop == a.BeforeStop && last.Action.Request == a.Request &&
		a.Warm == "" {
		if c.Warmed = last.Warmed; last.Action.AfterWait == a.AfterWait {
			c.Earlier = last.Took()
		}
	}
	v.Internal.Checkpoint = c
}

// foldCheckpoint records e if it concerns the checkpoint in progress.
func foldCheckpoint(now time.Time, v *View, e Event) {
	c := &v.Internal.Checkpoint
	if done, ok := e.(TaskDone); ok && done.ID != 0 && done.ID == c.ID {
		c.ID, c.Ended, c.Fault, v.Local.Stale = 0, now, done.Fault, true
	}
	if step, ok := e.(TaskPhase); ok && step.ID != 0 && step.ID == c.ID {
		if c.Text = step.Phase.Text; step.Phase.Progress != nil {
			c.Warmed = c.Action.Warm
		}
	}
}

// foldCheckpointInterrupted records that a task begins. A checkpoint says nothing about the server
// after a stop, a start or a promotion.
func foldCheckpointInterrupted(v *View, by postgres.TaskKind) {
	v.Internal.Checkpoint.ID = 0
	if by == postgres.TaskStop || by == postgres.TaskStart || by == postgres.TaskPromote {
		v.Internal.Checkpoint = CheckpointView{}
	}
}
