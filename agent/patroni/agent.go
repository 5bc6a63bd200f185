package patroni

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/agent"
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/mounts"
	"github.com/tanist-ha/tanist/internal/pg/otheragent"
	"github.com/tanist-ha/tanist/internal/setup/join"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Config names the file, and holds the options that a file cannot set.
type Config struct {
	From config.Options // read by New, and again by Reload
	File *config.Config // the result of config.LoadAgent for From, if the caller already has it
	// Warnings are those that came with File. The caller of New logs them; those that matter become
	// a finding.
	Warnings []config.Warning
	// Change can modify the configuration from the file before the agent is created, for example to
	// add rules or hooks. It may be nil. If a reload finds a changed section restapi, that section
	// replaces the modified one. To change a setting or a tag, wrap Node.Parse: each reload calls
	// it again. The field Settings has no effect, because the file provides Node.Parse.
	Change   func(*agent.Config)
	Unfenced bool         // run without a guard
	Logger   *slog.Logger // the default of New is slog.Default
	// Kubernetes finds the API server for the section kubernetes: set it to kubeconfig.Connect. It
	// is nil by default, so that a program without that store does not link client-go.
	Kubernetes func(*config.Kubernetes, *slog.Logger) (client *http.Client, server string, err error)
}

// Agent is an agent that is configured by a file.
type Agent struct {
	cfg  *config.Config // as it was at the start
	live *liveConfig    // as it is now
	log  *slog.Logger

	store        dcs.Backend
	embeddedEtcd *etcdmember.Member // nil unless etcd is embedded
	etcdDisk     doctor.StoreDisk   // for the checks of embeddedEtcd
	catalog      *catalog           // nil unless the store is Consul
	node         *agent.Agent
	peers        *restclient.Client // sends requests to the other members
	noNewCluster error              // why this member may only join a cluster; usually nil

	reloadMu    sync.Mutex     // held during a reload
	pending     []string       // the reloaded keys that wait for a restart
	restSection config.RestAPI // the section that the REST API currently uses
	ctlSection  config.Ctl     // the same for the client
}

// New reads the file, unless the caller has done so, and creates the agent. It does not wait for
// any other machine, with two exceptions. If Patroni may keep the same cluster in the etcd v2
// keyspace, it waits until that is ruled out or ctx ends. And it asks an embedded etcd, for some
// seconds at most, whether this member was removed. It also waits while the volume of an empty data
// directory is not mounted. Call Run or Close afterwards.
func New(ctx context.Context, c Config) (*Agent, error) {
	a := &Agent{cfg: c.File, log: logqueue.Wrap(cmp.Or(c.Logger, slog.Default()))}
	if a.cfg == nil {
		cfg, warnings, err := config.LoadAgent(c.From, config.Checks{Programs: true, Files: true})
		if err != nil {
			return nil, err
		}
		logWarnings(a.log, warnings)
		a.cfg, c.Warnings = cfg, warnings
	}
	if err := refuseRoot(os.Geteuid(), a.cfg.PostgreSQL.DataDir); err != nil {
		return nil, err
	}
	if err := awaitVolumes(ctx, a.cfg, a.log); err != nil {
		return nil, err
	}
	a.live = newLiveConfig(c.From, a.cfg)
	if err := a.assemble(ctx, c); err != nil {
		a.closeStore()
		return nil, err
	}
	a.Node().SetFindings("warnings", fileFindings(a.cfg, c.Warnings)...)
	return a, nil
}

func logWarnings(log *slog.Logger, warnings []config.Warning) {
	for _, w := range warnings {
		log.Warn(w.String(), "event", "config-warning")
	}
}

func awaitVolumes(ctx context.Context, cfg *config.Config, log *slog.Logger) error {
	dirs := []string{cfg.PostgreSQL.DataDir}
	if cfg.EmbedEtcd != nil {
		dirs = append(dirs, cfg.EmbedEtcd.DataDir)
	}
	return mounts.System.Await(ctx, log, dirs...)
}

// assemble creates the store and the agent.
func (a *Agent) assemble(ctx context.Context, c Config) (err error) {
	if err := otheragent.RefusePatroni(a.cfg.PostgreSQL.DataDir); err != nil {
		return err
	}
	if err := a.live.placeTLSFiles(); err != nil {
		return err
	}
	if err := cmp.Or(wire.CheckNewSecret(a.cfg), wire.CheckNewEtcdMember(a.cfg, c.Warnings)); err != nil {
		return err
	}
	a.noNewCluster = newClusterRefusal(a.cfg, c.Warnings)
	if err := wire.IssueFiles(a.cfg); err != nil {
		return err
	}
	a.issueCachedNames()
	if a.cfg.EmbedEtcd != nil {
		if a.embeddedEtcd, err = etcdmember.New(a.cfg.EmbedEtcd, a.log); err != nil {
			return err
		}
		a.embeddedEtcd.SetAgent(a.cfg.Scope, a.cfg.Name, a.cfg.APIURL())
		if err := a.checkNotRemoved(ctx); err != nil {
			return err
		}
	}
	if a.store, err = wire.MemberBackend(a.cfg, c.Kubernetes, a.log); err != nil {
		return err
	}
	if err := a.waitForV2Check(ctx); err != nil {
		return err
	}
	cfg, err := a.agentConfig()
	if err != nil {
		return err
	}
	cfg.Unfenced = c.Unfenced
	if c.Change != nil {
		c.Change(&cfg)
	}
	if cfg.Node.Parse != nil {
		cfg.Node.Parse = a.live.useParse(cfg.Node.Parse)
	}
	if a.node, err = agent.New(ctx, cfg); err != nil {
		return err
	}
	a.catalog = newCatalog(a)
	return a.placeMembersFile(cfg.Postgres)
}

// placeMembersFile keeps the list of etcd's members with the agent's other files. They are not in
// the parent of the data directory if that is not writable.
func (a *Agent) placeMembersFile(pg instance.Config) error {
	if a.embeddedEtcd == nil {
		return nil
	}
	pg.Name = a.cfg.Name
	dir, err := pg.FindStateDir()
	if err != nil {
		return err
	}
	a.embeddedEtcd.RememberBeside(filepath.Join(dir, filepath.Base(filepath.Clean(pg.DataDir))))
	return nil
}

// agentConfig translates the file into an agent.Config.
func (a *Agent) agentConfig() (agent.Config, error) {
	var err error
	if a.peers, err = restclient.New(wire.RESTClient(a.cfg, true)); err != nil {
		return agent.Config{}, err
	}
	a.restSection, a.ctlSection = a.cfg.RestAPI, a.cfg.Ctl
	api, server := apiConfig(a.cfg, a.live.check)
	api.Reload = a.Reload
	api.Join = join.NewHandler(a.live.from, a.store, dcs.Prefix(a.cfg.Namespace, a.cfg.Scope), a.log)
	if a.embeddedEtcd != nil {
		api.Remembered = a.embeddedEtcd.KnownAgents
	}
	return agent.Config{
		Name:      a.cfg.Name,
		Scope:     a.cfg.Scope,
		Host:      a.cfg.PostgreSQL.ConnectAddress.Host,
		Store:     a.store,
		Namespace: a.cfg.Namespace,
		Logger:    a.log,
		Postgres:  instanceConfig(a.cfg),
		REST:      api,
		Server:    server,
		Node: ha.Config{
			Version:         version.Patroni,
			Release:         version.Release,
			ConnURL:         a.cfg.ConnURL(),
			APIURL:          a.cfg.APIURL(),
			ProxyURL:        a.cfg.ProxyURL(),
			BootstrapConfig: a.cfg.Bootstrap.DCS,
			NeverBootstrap:  a.cfg.Bootstrap.Never || a.noNewCluster != nil,
			EmbeddedStore:   a.cfg.EmbedEtcd != nil,
			Peers:           a.peers,
			Parse:           a.live.Parse,
			Cache:           usableCache{a.cfg.Cache(), a.cfg},
		},
		CertificateFiles: a.certificateFiles,
		CheckStart:       a.live.checkStart,
		CheckStore:       a.checkStore,
		CheckSecrets:     a.checkSecrets,
		ExtraNames:       strings.Fields(a.cfg.TLS.ExtraNames),
		StoreVoters:      a.storeVoters,
		Watchdog:         watchdog.Config{Device: a.cfg.Watchdog.Device, Driver: a.cfg.Watchdog.Driver},
	}, nil
}

// Node returns the node, which makes the decisions and reports the state.
func (a *Agent) Node() *ha.Node { return a.node.Node() }

// File returns the configuration as it was last read.
func (a *Agent) File() *config.Config { return a.live.current() }

// Run runs the node until ctx ends, and then shuts it down cleanly. It closes the agent. A running
// server that has never had an agent is left alone until the DCS answers.
func (a *Agent) Run(ctx context.Context) error {
	defer func() { _ = a.Close() }()
	// The services outlive ctx, because the node needs them for its shutdown.
	services, stopServices := context.WithCancel(context.WithoutCancel(ctx))
	var work sync.WaitGroup
	defer work.Wait()
	defer stopServices()
	if a.embeddedEtcd != nil {
		defer a.embeddedEtcd.HandOverVote(services, a.Node())
		work.Go(func() { a.embeddedEtcd.Run(services) })
		work.Go(func() { a.followEtcdMembers(services) })
	}
	if !a.awaitTakeover(ctx) {
		return nil
	}
	if a.embeddedEtcd != nil {
		work.Go(func() { a.embeddedEtcd.WatchMajority(services, a.Node()) })
		work.Go(func() { a.embeddedEtcd.WatchOutage(services, a.Node()) })
		work.Go(func() { a.embeddedEtcd.AvoidLeadership(services, a.Node()) })
	}
	if a.cfg.Kubernetes != nil {
		work.Go(func() { a.watchAPIServer(services) })
	}
	if a.catalog != nil {
		work.Go(func() { a.catalog.run(services) })
	}
	if a.cfg.TLS.Issues(a.cfg.RestAPI.CertFile) {
		work.Go(func() { a.watchLeaderSecret(services) })
	}
	if a.cfg.TLS.PostgreSQL {
		go a.watchExtraNames(services) // not awaited: a write of the certificate may hang
	}
	go a.watchPending(services) // not awaited: a read of the file may hang
	if a.noNewCluster == nil {
		return a.node.Run(ctx)
	}
	// Only the DCS can tell a new cluster from a new member, and an embedded one has just started.
	ctx, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	work.Go(func() {
		if a.isNewCluster(services) {
			refuse(a.noNewCluster)
		}
	})
	err := a.node.Run(ctx)
	if errors.Is(context.Cause(ctx), a.noNewCluster) {
		return a.noNewCluster
	}
	return err
}

// Close releases what New has created. It leaves PostgreSQL and an armed guard running. Run calls
// it when it returns.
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
		a.log.Debug("closing the DCS", "error", err)
	}
	a.store = nil
}

// Reload reads the file again. Errors are logged and returned.
func (a *Agent) Reload() error {
	a.reloadMu.Lock()
	defer a.reloadMu.Unlock()
	next, restart, warnings, err := a.live.reload()
	logWarnings(a.log, warnings)
	if err != nil {
		a.log.Error("the configuration was not reloaded; the previous one stays in effect", "error", err)
		a.node.Node().SetFindings("file", finding.New(finding.ConfigRefused, "", "the configuration file cannot be "+
			"used, and the last valid one stays in effect (hint: correct it; tanist --validate-config FILE says how)"))
		return err
	}
	a.node.Node().SetFindings("file")
	a.node.Node().SetFindings("warnings", fileFindings(a.cfg, warnings)...)
	wire.Reload(a.store, next)
	a.catalog.reload(next.Consul)
	if a.embeddedEtcd != nil {
		a.embeddedEtcd.Reload(next.EmbedEtcd)
	}
	// In case the certificates were deleted.
	issueErr := errors.Join(wire.IssueFiles(a.cfg), a.live.issueServerFile(a.live.issuedNames()))
	err = a.live.deliver(func(s ha.Settings) error {
		return a.node.Reload(s, passwords(next.PostgreSQL.Authentication))
	})
	err = errors.Join(issueErr, err, a.reloadREST(next))
	if err != nil {
		a.log.Error("a part of the configuration was not reloaded", "error", err)
	}
	a.setPending(restart)
	a.log.Info("the configuration was reloaded")
	return err
}
