// Package agent puts a whole node together from one struct: the store's client, the PostgreSQL
// server of this machine, the guard that ends it in time, the clock, the other nodes, and the REST
// API. Each part is made with the defaults of the command tanist, which is built on this package,
// and each can be yours instead.
//
//	func main() {
//		guard.Main() // the first line: this program is its own guard
//		store, err := etcd3.New(etcd3.Config{Endpoints: []string{"10.0.0.7:2379"}})
//		// ...
//		a, err := agent.New(ctx, agent.Config{
//			Name: "a", Scope: "main", Host: "10.0.0.1", Store: store,
//			Postgres: instance.Config{DataDir: "/var/lib/postgresql/main", Superuser: su, Replication: repl},
//		})
//		// ...
//		err = a.Run(ctx) // until ctx ends; then the server is stopped, and the cluster handed over
//	}
package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest"
)

// Agent is a node with all of its dependencies.
type Agent struct {
	log      *slog.Logger
	clock    *bootclock.Clock
	store    *dcs.Client
	fence    fence
	postgres *instance.Instance
	hooks    *instance.Callbacks // nil: the caller has hooks of his own
	node     *ha.Node
	handler  *rest.Handler
	server   *rest.Server // nil: the caller serves the handler
	once     sync.Once
}

// New makes the parts, adopts the PostgreSQL server if it runs, and opens the address of the REST
// API. It waits for no other machine. After it, call Run or Close.
func New(ctx context.Context, cfg Config) (*Agent, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	a := &Agent{log: cfg.Node.Logger}
	if err := a.assemble(ctx, cfg); err != nil {
		if failed := a.Close(); failed != nil {
			a.log.Warn("the agent could not release all of its resources", "error", failed)
		}
		return nil, err // alone, as joined errors lose a hint that the caller adds
	}
	return a, nil
}

// assemble makes the parts in the order in which they need each other.
func (a *Agent) assemble(ctx context.Context, cfg Config) (err error) {
	if a.clock, err = bootclock.New(); err != nil {
		return err
	}
	a.store = dcs.NewClient(cfg.Store, dcs.Options{Namespace: cfg.Namespace, Scope: cfg.Scope, Name: cfg.Name, Logger: a.log})
	if a.fence, err = newFence(cfg, a.clock); err != nil {
		return err
	}
	server := cfg.Postgres
	server.Now, server.Launcher = a.clock.Now, a.fence.launcher
	if a.postgres, err = instance.New(server); err != nil {
		return err
	}
	n := cfg.Node
	if n.Hooks == nil {
		a.hooks = instance.NewCallbacks(cfg.Scope, a.log)
		n.Hooks = hooks{a.hooks}
	}
	if n.Watchdog == nil {
		device := cfg.Watchdog
		device.Now = a.clock.Now
		if n.Watchdog, err = watchdog.New(device); err != nil {
			return err
		}
	}
	n.Clock, n.Store, n.Postgres, n.Fence = a.clock, a.store, a.postgres, a.fence.Fence
	if a.node, err = ha.NewNode(n); err != nil {
		return err
	}
	api := cfg.REST
	api.Node, api.Store, api.Peers, api.Parameters = a.node, a.store, n.Peers, a.postgres.Parameters
	if a.handler, err = rest.NewHandler(api); err != nil {
		return err
	}
	if cfg.Server.Listen == "" {
		return nil
	}
	serve := cfg.Server
	serve.Handler = a.handler
	a.server, err = rest.Listen(ctx, serve)
	return err
}

// Node returns the node, which makes the decisions and reports the state: Status, Wait, Explain.
func (a *Agent) Node() *ha.Node { return a.node }

// Handler is the REST API, for a server of the caller's own. Others must reach it at
// Config.Node.APIURL.
func (a *Agent) Handler() http.Handler { return a.handler }

// Store returns the node's store client.
func (a *Agent) Store() *dcs.Client { return a.store }

// ReloadREST makes the API take access and headers from api, and its server certificates and
// verification from files: see rest.Handler.Renew and rest.Server.ChangeTLS. An error in files
// leaves access as it is, too.
func (a *Agent) ReloadREST(api rest.Config, files rest.TLS) error {
	if a.server != nil {
		if err := a.server.ChangeTLS(files); err != nil {
			return err
		}
	}
	return a.handler.Renew(api)
}

// Reload sets the settings that apply where the dynamic configuration has no value, and rereads the
// files that they name. passwords are the new ones of the agent's roles, nil for none. If one part
// fails, the others are still reloaded. Where Config.REST.Reload calls it, POST /reload does so,
// too.
func (a *Agent) Reload(settings ha.Settings, passwords map[string]string) error {
	err := a.postgres.ChangePasswords(passwords)
	a.postgres.ReloadNext()
	a.node.Reload(settings)
	if a.server != nil {
		err = errors.Join(err, a.server.ReloadCertificates())
	}
	return err
}
