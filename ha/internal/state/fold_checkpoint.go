package state

import (
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func (a RunCheckpoint) foldBegin(now time.Time, v *View, id uint64) {
	v.Checkpoint = CheckpointView{Action: a, ID: id, Since: now}
}

func (e Checkpointed) fold(now time.Time, v *View) {
	if c := &v.Checkpoint; c.ID == e.ID {
		c.ID, c.Ended, c.Fault, v.Local.Stale = 0, now, e.Fault, true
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
