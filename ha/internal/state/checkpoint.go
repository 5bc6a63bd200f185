package state

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// A checkpoint may take an hour, and changes nothing for clients. So it is no task: all rules run
// meanwhile, and nothing waits for it on a lane. The next task or checkpoint interrupts it.

// RunCheckpoint makes the server write its changed pages.
type RunCheckpoint struct {
	BeforeStop bool        `json:",omitempty"` // it shortens the shutdown checkpoint of a planned stop
	Request    dcs.Version `json:",omitempty"` // the /failover that this stop is for, if any
	// Warm names the likely successor, whose cache is warmed meanwhile. The action ends with both.
	Warm string `json:",omitempty"`
	// AfterWait says that this one, or one before it, follows a wait for a candidate.
	AfterWait bool `json:",omitempty"`
}

func (RunCheckpoint) lane() Lane { return LaneNow }

// Name implements Action.
func (RunCheckpoint) Name() string { return "checkpoint" }

// CheckpointView is the last checkpoint that this node has asked the running server for.
type CheckpointView struct {
	Action RunCheckpoint `json:",omitzero"`
	ID     uint64        `json:",omitempty"` // 0 if it is not in progress
	Since  time.Time     `json:",omitzero"`
	Ended  time.Time     `json:",omitzero"` // zero while it runs, and if it was interrupted
	Fault  *Fault        `json:",omitempty"`
	// Earlier is how long the one before it took, if that was for the same purpose.
	Earlier time.Duration `json:",omitempty"`
	Text    string        `json:",omitempty"` // the progress of the warming
	Warmed  string        `json:",omitempty"` // the member that has loaded pages for this stop
}

// Took is how long the checkpoint took. It is 0 unless it has succeeded.
func (c *CheckpointView) Took() time.Duration {
	if c.Ended.IsZero() || c.Fault != nil {
		return 0
	}
	return c.Ended.Sub(c.Since)
}

// CheckpointCall is the task that carries out a checkpoint. It outlasts one that was interrupted.
type CheckpointCall struct {
	ID     uint64   `json:",omitempty"` // 0 if it has ended
	Queued *RunTask `json:",omitempty"` // View.Task, while it waits for that end
}
