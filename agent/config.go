package agent

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strconv"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Config configures an agent. The first four fields are required, and of Postgres the data
// directory and the credentials. Unset fields of the nested structs get defaults; set fields are
// kept.
type Config struct {
	Name  string // of the node, unique in its cluster
	Scope string // name of the cluster
	Host  string // address of this machine, as the other nodes and clients reach it
	// Store is the store backend: etcd3.New, consul.New, zookeeper.New. The caller owns it and
	// closes it after Run.
	Store     dcs.Backend
	Namespace string // folder of all clusters in the store; "": dcs.DefaultNamespace, "/": none (dcs.RootNamespace)

	// Settings apply where the cluster's dynamic configuration has no value; nil:
	// ha.DefaultSettings with DefaultHBA. Node.Parse, where it is set, decides instead.
	Settings *ha.Settings
	// Postgres is the local server: DataDir, Superuser and Replication at least. It listens at Host
	// and port 5432 unless it says otherwise.
	Postgres instance.Config
	// Node holds further node options: rules, hooks, a flight record. Without BootstrapConfig it
	// bootstraps the cluster with the defaults.
	Node ha.Config
	// REST is the API, and Server how it is served: at port 8008 of Host unless Listen says
	// otherwise.
	REST   rest.Config
	Server rest.ServerConfig
	// Watchdog is the device that resets the machine as a last resort. It is opened when the
	// settings ask for one, and only by a leader.
	Watchdog watchdog.Config
	// OwnServer means that the caller serves Agent.Handler at Node.APIURL.
	OwnServer bool
	// Unfenced runs without a guard: if the agent is killed or hangs, its server stays writable
	// after another one is promoted.
	Unfenced bool
	// Logger is for all parts that have none of their own; nil: slog.Default.
	Logger *slog.Logger
}

// DefaultPort is the default port of the REST API.
const DefaultPort = 8008

// DefaultHBA are access rules that accept every client with a valid password, including members.
func DefaultHBA() []string {
	return []string{"local all all scram-sha-256", "host all,replication all all scram-sha-256"}
}

// complete fills in what was left out, and joins all that is missing.
func (c Config) complete() (Config, error) {
	if err := c.lacks(); err != nil {
		return c, fmt.Errorf("agent: %w", err)
	}
	log := cmp.Or(c.Logger, c.Node.Logger, slog.Default())
	settings := ha.DefaultSettings()
	settings.Postgres.HBA = DefaultHBA()
	if c.Settings != nil {
		settings = *c.Settings
	}
	if c.Node.Parse == nil {
		c.Node.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(settings, raw) }
	}
	first, err := c.Node.Parse(nil)
	if err != nil {
		return c, fmt.Errorf("agent: the settings: %w", err)
	}

	p := &c.Postgres
	p.Name, p.Scope, p.Settings = c.Name, c.Scope, first.Postgres
	p.ListenAddresses, p.Port, p.Logger = cmp.Or(p.ListenAddresses, c.Host), cmp.Or(p.Port, 5432), cmp.Or(p.Logger, log)
	if p.Connector == nil {
		p.Connector = pgxdriver.Connector{}
	}

	if !c.OwnServer {
		c.Server.Listen = cmp.Or(c.Server.Listen, net.JoinHostPort(c.Host, strconv.Itoa(DefaultPort)))
	}
	c.Server.Logger, c.REST.Logger = cmp.Or(c.Server.Logger, log), cmp.Or(c.REST.Logger, log)

	n := &c.Node
	n.Name, n.Scope, n.Logger = c.Name, c.Scope, log
	n.ConnURL = cmp.Or(n.ConnURL, "postgres://"+net.JoinHostPort(c.Host, strconv.Itoa(p.Port))+"/"+cmp.Or(p.Database, "postgres"))
	n.APIURL = cmp.Or(n.APIURL, c.apiURL())
	if n.BootstrapConfig == nil {
		n.BootstrapConfig = []byte("{}")
	}
	if n.Peers == nil {
		if n.Peers, err = restclient.New(restclient.Options{}); err != nil {
			return c, err
		}
	}
	return c, nil
}

// lacks says what has to be given.
func (c *Config) lacks() error {
	var errs []error
	need := func(ok bool, what string) {
		if !ok {
			errs = append(errs, errors.New(what))
		}
	}
	need(c.Name != "", "Name is empty: each node of a cluster needs a unique name")
	need(c.Scope != "", "Scope is empty: it is the cluster's name")
	need(c.Host != "", "Host is empty: it is the address at which the other nodes reach this machine")
	store := reflect.ValueOf(c.Store)
	need(store.IsValid() && (store.Kind() != reflect.Pointer || !store.IsNil()), "Store is nil: etcd3.New creates one, for example; check its error")
	need(!c.OwnServer || c.Node.APIURL != "", "Node.APIURL is empty, and OwnServer is set: the other nodes must know where you serve Handler")
	need(!c.OwnServer || c.Server.Listen == "", "Server.Listen is set, and OwnServer says that you serve Handler yourself: leave one of them out")
	return errors.Join(errs...)
}

// apiURL is where the others reach our own server.
func (c *Config) apiURL() string {
	scheme, port := "http", strconv.Itoa(DefaultPort)
	if c.Server.TLS.CertFile != "" {
		scheme = "https"
	}
	if _, given, err := net.SplitHostPort(c.Server.Listen); err == nil {
		port = given
	}
	return scheme + "://" + net.JoinHostPort(c.Host, port) + "/patroni"
}
