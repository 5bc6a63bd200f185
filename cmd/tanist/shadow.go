package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/config/kubeconfig"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/ha/bootclock"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/shadow"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// runShadow follows the agent with the same configuration until a signal stops it. The clients that
// can write stay in this function, and the shadow gets only their read-only interfaces.
func runShadow(ctx context.Context, from config.Options, record string, stderr io.Writer) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	cfg, _, err := config.LoadAgent(from, config.Checks{Programs: true, Files: true})
	if err != nil {
		return err
	}
	cfg.Log.Dir = "" // the agent writes there
	log, _, endLog, err := wire.Logger(cfg.Log, stderr)
	if err != nil {
		return err
	}
	defer endLog()
	recorder, closeRecord, err := wire.Recorder(record, log)
	if err != nil {
		return err
	}
	defer closeRecord()
	if err := wire.AsClient(cfg, cfg.Name); err != nil {
		return err
	}
	store, err := wire.ToolBackend(cfg, kubeconfig.Connect, log)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // nothing was written that could be lost
	if e := cfg.Etcd3; e != nil && e.Section == "etcd" {
		if found, _ := wire.Legacy(ctx, cfg, store); found == etcd3.LegacyFound {
			const problem = "this cluster is in the etcd v2 keyspace, where Patroni keeps it, and shadow mode cannot " +
				"read that keyspace"
			return hinted.Wrap(errors.New(problem), "see docs/patroni.md")
		}
	}
	clock, err := bootclock.New()
	if err != nil {
		return err
	}
	members, err := restclient.New(wire.RESTClient(cfg, true))
	if err != nil {
		return err
	}
	c := shadow.Config{
		Name:      cfg.Name,
		Scope:     cfg.Scope,
		Namespace: cfg.Namespace,
		ConnURL:   cfg.ConnURL(),
		APIURL:    cfg.APIURL(),
		Release:   version.Release,
		Store:     store,
		Members:   members.ForCluster(cfg.Scope),
		Server:    newServerObserver(cfg),
		Clock:     clock,
		Parse:     cfg.Dynamic,
		Logger:    log,
		Recorder:  recorder,
	}
	message := fmt.Sprintf("tanist %s follows %s of cluster %s as a shadow: "+
		"it changes nothing, and logs what it would do", version.Release, cfg.Name, cfg.Scope)
	log.Info(message, "event", "start")
	return shadow.Run(ctx, c)
}

// newServerObserver returns an observer of the server that cfg describes.
func newServerObserver(cfg *config.Config) *shadow.Server {
	p := cfg.PostgreSQL
	to := func(as config.Credentials, host string, port int, database string) postgres.Conninfo {
		c := postgres.Conninfo{
			"host":            host,
			"port":            strconv.Itoa(port),
			"user":            as.Username,
			"dbname":          database,
			"connect_timeout": "2",
		}
		if as.Password != "" {
			c["password"] = string(as.Password)
		}
		for name, value := range as.Options {
			c[name] = value
		}
		return c
	}
	return &shadow.Server{
		DataDir: p.DataDir, ControlData: p.Program("pg_controldata"), Connector: pgxdriver.Connector{},
		Own: to(p.Authentication.Superuser, p.ConnectAddress.Host, p.ConnectAddress.Port, p.Database),
		Replication: func(host string, port int) postgres.Conninfo {
			return to(p.Authentication.Replication, host, port, "replication")
		},
	}
}
