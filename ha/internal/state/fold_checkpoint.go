package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func (a RunCheckpoint) foldBegin(now time.Time, v *View, id uint64) {
	c := CheckpointView{Action: a, ID: id, Since: now}
	if v.Checkpoint.Action == a {
		c.Earlier = v.Checkpoint.Took()
	}
	v.Checkpoint = c
}

// foldCheckpointEnded records e if it ends the checkpoint in progress.
func foldCheckpointEnded(now time.Time, v *View, e Event) {
	if done, ok := e.(TaskDone); ok && done.ID != 0 && done.ID == v.Checkpoint.ID {
		c := &v.Checkpoint
		c.ID, c.Ended, c.Fault, v.Local.Stale = 0, now, done.Fault, true
	}
}

// foldCheckpointInterrupted records that a task begins. A checkpoint says nothing about the server
// after a stop, a start or a promotion.
func foldCheckpointInterrupted(v *View, by postgres.TaskKind) {
	v.Checkpoint.ID = 0
	if by == postgres.TaskStop || by == postgres.TaskStart || by == postgres.TaskPromote {
		v.Checkpoint = CheckpointView{}
	}
}
