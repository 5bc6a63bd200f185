package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/postgres/instance"
)

// Timeouts of the cleanup after the node has stopped.
const (
	shutdownTimeout     = 2 * time.Second  // for closing the session and the REST API
	stopCallbackTimeout = 10 * time.Second // for the user's on_stop callback
)

// namespaceCheckTimeout limits the read of the store that precedes the start of the node.
const namespaceCheckTimeout = 5 * time.Second

// Run creates an agent and runs it: New and Agent.Run in one call.
func Run(ctx context.Context, cfg Config) error {
	a, err := New(ctx, cfg)
	if err != nil {
		return err
	}
	return a.Run(ctx)
}

// Run runs the node until ctx ends: then PostgreSQL is stopped, and the leader key handed over. It
// returns an error if the node must not continue; PostgreSQL is then left as it was. Whether
// starting again can help is told by [ha.ErrNameTaken], [ha.ErrOtherCluster] and
// [ha.ErrShutdownTimeout]. Run closes the agent, also if a panic unwinds it. The guard then stays
// armed.
func (a *Agent) Run(ctx context.Context) error {
	defer func() { _ = a.Close() }()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var services sync.WaitGroup
	var serveErr error
	if server := a.server; server != nil {
		services.Go(func() {
			defer stop() // a node that its peers cannot reach shuts down cleanly
			serveErr = server.Serve()
		})
	}
	err := a.checkFormerNamespace(ctx)
	if err == nil {
		services.Go(func() { a.doctor.Watch(ctx) })
		services.Go(func() { a.backups.Run(ctx) })
		services.Go(func() { a.keepRoster(ctx) })
		err = a.node.Run(ctx)
	}
	stop()
	a.leaveCluster(context.WithoutCancel(ctx), err)
	services.Wait()
	return errors.Join(err, serveErr)
}

// checkFormerNamespace fails if the cluster may be in the namespace that an earlier release used.
// It runs before the agent touches the server. If the store does not respond in time, the node
// starts anyway: it cannot read the cluster or lead until the store client has ruled that out.
func (a *Agent) checkFormerNamespace(ctx context.Context) error {
	scope, _ := a.store.Identity()
	if a.store.Prefix() != dcs.Prefix(dcs.RootNamespace, scope) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, namespaceCheckTimeout)
	defer cancel()
	_, err := a.store.Load(ctx)
	if former := (*dcs.FormerError)(nil); errors.As(err, &former) {
		return former
	}
	return nil
}

// leaveCluster closes the session, so that no member relies on this node any more, and then the
// REST API. runErr is the error that stopped the node, if any.
func (a *Agent) leaveCluster(ctx context.Context, runErr error) {
	short, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	a.recordDeparture(short, runErr)
	if err := a.store.Close(short); err != nil {
		a.log.Warn("the member key is left to expire", "error", err)
	}
	if a.server != nil {
		if err := a.server.Shutdown(short); err != nil {
			a.log.Debug("connections to the REST API were cut", "error", err)
		}
	}
	if a.hooks != nil {
		callbackCtx, cancel := context.WithTimeout(ctx, stopCallbackTimeout)
		defer cancel()
		a.hooks.Wait(callbackCtx)
	}
}

// departureRetention is how long the store keeps the departure of a member that has not returned.
const departureRetention = 7 * 24 * time.Hour

// recordDeparture writes to the store that this node has stopped, and why.
func (a *Agent) recordDeparture(ctx context.Context, runErr error) {
	s := a.node.Status()
	if !s.Named { // another agent may be running under this name
		return
	}
	d := dcs.Departure{
		At:        time.Now().UTC().Truncate(time.Millisecond),
		Why:       s.Reason.Text,
		State:     s.State,
		Role:      s.Role,
		Requested: s.ShuttingDown && runErr == nil,
	}
	if runErr != nil {
		d.Why = runErr.Error()
	}
	var expired []string
	for _, left := range s.Cluster.Left {
		if d.At.Sub(left.At) > departureRetention {
			expired = append(expired, left.Name)
		}
	}
	if err := a.store.Depart(ctx, d, expired...); err != nil {
		a.log.Debug("could not record in the DCS why the agent stopped", "error", err)
	}
}

// Close releases what New has created. It leaves PostgreSQL and an armed guard running. Run calls
// it when it returns.
func (a *Agent) Close() (err error) {
	a.closeOnce.Do(func() {
		defer logqueue.Flush(a.log)
		cancelled, cancel := context.WithCancel(context.Background())
		cancel()
		if a.server != nil {
			_ = a.server.Shutdown(cancelled) // cuts open connections at once
		}
		if a.store != nil {
			// After a panic the session is still open. It must expire, as the server may still run.
			_ = a.store.Close(cancelled)
		}
		if a.hooks != nil {
			a.hooks.Close()
		}
		if a.postgres != nil {
			if closeErr := a.postgres.Close(); closeErr != nil {
				err = fmt.Errorf("release the data directory: %w", closeErr)
			}
		}
		if a.fence.close != nil {
			if closeErr := a.fence.close(); closeErr != nil {
				err = errors.Join(err, fmt.Errorf("release the guard: %w", closeErr))
			}
		}
	})
	return err
}

// hooks passes the node's notifications to the user's commands.
type hooks struct{ *instance.Callbacks }

// Notify implements ha.Hooks.
func (h hooks) Notify(n ha.Notification) {
	h.Run(n.Command, n.Action, string(n.Role))
}
