package instance

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

const (
	// tablespaceInterval is short, as a server that has lost a tablespace answers with wrong rows
	// as soon as replay has touched it. Without tablespaces the watch only looks for new ones.
	tablespaceInterval, noTablespaceInterval = 100 * time.Millisecond, time.Second
	// tablespaceTimeout is how long a volume that hangs may hold up a task.
	tablespaceTimeout = time.Second
)

// watchTablespaces asks for an observation when a tablespace goes away under the server.
func (i *Instance) watchTablespaces(ctx context.Context) {
	var wasLost, hasFailed bool
	for {
		running := i.lastRunning()
		found, err := i.data.WatchTablespaces(running)
		if err != nil && !hasFailed {
			i.log.Warn("the next agent may not notice that a tablespace was lost", "error", err)
		}
		isLost := running != postgres.Postmaster{} && i.data.LostTablespace() != nil
		if isLost && !wasLost {
			i.observer.Disturb(running)
		}
		wasLost, hasFailed = isLost, err != nil
		interval := noTablespaceInterval
		if found {
			interval = tablespaceInterval
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// checkTablespaces brings the watch up to date, and returns the loss that it has found.
func (i *Instance) checkTablespaces(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, tablespaceTimeout)
	defer cancel()
	i.life.Go(func(context.Context) {
		defer cancel()
		if _, err := i.data.WatchTablespaces(i.lastRunning()); err != nil {
			i.log.Warn("the next agent may not notice that a tablespace was lost", "error", err)
		}
	})
	<-ctx.Done()
	return i.data.LostTablespace()
}

// lastRunning is the postmaster that was seen last, or zero if it has ended.
func (i *Instance) lastRunning() postgres.Postmaster {
	if r := i.server.Last(); r != nil && r.Alive() {
		return r.ID
	}
	return postgres.Postmaster{}
}
