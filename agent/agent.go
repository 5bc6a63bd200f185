// Package agent assembles a complete node from one struct: the store client, the local PostgreSQL
// server, the guard that stops it in time, the clock, the client for the other nodes, and the REST
// API. Each part has the defaults of the command tanist, which is built on this package. You can
// replace each with your own.
//
//	func main() {
//		guard.Main() // the first line: this program is its own guard
//		store, err := etcd3.New(etcd3.Config{Endpoints: []string{"10.0.0.7:2379"}})
//		// ...
//		a, err := agent.New(ctx, agent.Config{
//			Name:  "a",
//			Scope: "main",
//			Host:  "10.0.0.1",
//			Store: store,
//			// Without credentials, anyone who can reach the REST API can run programs
//			// on all members.
//			REST: rest.Config{Access: rest.Access{Username: "admin", Password: password}},
//			Postgres: instance.Config{
//				DataDir:     "/var/lib/postgresql/main",
//				Superuser:   superuser,
//				Replication: replicator,
//			},
//		})
//		// ...
//		err = a.Run(ctx) // when ctx ends, it stops the server and hands over
//	}
package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/internal/backup/schedule"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest"
)

// Agent is a node with all of its dependencies.
type Agent struct {
	log       *slog.Logger
	base      *baseSettings // nil if the caller provides Node.Parse
	clock     *bootclock.Clock
	store     *dcs.Client
	fence     fence
	postgres  *instance.Instance
	hooks     *instance.Callbacks // nil if the caller provides the hooks
	node      *ha.Node
	doctor    *doctor.Member
	backups   *schedule.Scheduler
	apiTLS    atomic.Pointer[rest.TLS] // the files that the REST API uses now
	handler   *rest.Handler
	server    *rest.Server // nil if the caller serves the handler
	closeOnce sync.Once
}

// New creates the parts, adopts the PostgreSQL server if it is running, and listens on the address
// of the REST API. It does not wait for any other machine. Call Run or Close afterwards.
func New(ctx context.Context, cfg Config) (*Agent, error) {
	base := newBaseSettings(cfg.Settings)
	if cfg.Node.Parse != nil {
		base = nil
	}
	cfg, err := cfg.withDefaults(base)
	if err != nil {
		return nil, err
	}
	a := &Agent{log: cfg.Node.Logger, base: base}
	if err := a.assemble(ctx, cfg); err != nil {
		if closeErr := a.Close(); closeErr != nil {
			a.log.Warn("the agent could not release all of its resources", "error", closeErr)
		}
		return nil, err // not joined with closeErr: that would lose a hint that the caller adds
	}
	return a, nil
}

// assemble creates the parts in dependency order.
func (a *Agent) assemble(ctx context.Context, cfg Config) (err error) {
	if a.clock, err = bootclock.New(); err != nil {
		return err
	}
	a.store = dcs.NewClient(cfg.Store, dcs.Options{
		Namespace: cfg.Namespace,
		Scope:     cfg.Scope,
		Name:      cfg.Name,
		Logger:    a.log,
	})
	if a.fence, err = newFence(cfg, a.clock); err != nil {
		return err
	}
	server := cfg.Postgres
	server.Now, server.Launcher = a.clock.Now, a.fence.launcher
	if server.IsSynchronous == nil {
		server.IsSynchronous = a.isSynchronous
	}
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
	n.Clock = a.clock
	n.Store = wrapped[ha.Store](a.store, cfg.WrapStore)
	n.Postgres = wrapped[ha.Postgres](a.postgres, cfg.WrapPostgres)
	n.Fence = a.fence.Fence
	if a.node, err = ha.NewNode(n); err != nil {
		return err
	}
	if a.hooks != nil {
		a.hooks.ReportTo(n.Name, a.node.SetFindings)
	}
	a.doctor, a.backups = a.newDoctor(cfg), a.newScheduler(cfg)
	api := cfg.REST
	api.Doctor = a.doctor
	api.Node = a.node
	api.Store = a.store
	api.Peers = n.Peers
	api.Parameters = a.postgres.Parameters
	api.Warm = a.postgres.Warm
	api.Restore = a.postgres.Restorer(restoreKeys{a.store})
	api.BackupTool = a.postgres.BackupTool()
	api.Upgrade = a.postgres.Upgrader(upgradeCluster{a.store, n.Peers})
	if a.handler, err = rest.NewHandler(api); err != nil {
		return err
	}
	if cfg.Server.Listen == "" {
		return nil
	}
	serve := cfg.Server
	serve.Handler = a.handler
	if a.server, err = rest.Listen(ctx, serve); err != nil {
		return err
	}
	if a.hooks != nil {
		a.hooks.SetAPIURL(localURL(a.server.Addrs()[0], serve.TLS))
	}
	return nil
}

// localURL is where a program on this host reaches the REST API. The published URL may lead through
// a proxy, or to an address that moves between hosts.
func localURL(listening net.Addr, tls rest.TLS) string {
	u := url.URL{Scheme: "http", Host: listening.String()}
	if tcp, ok := listening.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		u.Host = "127.0.0.1:" + strconv.Itoa(tcp.Port) // Go's wildcard always includes IPv4
	}
	if tls.CertFile != "" {
		u.Scheme = "https"
	}
	return u.String()
}

// wrapped applies the caller's wrapper, which may be nil.
func wrapped[Port any](port Port, wrap func(Port) Port) Port {
	if wrap == nil {
		return port
	}
	return wrap(port)
}

// isSynchronous reports whether /sync names this member. Call it only once a.node is set.
func (a *Agent) isSynchronous() bool {
	s := a.node.Status()
	return synchronous.KeyOf(s.Cluster.Sync).Lists(s.Name)
}

// Node returns the node, which makes the decisions and reports the state: Status, Wait, Explain.
func (a *Agent) Node() *ha.Node { return a.node }

// Handler returns the REST API, for the caller's own HTTP server. The other nodes must be able to
// reach it at Config.Node.APIURL.
func (a *Agent) Handler() http.Handler { return a.handler }

// Store returns the node's store client. Use its Watch to follow the cluster: the channel of Hints
// belongs to the node.
func (a *Agent) Store() *dcs.Client { return a.store }

// ReloadREST applies the access rules and headers of api, and the certificates and client
// verification of files. See rest.Handler.Renew and rest.Server.ChangeTLS. If files has an error,
// the access rules do not change either.
func (a *Agent) ReloadREST(api rest.Config, files rest.TLS) error {
	if a.server != nil {
		if err := a.server.ChangeTLS(files); err != nil {
			return err
		}
		a.apiTLS.Store(&files)
	}
	return a.handler.Renew(api)
}

// Reload sets the settings that apply where the dynamic configuration has no value, and rereads the
// files that they name. passwords holds the new passwords of the agent's roles, and may be nil. If
// one part fails, the others are still reloaded. To make POST /reload do the same, call Reload from
// Config.REST.Reload.
//
// The tags in settings replace the member's tags. So a program can bar its member from promotion
// for a while with Tags.NoFailover, as docs/embedding.md shows.
//
// With a Config.Node.Parse of your own, settings must be its result for the present dynamic
// configuration: they replace all that is in effect.
func (a *Agent) Reload(settings ha.Settings, passwords map[string]string) error {
	err := a.postgres.ChangePasswords(passwords)
	a.postgres.ReloadNext()
	if a.base != nil {
		err = errors.Join(err, a.base.replace(settings, a.node.Reload))
	} else {
		a.node.Reload(settings)
	}
	if a.server != nil {
		err = errors.Join(err, a.server.ReloadCertificates())
	}
	return err
}
