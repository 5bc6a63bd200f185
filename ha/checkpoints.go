package ha

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/postgres"
)

// For the port Postgres a checkpoint is a task, and only one task runs at a time. So whatever comes
// next cancels the checkpoint, and waits for its call to return. The server finishes it anyway.

// checkpointCall is the last call of Postgres.Run for a checkpoint. Run owns it.
type checkpointCall struct {
	cancel   context.CancelCauseFunc // nil before the first call
	returned chan struct{}
}

var errCheckpointInterrupted = errors.New("other work on the server goes first")

// interrupt cancels the call. The result waits until it has returned.
func (c checkpointCall) interrupt() (await func()) {
	if c.cancel == nil {
		return func() {}
	}
	c.cancel(errCheckpointInterrupted)
	return func() { <-c.returned }
}

// beginCheckpoint carries out RunCheckpoint. It ends with the node at the latest.
func (n *Node) beginCheckpoint(root context.Context, r Request) {
	awaitPrevious, returned := n.checkpoint.interrupt(), make(chan struct{})
	ctx, cancel := context.WithCancelCause(root)
	n.checkpoint = checkpointCall{cancel, returned}
	n.taskGroup.Go(func() {
		defer cancel(nil)
		awaitPrevious()
		task := postgres.Task{Kind: postgres.TaskCheckpoint, Asked: r.Sent}
		_, err := n.cfg.Postgres.Run(ctx, task, func(postgres.Phase) {})
		close(returned)
		n.send(n.events, Checkpointed{ID: r.ID, Fault: faultOf(err)})
	})
}
