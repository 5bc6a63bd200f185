package config

import (
	"net/url"
	"path/filepath"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/postgres"
)

// Config is what one agent or tool reads from its file and environment. It does not change until
// the file is read again. The cluster's dynamic configuration comes from Dynamic.
type Config struct {
	Path      string // as it was given to Load; "" for the environment alone
	Scope     string // name of the cluster
	Namespace string // prefix of the keys in the store, without slashes around: "service" unless set; "/" for none
	Name      string // of this member; unique in the cluster

	TLS        TLS
	RestAPI    RestAPI
	Ctl        Ctl
	Etcd3      *Etcd3      // from etcd3: or etcd:; nil if neither is there
	Consul     *Consul     // nil if the section is not there
	ZooKeeper  *ZooKeeper  // nil if neither zookeeper nor exhibitor is there
	EmbedEtcd  *EmbedEtcd  // nil if the agent runs no etcd of its own
	Kubernetes *Kubernetes // nil if the section is not there
	Log        Log
	Bootstrap  Bootstrap
	PostgreSQL PostgreSQL
	Tags       ha.Tags
	Watchdog   Watchdog

	tree *document.Tree
}

// RestAPI is the section restapi: the HTTP server for HAProxy, tools and peers.
type RestAPI struct {
	Listen                  HostPort
	ConnectAddress          HostPort // published to the others; Listen unless set
	Username                string   // of basic authentication, "" for none; it guards the unsafe methods
	Password                Secret
	CertFile, KeyFile       string // CertFile set: https
	KeyFilePassword         Secret
	CAFile                  string
	Ciphers                 string // of TLS 1.2, in OpenSSL's notation
	VerifyClient            string // none, optional or required
	Allowlist               []string
	AllowlistIncludeMembers bool
	HTTPExtraHeaders        map[string]string
	HTTPSExtraHeaders       map[string]string
	RequestQueueSize        int
	ServerTokens            string // original, minimal or productonly
}

// Scheme is https if there is a certificate, else http.
func (r RestAPI) Scheme() string {
	if r.CertFile != "" {
		return "https"
	}
	return "http"
}

// Ctl is the section ctl: how this program connects to REST APIs. Missing values are taken from
// restapi.
type Ctl struct {
	Insecure          bool // do not verify the server's certificate
	CACert            string
	CertFile, KeyFile string
	KeyFilePassword   Secret
	Username          string
	Password          Secret
}

// Log is the section log.
type Log struct {
	Type           string // plain or json
	Level          string // DEBUG, INFO, WARNING, ERROR or CRITICAL
	TracebackLevel string
	Format         string
	FormatFields   []any // the list form of log.format, for json
	DateFormat     string
	StaticFields   map[string]string
	MaxQueueSize   int
	Dir            string // "": standard error; else DIR/patroni.log
	FileNum        int    // files kept
	FileSize       int64  // bytes before the file is rotated
	Mode           int    // of the file, 0: by umask
	Loggers        map[string]string
	Deduplicate    bool
}

// Watchdog is the section watchdog.
type Watchdog struct {
	Mode         string // off, automatic or required
	Device       string
	SafetyMargin int    // seconds; -1: the device counts half of the ttl
	Driver       string // default or testing
}

// settings converts the section to the form that a node uses.
func (w *Watchdog) settings() ha.WatchdogSettings {
	s := ha.WatchdogSettings{SafetyMargin: time.Duration(w.SafetyMargin) * time.Second}
	switch w.Mode {
	case "automatic":
		s.Mode = ha.WatchdogAutomatic
	case "required":
		s.Mode = ha.WatchdogRequired
	}
	return s
}

// Bootstrap is the section bootstrap: how a cluster is created. It has no effect on one that
// exists.
type Bootstrap struct {
	DCS           []byte           // bootstrap.dcs as JSON, keys in the order of the file; never nil
	Method        *BootstrapMethod // makes the data directory; nil: initdb
	InitDB        []string         // options of initdb, in the form --name=value
	HBA           []string         // lines for pg_hba.conf, where postgresql.pg_hba has none
	Users         []User
	PostBootstrap string // command, run with a connection string as last argument
	Never         bool   // create_cluster is false: without data, the member waits for a leader
}

// BootstrapMethod is a command that makes the data directory of a new cluster, as from a backup.
type BootstrapMethod struct {
	Name         string
	Command      string
	Args         []string          // follow the command, as --name=value
	Plain        bool              // no_params: the agent adds neither --scope nor --datadir
	KeepRecovery bool              // keep_existing_recovery_conf
	Recovery     map[string]string // recovery_conf; nil: there is none
}

// User is a role to create when the cluster is created. Patroni 4 dropped it.
type User struct {
	Name     string
	Password Secret
	Options  []string // as CREATE ROLE takes them: createdb, createrole
}

// PostgreSQL holds the settings of the local server that are fixed while the agent runs. Dynamic
// returns the rest of the section postgresql.
type PostgreSQL struct {
	ListenHosts    []string // "*" stands alone
	ListenPort     int
	ConnectAddress HostPort // published; the first of ListenHosts unless set
	ProxyAddress   HostPort // published if set
	DataDir        string
	ConfigDir      string            // DataDir unless set
	ConfigBaseName string            // "postgresql" unless set
	CustomConf     string            // included instead of the base configuration, "" for none
	BinDir         string            // "": see ProgramFolder
	BinName        map[string]string // other names of programs: pg_ctl, initdb, …
	Database       string            // for maintenance; "postgres" unless set
	PgPass         string            // path of the password file; "" for the agent's choice
	KrbSrvName     string
	// UseUnixSocket makes the agent's own connections use a Unix socket. UseUnixSocketRepl does the
	// same for its replication connections.
	UseUnixSocket, UseUnixSocketRepl bool
	Authentication                   Authentication
}

// Authentication holds the roles that the agents use. Rewind is empty where pg_rewind runs as the
// superuser.
type Authentication struct {
	Superuser, Replication, Rewind Credentials
}

// Credentials are a role, its password, and libpq's settings for its connections: sslmode, sslcert
// and so on.
type Credentials struct {
	Username string
	Password Secret
	Options  postgres.Conninfo // hides its secrets when printed
}

// Program is the path of one of PostgreSQL's programs, by its usual name: "pg_ctl". Where
// ProgramFolder is "" it is a bare name, to be searched on PATH.
func (p PostgreSQL) Program(name string) string {
	if other := p.BinName[name]; other != "" {
		name = other
	}
	folder := p.ProgramFolder()
	if folder == "" {
		return name
	}
	return filepath.Join(folder, name)
}

// HasStore reports whether a store is named that this release can use.
func (c *Config) HasStore() bool {
	return c.Etcd3 != nil || c.Consul != nil || c.ZooKeeper != nil || c.EmbedEtcd != nil || c.Kubernetes != nil
}

// ConnURL is published as conn_url: postgres://HOST:PORT/DATABASE, without credentials.
func (c *Config) ConnURL() string { return c.postgresURL(c.PostgreSQL.ConnectAddress) }

// ProxyURL is published as proxy_url; "" without proxy_address.
func (c *Config) ProxyURL() string { return c.postgresURL(c.PostgreSQL.ProxyAddress) }

func (c *Config) postgresURL(a HostPort) string {
	if a == (HostPort{}) {
		return ""
	}
	return (&url.URL{Scheme: "postgres", Host: a.String(), Path: "/" + c.PostgreSQL.Database}).String()
}

// APIURL is published as api_url: http(s)://HOST:PORT/patroni.
func (c *Config) APIURL() string {
	if c.RestAPI.ConnectAddress == (HostPort{}) {
		return ""
	}
	return c.RestAPI.Scheme() + "://" + c.RestAPI.ConnectAddress.String() + "/patroni"
}
