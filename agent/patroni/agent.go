// Package patroni runs an agent as Patroni's configuration file says, with the store that the file
// names. The command tanist is flags and signals around it.
//
//	a, err := patroni.New(ctx, patroni.Config{From: config.Options{Path: "/etc/patroni/patroni.yml", Environ: os.Environ()}})
//	// ...
//	err = a.Run(ctx)
//
// It links the reader of YAML and the clients of all stores, and an etcd server. A program that
// knows its store needs package agent alone.
package patroni

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/internal/assembly/etcdmember"
	"github.com/tanist-ha/tanist/internal/assembly/wire"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Config names the file, and holds the options that a file cannot set.
type Config struct {
	From config.Options // read by New, and again by Reload
	File *config.Config // what config.LoadAgent has made of From, if the caller has read it already
	// Change is given the agent's configuration as the file has it, before the agent is made: for
	// rules, hooks and the like. nil: nothing to change. Where a reload finds another section
	// restapi, that section counts.
	Change   func(*agent.Config)
	Unfenced bool         // run without a guard
	Logger   *slog.Logger // nil: slog.Default
}

// Agent is an agent with its file.
type Agent struct {
	cfg  *config.Config // as it was at the start
	live *liveConfig    // as it is now
	log  *slog.Logger

	store   dcs.Backend
	member  *etcdmember.Member // of an etcd in this process; nil: the store is elsewhere
	catalog *catalog           // nil: the node is not shown in Consul's
	node    *agent.Agent
	peers   *restclient.Client // the way to the other members

	reloading sync.Mutex     // held while the file is read again
	served    config.RestAPI // what the REST API goes by
}

// New reads the file, if the caller has not, and makes the agent. It waits for no other machine,
// except when Patroni may keep the same cluster in the etcd v2 keyspace: then it waits until that
// is ruled out, or ctx ends. After it, call Run or Close.
func New(ctx context.Context, c Config) (*Agent, error) {
	a := &Agent{cfg: c.File, log: cmp.Or(c.Logger, slog.Default())}
	if a.cfg == nil {
		cfg, warnings, err := config.LoadAgent(c.From, config.Checks{Programs: true, Files: true})
		if err != nil {
			return nil, err
		}
		for _, w := range warnings {
			a.log.Warn(w.String(), "event", "config-warning")
		}
		a.cfg = cfg
	}
	a.live = newLiveConfig(c.From, a.cfg)
	if err := a.assemble(ctx, c); err != nil {
		a.closeStore()
		return nil, err
	}
	return a, nil
}

// assemble makes the parts.
func (a *Agent) assemble(ctx context.Context, c Config) (err error) {
	if a.cfg.EmbedEtcd != nil {
		if a.member, err = etcdmember.New(a.cfg.EmbedEtcd, a.log); err != nil {
			return err
		}
	}
	if a.store, err = wire.Backend(a.cfg, a.log); err != nil {
		return err
	}
	if err := a.awaitOneHome(ctx); err != nil {
		return err
	}
	how, err := a.describe()
	if err != nil {
		return err
	}
	how.Unfenced = c.Unfenced
	if c.Change != nil {
		c.Change(&how)
	}
	if a.node, err = agent.New(ctx, how); err != nil {
		return err
	}
	a.catalog = newCatalog(a)
	return nil
}

// describe is the agent as the file has it.
func (a *Agent) describe() (agent.Config, error) {
	var err error
	if a.peers, err = restclient.New(wire.RESTClient(a.cfg, true)); err != nil {
		return agent.Config{}, err
	}
	a.served = a.cfg.RestAPI
	rests, server := apiConfig(a.cfg, a.live.check)
	rests.Reload = a.Reload
	return agent.Config{
		Name: a.cfg.Name, Scope: a.cfg.Scope, Host: a.cfg.PostgreSQL.ConnectAddress.Host, Store: a.store, Namespace: a.cfg.Namespace, Logger: a.log,
		Postgres: instanceConfig(a.cfg), REST: rests, Server: server,
		Node: ha.Config{
			Version: version.Patroni, Release: version.Release, ConnURL: a.cfg.ConnURL(), APIURL: a.cfg.APIURL(), ProxyURL: a.cfg.ProxyURL(),
			BootstrapConfig: a.cfg.Bootstrap.DCS, Peers: a.peers, Parse: a.live.Parse, Cache: usableCache{a.cfg.Cache(), a.cfg},
		},
		Watchdog: watchdog.Config{Device: a.cfg.Watchdog.Device, Driver: a.cfg.Watchdog.Driver},
	}, nil
}

// Node returns the node, which makes the decisions and reports the state.
func (a *Agent) Node() *ha.Node { return a.node.Node() }

// File is the configuration as it was read last.
func (a *Agent) File() *config.Config { return a.live.now() }

// Run runs the node until ctx ends, and then shuts it down cleanly. It closes the agent.
func (a *Agent) Run(ctx context.Context) error {
	defer func() { _ = a.Close() }()
	services, end := context.WithCancel(context.WithoutCancel(ctx)) // they serve the node until it has ended
	var work sync.WaitGroup
	defer work.Wait()
	defer end()
	if a.member != nil {
		work.Go(func() { a.member.Run(services) })
	}
	if a.catalog != nil {
		work.Go(func() { a.catalog.run(services) })
	}
	return a.node.Run(ctx)
}

// Close releases what New has made, and leaves PostgreSQL and an armed guard as they are. Run does
// it, too.
func (a *Agent) Close() error {
	err := a.node.Close()
	a.closeStore()
	return err
}

func (a *Agent) closeStore() {
	if a.store == nil {
		return
	}
	if err := a.store.Close(); err != nil {
		a.log.Debug("closing the store", "error", err)
	}
	a.store = nil
}

// Reload reads the file again. Errors are logged and returned.
func (a *Agent) Reload() error {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	next, settings, restart, warnings, err := a.live.reload()
	for _, w := range warnings {
		a.log.Warn(w.String(), "event", "config-warning")
	}
	if err != nil {
		a.log.Error("the configuration was not reloaded; the previous one stays in effect", "error", err)
		return err
	}
	wire.Reload(a.store, next)
	a.catalog.reload(next.Consul)
	err = errors.Join(a.node.Reload(settings, passwords(next.PostgreSQL.Authentication)), a.reloadREST(next))
	if err != nil {
		a.log.Error("a part of the configuration was not reloaded", "error", err)
	}
	for _, key := range restart {
		a.log.Warn("this setting takes effect when the agent is restarted", "key", key)
	}
	a.log.Info("the configuration was reloaded")
	return err
}
