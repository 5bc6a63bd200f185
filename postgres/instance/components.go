package instance

import (
	"cmp"
	"context"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/archive"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/bootstrap"
	"github.com/tanist-ha/tanist/postgres/instance/internal/cache"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/divergedwal"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/observe"
	"github.com/tanist-ha/tanist/postgres/instance/internal/pgupgrade"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/replica"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
	"github.com/tanist-ha/tanist/postgres/instance/internal/staging"
)

// components each have one job. A component may use only those listed above it. The exception is
// conf, which may query the running server to validate a file.
type components struct {
	programs     *program.Set            // PostgreSQL's programs
	hints        *hints.Server           // hints for their error messages
	data         *datadir.Dir            // the files of the data directory
	server       *process.Supervisor     // the postmaster and its children
	conf         *conf.Files             // settings and configuration files
	roles        *session.Roles          // the agent's database roles
	localConn    *session.LocalConn      // connections to the local server
	slots        *slots.Manager          // replication slots
	cache        *cache.Cache            // the pages in shared buffers
	observer     *observe.Observer       // observations
	bootstrapper *bootstrap.Bootstrapper // new clusters
	copier       *replica.Copier         // clones and rewinds
	archiver     *archive.Archiver       // what a stopped server has left to archive
	stager       *staging.Stager         // backups that are restored beside the data directory
	upgrades     *staging.Upgrades       // major upgrades
}

// assemble connects the components. It has no side effects.
func assemble(cfg Config, major int) *Instance {
	i := &Instance{cfg: cfg, log: cfg.Logger, life: background.Begin()}
	i.programs = &program.Set{Dir: cfg.BinDir, Names: cfg.BinNames, Log: cfg.Logger}
	i.hints = &hints.Server{DataDir: cfg.DataDir, ConfigDir: cfg.ConfigDir, Port: cfg.Port}
	i.data = &datadir.Dir{
		Path:       cfg.DataDir,
		StateDir:   cfg.StateDir,
		Configured: major,
		Programs:   i.programs,
		Log:        cfg.Logger,
	}
	i.conf = conf.New(conf.Config{
		Data:         i.data,
		Dir:          cfg.ConfigDir,
		BaseName:     cfg.ConfigBaseName,
		Custom:       cfg.CustomConf,
		Scope:        cfg.Scope,
		Listen:       cfg.ListenAddresses,
		Port:         cfg.Port,
		Superuser:    cfg.Superuser.Username,
		BootstrapHBA: cfg.BootstrapHBA,
		Log:          cfg.Logger,
		Running:      func() bool { return i.server.Running() != nil },
		Query: func(ctx context.Context, query string) ([][]*string, error) {
			// These checks precede a reload, which may be what repairs logins that hang.
			ctx, cancel := context.WithTimeout(ctx, session.OptionalLoginTimeout+session.ShortTimeout)
			defer cancel()
			return i.queryUnlessLocked(ctx, query)
		},
	}, cfg.Settings)
	i.server = process.New(process.Config{
		Data:       i.data,
		ConfigFile: i.conf.MainFile,
		LogFile:    cfg.LogFile,
		Hints:      i.hints,
		Life:       i.life,
		Log:        cfg.Logger,
		Adopted: func() {
			i.loadStateFromDisk()
			i.needsAdoptedConfigCheck.Store(true)
		},
	})
	i.assembleSQLClients(cfg)
	i.copier = &replica.Copier{
		Data:      i.data,
		Server:    i.server,
		Conf:      i.conf,
		Roles:     i.roles,
		Hints:     i.hints,
		Log:       cfg.Logger,
		Discarded: &divergedwal.Keeper{Data: i.data, Conf: i.conf, Log: cfg.Logger},
	}
	i.archiver = &archive.Archiver{
		Data: i.data, Server: i.server, Conf: i.conf, Life: i.life, Log: cfg.Logger.With("component", "archive"),
	}
	i.bootstrapper = &bootstrap.Bootstrapper{
		Data: i.data, Server: i.server, Conf: i.conf, Roles: i.roles, LocalConn: i.localConn, Log: cfg.Logger,
		InitDB: cfg.InitDB, PostBootstrap: cfg.PostBootstrap, FeedWAL: i.stager.FeedBootstrap,
	}
	if m := cfg.Bootstrap; m != nil {
		own := bootstrap.Method(*m)
		i.bootstrapper.Method = &own
	}
	for _, u := range cfg.BootstrapUsers {
		i.bootstrapper.Users = append(i.bootstrapper.Users, bootstrap.User(u))
	}
	return i
}

// assembleSQLClients creates the components that connect to the running server.
func (i *Instance) assembleSQLClients(cfg Config) {
	i.roles = &session.Roles{
		Superuser:   session.Role(cfg.Superuser),
		Replication: session.Role(cfg.Replication),
		Rewind:      session.Role(cfg.Rewind),
		Name:        cfg.Name,
		Database:    cfg.Database,
		PgPass:      cfg.PgPass,
		SparePgPass: i.data.Beside(".pgpass-spare"),
		KrbSrvName:  cfg.KrbSrvName,
		Major:       i.data.Major,
		Connector:   cfg.Connector,
		Log:         cfg.Logger,
	}
	i.localConn = &session.LocalConn{
		Roles:       i.roles,
		Server:      i.server,
		Rules:       i.conf,
		Listen:      cfg.ListenAddresses,
		Port:        cfg.Port,
		ConnectHost: cfg.ConnectHost,
		ConnectPort: cfg.ConnectPort,
		Socket:      cfg.UseUnixSocket,
		SocketRepl:  cfg.UseUnixSocketRepl,
		Life:        i.life,
		Log:         cfg.Logger,
	}
	i.slots = &slots.Manager{
		File:      cfg.stateFilePath(".slots"),
		LocalConn: i.localConn,
		Server:    i.server,
		Life:      i.life,
		Log:       cfg.Logger,
	}
	i.stager = &staging.Stager{
		Data: i.data, Conf: i.conf, Roles: i.roles, Host: cmp.Or(cfg.ConnectHost, cfg.ListenAddresses),
		Name: cfg.Name, LocalConn: i.localConn, Life: i.life, Log: cfg.Logger,
		MakeRoles: func(ctx context.Context, conn postgres.Conn) error { return i.bootstrapper.MakeRoles(ctx, conn) },
	}
	i.upgrades = &staging.Upgrades{Stager: i.stager, Upgrader: &pgupgrade.Upgrader{
		Data: i.data, Conf: i.conf, Roles: i.roles, LocalConn: i.localConn, Log: cfg.Logger,
	}}
	i.cache = &cache.Cache{LocalConn: i.localConn}
	i.observer = observe.New(observe.Dependencies{
		Data:      i.data,
		Server:    i.server,
		Conf:      i.conf,
		LocalConn: i.localConn,
		Slots:     i.slots,
		Life:      i.life,
		Log:       cfg.Logger,

		Staged:         i.upgrades.Staged,
		BootstrapPause: func(now time.Time) string { return i.bootstrapper.Pause(now) },
	})
}

// loadStateFromDisk reads the state that an earlier agent left in files.
func (i *Instance) loadStateFromDisk() {
	i.conf.LoadState()
	i.slots.Load()
}
