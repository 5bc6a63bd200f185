package instance

import (
	"context"

	"github.com/tanist-ha/tanist/postgres/instance/internal/archive"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/copying"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/discarded"
	"github.com/tanist-ha/tanist/postgres/instance/internal/founding"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/life"
	"github.com/tanist-ha/tanist/postgres/instance/internal/look"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// parts look after one thing each. One that stands further down may use those above it, and none of
// those below; only the configuration may ask a server that runs what it thinks of a file.
type parts struct {
	programs *program.Set      // PostgreSQL's programs
	hints    *hints.About      // what to do about their words
	data     *datadir.Dir      // the files of the data directory
	server   *process.Keeper   // the postmaster and its children
	conf     *conf.Files       // settings, and the files that they become
	roles    *session.Roles    // who the agent is for PostgreSQL
	door     *session.Door     // the ways to the own server
	slots    *slots.Keeper     // replication slots
	observer *look.Observer    // observations
	founder  *founding.Founder // new clusters
	copies   *copying.Copier   // clones and rewinds
	archiver *archive.Archiver // what a stopped server has left to archive
}

// assemble puts the parts together. It touches nothing.
func assemble(cfg Config, major int) *Instance {
	i := &Instance{cfg: cfg, log: cfg.Logger, life: life.Begin()}
	i.programs = &program.Set{Dir: cfg.BinDir, Names: cfg.BinNames, Log: cfg.Logger}
	i.hints = &hints.About{DataDir: cfg.DataDir, ConfigDir: cfg.ConfigDir, Port: cfg.Port}
	i.data = &datadir.Dir{Path: cfg.DataDir, StateDir: cfg.StateDir, Major: major, Programs: i.programs, Log: cfg.Logger}
	i.conf = conf.New(conf.Config{
		Data: i.data, Dir: cfg.ConfigDir, BaseName: cfg.ConfigBaseName, Custom: cfg.CustomConf, Scope: cfg.Scope, Listen: cfg.ListenAddresses, Port: cfg.Port,
		Superuser: cfg.Superuser.Username, BootstrapHBA: cfg.BootstrapHBA, Log: cfg.Logger,
		Running: func() bool { return i.server.Running() != nil },
		Ask:     func(ctx context.Context, query string) ([][]*string, error) { return i.door.Ask(ctx, query) },
	}, cfg.Settings)
	i.server = process.New(process.Config{
		Data: i.data, ConfigFile: i.conf.Path(".conf"), LogFile: cfg.LogFile, Hints: i.hints, Life: i.life, Log: cfg.Logger,
		Adopted: func() { i.learn(); i.adopted.Store(true) },
	})
	i.reach(cfg)
	i.copies = &copying.Copier{Data: i.data, Server: i.server, Conf: i.conf, Roles: i.roles, Hints: i.hints, Log: cfg.Logger,
		Discarded: &discarded.Keeper{Data: i.data, Conf: i.conf, Log: cfg.Logger}}
	i.archiver = &archive.Archiver{Data: i.data, Server: i.server, Conf: i.conf, Life: i.life, Log: cfg.Logger}
	i.founder = &founding.Founder{
		Data: i.data, Server: i.server, Conf: i.conf, Roles: i.roles, Door: i.door, Log: cfg.Logger,
		InitDB: cfg.InitDB, PostBootstrap: cfg.PostBootstrap,
	}
	if m := cfg.Bootstrap; m != nil {
		own := founding.Method(*m)
		i.founder.Method = &own
	}
	for _, u := range cfg.BootstrapUsers {
		i.founder.Users = append(i.founder.Users, founding.User(u))
	}
	return i
}

// reach makes the parts that talk to the running server.
func (i *Instance) reach(cfg Config) {
	i.roles = &session.Roles{
		Superuser: session.Role(cfg.Superuser), Replication: session.Role(cfg.Replication), Rewind: session.Role(cfg.Rewind), Name: cfg.Name, Database: cfg.Database,
		PgPass: cfg.PgPass, KrbSrvName: cfg.KrbSrvName, Major: i.data.Major, Connector: cfg.Connector, Log: cfg.Logger,
	}
	i.door = &session.Door{
		Roles: i.roles, Server: i.server, Rules: i.conf, Listen: cfg.ListenAddresses, Port: cfg.Port, ConnectHost: cfg.ConnectHost, ConnectPort: cfg.ConnectPort,
		Socket: cfg.UseUnixSocket, SocketRepl: cfg.UseUnixSocketRepl, Life: i.life, Log: cfg.Logger,
	}
	i.slots = &slots.Keeper{File: cfg.beside(".slots"), Door: i.door, Server: i.server, Life: i.life, Log: cfg.Logger}
	i.observer = look.New(look.Parts{Data: i.data, Server: i.server, Conf: i.conf, Door: i.door, Slots: i.slots, Life: i.life, Log: cfg.Logger})
}

// learn finds out from the files what an earlier agent had done.
func (i *Instance) learn() {
	i.conf.Learn()
	i.slots.Load()
}
