package config

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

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

func (c *Config) readPostgreSQL(s *document.Section) {
	p := PostgreSQL{
		ConnectAddress:    readHostPort(s, "connect_address", 5432),
		ProxyAddress:      readHostPort(s, "proxy_address", 5432),
		DataDir:           readDirectory(s, "data_dir"),
		ConfigBaseName:    s.Text("config_base_name", "postgresql"),
		CustomConf:        s.Text("custom_conf", ""),
		BinDir:            s.Text("bin_dir", ""),
		Database:          s.Text("database", "postgres"),
		PgPass:            s.Text("pgpass", ""),
		KrbSrvName:        s.Text("krbsrvname", ""),
		UseUnixSocket:     s.Boolean("use_unix_socket", false),
		UseUnixSocketRepl: s.Boolean("use_unix_socket_repl", false),
	}
	p.ConfigDir = s.Text("config_dir", p.DataDir)
	p.readListen(s)
	names := s.Sub("bin_name")
	for _, n := range []string{
		"pg_ctl", "initdb", "pg_controldata", "pg_basebackup", "postgres", "pg_isready", "pg_rewind",
	} {
		if v := names.Text(n, ""); v != "" {
			if p.BinName == nil {
				p.BinName = map[string]string{}
			}
			p.BinName[n] = v
		}
	}
	names.Done()
	p.Authentication = readAuthentication(s)
	s.Known["name"], s.Known["scope"] = true, true
	warnControlled(s)
	document.MarkSettings(s)
	s.Done()
	c.PostgreSQL = p
}

// warnControlled warns about local settings that only the dynamic configuration can set.
func warnControlled(s *document.Section) {
	params := s.Sub("parameters")
	var shared []string
	for _, name := range s.Reader.Tree.Ordered(params.Path, params.Values) {
		if !postgres.IsControlled(name) || params.Values[name] == nil {
			continue
		}
		isSetByAgent := func(c postgres.Controlled) bool { return c.Never && strings.EqualFold(c.Name, name) }
		if slices.ContainsFunc(postgres.ControlledParameters(), isSetByAgent) {
			s.Reader.Warn(params.At(name), "does nothing here: the agent sets it",
				"it is derived from postgresql.listen, data_dir and scope")
			continue
		}
		shared = append(shared, name)
	}
	if len(shared) > 0 {
		s.Reader.Warn(
			params.Path,
			"all members must agree on "+strings.Join(shared, ", ")+", so their values in this file are ignored",
			"change them with `tanistctl edit-config`; a new cluster takes them from bootstrap.dcs.postgresql.parameters",
		)
	}
	if s.Has("use_slots") {
		s.Reader.Ignore(s.At("use_slots"), "does nothing here: it is one setting for the whole cluster",
			"change it with `tanistctl edit-config`")
	}
}

// readListen reads HOST[,HOST…]:PORT. IPv6 addresses may be in brackets. The last one must be,
// because the port follows it.
func (p *PostgreSQL) readListen(s *document.Section) {
	p.ListenPort = 5432
	if !s.Has("listen") {
		return
	}
	bad := func() { s.FailValue("listen", "HOST:PORT or HOST,HOST:PORT", "for example 0.0.0.0:5432") }
	text, ok := s.Get("listen").(string)
	if !ok {
		bad()
		return
	}
	if s.RefuseInvisible("listen", text) {
		return
	}
	hosts := strings.Split(text, ",")
	last := len(hosts) - 1
	hp, err := ParseHostPort(strings.TrimSpace(hosts[last]), 5432)
	if err != nil {
		bad()
		return
	}
	p.ListenPort = hp.Port
	for i, h := range hosts {
		host := strings.Trim(strings.TrimSpace(h), "[]")
		if i == last {
			host = hp.Host
		}
		if host == "" || !isHostList(host) { // a port belongs to the last one only
			bad()
			return
		}
		if !slices.Contains(p.ListenHosts, host) { // PostgreSQL would find its own port in use
			p.ListenHosts = append(p.ListenHosts, host)
		}
	}
	if len(p.ListenHosts) > 1 && slices.Contains(p.ListenHosts, "*") {
		s.Reader.Fail(s.At("listen"), "* stands for all addresses and must stand alone",
			"write *:"+strconv.Itoa(p.ListenPort))
	}
	if first := (HostPort{p.ListenHosts[0], p.ListenPort}); p.ConnectAddress == (HostPort{}) && !first.Wildcard() {
		p.ConnectAddress = first
	}
}

// ListenAddresses is the value of PostgreSQL's listen_addresses.
func (p PostgreSQL) ListenAddresses() string { return strings.Join(p.ListenHosts, ",") }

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

// Authentication holds the roles that the agents use. Rewind is empty where pg_rewind runs as the
// superuser.
type Authentication struct {
	Superuser, Replication, Rewind Credentials
}

func readAuthentication(s *document.Section) Authentication {
	auth := s.Sub("authentication")
	rewind := "rewind"
	if !auth.Present() { // the layout of Patroni 1
		auth, rewind = s, "pg_rewind"
		if !s.Has("superuser") && !s.Has("replication") && !s.Has("pg_rewind") {
			return Authentication{}
		}
	}
	a := Authentication{
		Superuser:   readCredentials(auth.Sub("superuser")),
		Replication: readCredentials(auth.Sub("replication")),
		Rewind:      readCredentials(auth.Sub(rewind)),
	}
	if auth != s {
		auth.Done()
	} else if !s.Has("superuser") {
		a.Superuser = a.Rewind
	}
	return a
}

// Credentials are a role, its password, and libpq's settings for its connections: sslmode, sslcert
// and so on.
type Credentials struct {
	Username string
	Password Secret
	Options  postgres.Conninfo // hides its secrets when printed
}

// credentialKeys are the keys of one role under authentication.
var credentialKeys = []string{
	"username", "password", "sslmode", "sslcert", "sslkey", "sslpassword", "sslrootcert", "sslcrl",
	"sslcrldir", "gssencmode", "channel_binding", "sslnegotiation",
}

// libpqOptionValues are the values that libpq accepts for some of credentialKeys.
var libpqOptionValues = map[string][]string{
	"sslmode":         {"prefer", "disable", "allow", "require", "verify-ca", "verify-full"},
	"gssencmode":      {"prefer", "disable", "require"},
	"channel_binding": {"prefer", "disable", "require"},
	"sslnegotiation":  {"postgres", "direct"},
}

func readCredentials(s *document.Section) Credentials {
	cr := Credentials{Username: s.Line("username"), Password: readSecret(s, "password")}
	for _, k := range credentialKeys[2:] {
		if v := s.Line(k); v != "" {
			if cr.Options == nil {
				cr.Options = postgres.Conninfo{}
			}
			cr.Options[k] = v
			if words := libpqOptionValues[k]; words != nil && !slices.Contains(words, v) {
				s.FailValue(k, "one of "+strings.Join(words, ", "), document.DidYouMean(v, words))
			}
		}
	}
	s.Done()
	return cr
}
