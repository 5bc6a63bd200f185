package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strconv"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/watchdog"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/wrapper"
	"github.com/tanist-ha/tanist/postgres/instance"
	"github.com/tanist-ha/tanist/postgres/pgxdriver"
	"github.com/tanist-ha/tanist/rest"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Config configures an agent. The first four fields are required, and so are the data directory and
// the credentials in Postgres. Unset fields of the nested structs get defaults.
type Config struct {
	Name  string // of the node, unique in its cluster
	Scope string // name of the cluster
	Host  string // address of this machine, as the other nodes and clients reach it
	// Store is the store backend: etcd3.New, consul.New, zookeeper.New, kubernetes.New. The caller
	// owns it and closes it after Run.
	Store dcs.Backend
	// Namespace is the folder of all clusters in the store. Empty means dcs.DefaultNamespace, and
	// "/" means no folder (dcs.RootNamespace).
	Namespace string

	// Settings apply where the cluster's dynamic configuration has no value. The default is
	// ha.DefaultSettings with DefaultHBA. They are ignored if Node.Parse is set.
	Settings *ha.Settings
	// Postgres is the local server. It needs at least DataDir, Superuser and Replication. By
	// default it listens on port 5432 of Host.
	Postgres instance.Config
	// Node holds further node options: rules, hooks, a flight record. A nil BootstrapConfig stands
	// for "{}" here: the node may bootstrap the cluster, with Settings. That differs from
	// ha.NewNode, where a node with nil never bootstraps one. NeverBootstrap forbids it in both.
	Node ha.Config
	// WrapPostgres and WrapStore return what the node uses in place of the agent's own ports, for
	// example to trace its calls. Give a wrapper the method Unwrap, as docs/reference/embedding.md
	// describes. The REST API uses the ports directly. Both may be nil. Node.Postgres, Node.Store
	// and Node.Clock are ignored, with a warning.
	WrapPostgres func(ha.Postgres) ha.Postgres
	WrapStore    func(ha.Store) ha.Store
	// REST configures the API, and Server its HTTP server. By default that listens on port 8008 of
	// Host, and anyone who reaches it may change the cluster. Give all members the same login in
	// REST.Access: the default Node.Peers sends it, as failsafe mode needs.
	REST   rest.Config
	Server rest.ServerConfig
	// Watchdog is the device that resets the machine as a last resort. It is opened when the
	// settings ask for one, by a leader or if an earlier agent has left it running.
	Watchdog watchdog.Config
	// CertificateFiles names further PEM files whose expiry the agent watches, by their use, such
	// as "store". It knows those of PostgreSQL, of its roles and of Server.TLS. It may be nil.
	CertificateFiles func() map[string]string
	// CheckStore adds findings to the check of the store in `tanistctl doctor`, for example about
	// a store that this program runs. It must return when ctx ends. It may be nil.
	CheckStore func(ctx context.Context) []finding.Finding
	// CheckSecrets adds findings to the check of secrets in `tanistctl doctor`. An error says what
	// it could not find out, and makes that check unknown. It may be nil.
	CheckSecrets func(ctx context.Context) ([]finding.Finding, error)
	// ExtraNames are the shared names in this member's certificate, such as that of a proxy.
	// `tanistctl doctor` compares them between the members. They do not change the certificate.
	ExtraNames []string
	// StoreVoters says for each voting member of a DCS that the agents run, by the name of its
	// agent, whether it is healthy. From that, `tanistctl doctor` tells whether the DCS would
	// survive the loss of a site. It must return when ctx ends. It may be nil, and may return nil.
	StoreVoters func(ctx context.Context) map[string]bool
	// CheckStart says why this program would not start again, for example with its files as they
	// are now. `tanistctl doctor` shows the error, which must quote no secret. It may be nil.
	CheckStart func() error
	// OwnServer means that the caller serves Agent.Handler at Node.APIURL.
	OwnServer bool
	// Unfenced runs without a guard: if the agent is killed or hangs, its server stays writable
	// after another one is promoted.
	Unfenced bool
	// Logger is used by all parts that do not have their own. The default is slog.Default.
	Logger *slog.Logger
}

// DefaultPort is the default port of the REST API.
const DefaultPort = 8008

// DefaultHBA are access rules that accept every client with a valid password, including members.
func DefaultHBA() []string {
	return []string{"local all all scram-sha-256", "host all,replication all all scram-sha-256"}
}

// withDefaults fills in the unset fields. Its error lists all required fields that are missing.
func (c Config) withDefaults(base *baseSettings) (Config, error) {
	if err := c.validate(); err != nil {
		return c, fmt.Errorf("agent: %w", err)
	}
	log := logqueue.Wrap(cmp.Or(c.Logger, c.Node.Logger, slog.Default()))
	c.warnOfIgnoredParts(log)
	if c.Node.Parse == nil {
		c.Node.Parse = base.parse
	}
	initial, err := c.Node.Parse(nil)
	if err != nil {
		return c, fmt.Errorf("agent: the settings: %w", err)
	}

	p := &c.Postgres
	p.Name = c.Name
	p.Scope = c.Scope
	p.Settings = initial.Postgres
	p.ListenAddresses = cmp.Or(p.ListenAddresses, c.Host)
	p.Port = cmp.Or(p.Port, 5432)
	p.Logger = cmp.Or(p.Logger, log)
	if p.Connector == nil {
		p.Connector = pgxdriver.Connector{}
	}

	if !c.OwnServer {
		c.Server.Listen = cmp.Or(c.Server.Listen, net.JoinHostPort(c.Host, strconv.Itoa(DefaultPort)))
	}
	c.Server.Logger = cmp.Or(c.Server.Logger, log)
	c.REST.Logger = cmp.Or(c.REST.Logger, log)

	n := &c.Node
	n.Name, n.Scope, n.Logger = c.Name, c.Scope, log
	address := net.JoinHostPort(c.Host, strconv.Itoa(p.Port))
	n.ConnURL = cmp.Or(n.ConnURL, "postgres://"+address+"/"+cmp.Or(p.Database, "postgres"))
	n.APIURL = cmp.Or(n.APIURL, c.apiURL())
	if n.BootstrapConfig == nil {
		n.BootstrapConfig = []byte("{}")
	}
	if n.Peers == nil {
		login := restclient.Options{Username: c.REST.Access.Username, Password: c.REST.Access.Password}
		if n.Peers, err = restclient.New(login); err != nil {
			return c, err
		}
	}
	n.Peers = peersForCluster(n.Peers, c.Scope, log)
	return c, nil
}

// warnOfIgnoredParts names the parts that the caller has set, and that the agent replaces.
func (c *Config) warnOfIgnoredParts(log *slog.Logger) {
	const own = "the agent needs its own"
	for _, part := range []struct {
		name  string
		isSet bool
		hint  string
	}{
		{"Node.Postgres", c.Node.Postgres != nil, "use WrapPostgres"},
		{"Node.Store", c.Node.Store != nil, "use Store or WrapStore"},
		{"Node.Clock", c.Node.Clock != nil, own},
		{"Postgres.Launcher", c.Postgres.Launcher != nil, "implement instance.Launcher in Node.Fence"},
		{"REST.Node", c.REST.Node != nil, own},
		{"REST.Store", c.REST.Store != nil, own},
		{"REST.Peers", c.REST.Peers != nil, "use Node.Peers"},
		{"REST.Parameters", c.REST.Parameters != nil, own},
		{"REST.Warm", c.REST.Warm != nil, own},
		{"Server.Handler", c.Server.Handler != nil, "set OwnServer, and wrap Agent.Handler"},
	} {
		if part.isSet {
			log.Warn("agent.Config." + part.name + " is ignored (hint: " + part.hint + ")")
		}
	}
}

// peersForCluster makes a REST client reject the answers of other clusters' agents. A client inside
// a wrapper cannot be replaced, so the caller must have done that.
func peersForCluster(peers ha.Peers, scope string, log *slog.Logger) ha.Peers {
	if client, ok := peers.(*restclient.Client); ok {
		return client.ForCluster(scope)
	}
	client, isWrapped := wrapper.As[*restclient.Client](peers)
	if isWrapped && !reflect.DeepEqual(client, client.ForCluster(scope)) {
		log.Warn("Node.Peers wraps a REST client that accepts answers from the agents of other clusters " +
			"(hint: wrap client.ForCluster(scope))")
	}
	return peers
}

// validate reports all missing and conflicting fields.
func (c *Config) validate() error {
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
	hasStore := store.IsValid() && (store.Kind() != reflect.Pointer || !store.IsNil())
	need(hasStore, "Store is nil: etcd3.New creates one, for example; check its error")
	need(!c.OwnServer || c.Node.APIURL != "",
		"Node.APIURL is empty, and OwnServer is set: the other nodes must know where you serve Handler")
	need(!c.OwnServer || c.Server.Listen == "",
		"Server.Listen is set, and OwnServer says that you serve Handler yourself: leave one of them out")
	return errors.Join(errs...)
}

// apiURL returns the URL at which the other nodes reach the agent's HTTP server.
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
