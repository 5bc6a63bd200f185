package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/instance"
)

// What is done after the node has ended, and how long it may take.
const (
	goodbye      = 2 * time.Second  // the session and the REST API end
	lastCallback = 10 * time.Second // the user's on_stop
)

// firstLook bounds the question to the store that comes before the node.
const firstLook = 5 * time.Second

// Run makes an agent and runs it: New and Agent.Run in one call.
func Run(ctx context.Context, cfg Config) error {
	a, err := New(ctx, cfg)
	if err != nil {
		return err
	}
	return a.Run(ctx)
}

// Run runs the node until ctx ends: then PostgreSQL is stopped, and the leader key handed over. It
// returns an error if the node must not continue; PostgreSQL is then left as it was. It closes the
// agent.
func (a *Agent) Run(ctx context.Context) error {
	defer func() { _ = a.Close() }()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var services sync.WaitGroup
	var unserved error
	if server := a.server; server != nil {
		services.Go(func() {
			defer stop() // a node that nobody can ask leaves the cluster in order
			unserved = server.Serve()
		})
	}
	err := a.refuseFormer(ctx)
	if err == nil {
		err = a.node.Run(ctx)
	}
	a.sayGoodbye(context.WithoutCancel(ctx), err)
	services.Wait()
	return errors.Join(err, unserved)
}

// refuseFormer ends an agent whose cluster may be elsewhere in the store, before it touches the
// server. Where the store does not answer in time, the node begins all the same: it reads nothing
// and leads nothing until this is certain.
func (a *Agent) refuseFormer(ctx context.Context) error {
	scope, _ := a.store.Identity()
	if a.store.Prefix() != dcs.Prefix(dcs.RootNamespace, scope) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstLook)
	defer cancel()
	_, err := a.store.Load(ctx)
	if former := (*dcs.FormerError)(nil); errors.As(err, &former) {
		return former
	}
	return nil
}

// sayGoodbye ends the session, so that nobody counts on a node that is gone, and then the REST API.
func (a *Agent) sayGoodbye(ctx context.Context, ended error) {
	short, cancel := context.WithTimeout(ctx, goodbye)
	defer cancel()
	a.depart(short, ended)
	if err := a.store.Close(short); err != nil {
		a.log.Warn("the member key is left to expire", "error", err)
	}
	if a.server != nil {
		if err := a.server.Shutdown(short); err != nil {
			a.log.Debug("connections to the REST API were cut", "error", err)
		}
	}
	if a.hooks != nil {
		last, done := context.WithTimeout(ctx, lastCallback)
		defer done()
		a.hooks.Wait(last)
	}
}

// departuresKept is how long the store tells why a member has ended that never came back.
const departuresKept = 7 * 24 * time.Hour

// depart tells those who look for this node later that it has ended, and why.
func (a *Agent) depart(ctx context.Context, ended error) {
	s := a.node.Status()
	if !s.Named { // a member of this name lives
		return
	}
	d := dcs.Departure{At: time.Now().UTC().Truncate(time.Millisecond), Why: s.Reason.Text, State: s.State, Role: s.Role}
	if ended != nil {
		d.Why = ended.Error()
	}
	var old []string
	for _, left := range s.Cluster.Left {
		if d.At.Sub(left.At) > departuresKept {
			old = append(old, left.Name)
		}
	}
	if err := a.store.Depart(ctx, d, old...); err != nil {
		a.log.Debug("could not record in the store why the agent stopped", "error", err)
	}
}

// Close releases what New has made, and leaves PostgreSQL and an armed guard as they are. Run does
// it, too.
func (a *Agent) Close() (err error) {
	a.once.Do(func() {
		if a.server != nil {
			ended, cancel := context.WithCancel(context.Background())
			cancel()
			_ = a.server.Shutdown(ended)
		}
		if a.hooks != nil {
			a.hooks.Close()
		}
		if a.postgres != nil {
			if failed := a.postgres.Close(); failed != nil {
				err = fmt.Errorf("release the data directory: %w", failed)
			}
		}
		if a.fence.close != nil {
			if failed := a.fence.close(); failed != nil {
				err = errors.Join(err, fmt.Errorf("release the guard: %w", failed))
			}
		}
	})
	return err
}

// hooks passes the node's notifications to the user's commands.
type hooks struct{ *instance.Callbacks }

// Notify implements ha.Hooks.
func (h hooks) Notify(n ha.Notification) {
	if n.Command != "" {
		h.Run(n.Command, n.Action, string(n.Role))
	}
}
