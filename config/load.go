package config

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/input/document"
	"github.com/tanist-ha/tanist/internal/input/tlsfile"
	"github.com/tanist-ha/tanist/postgres"
)

// Load reads, merges and parses the configuration. The error joins all problems, each an *Error.
// Config is not nil if the sources could be read, so that Validate can add its findings. For
// anything else, use it only if there is no error. Load requires no key, because a tool needs less
// than an agent. Validate checks what an agent needs.
func Load(o Options) (*Config, []Warning, error) { return loadFor(o, false) }

func loadFor(o Options, isWitness bool) (*Config, []Warning, error) {
	t, warnings, err := readSources(o)
	if err != nil {
		return nil, warnings, err
	}
	c := &Config{Path: o.Path, tree: t}
	r := &document.Reader{Tree: t}
	root := r.Root()
	c.readTopLevel(root)
	c.readTLS(root.Sub("tls"))
	c.readRestAPI(root.Sub("restapi"))
	c.readCtl(root.Sub("ctl"))
	c.readStores(root, o.Environ)
	c.readLog(root.Sub("log"))
	c.readWatchdog(root.Sub("watchdog"))
	c.readTags(root)
	c.readBootstrap(root.Sub("bootstrap"))
	c.readPostgreSQL(root.Sub("postgresql"))
	if superuser := &c.PostgreSQL.Authentication.Superuser; superuser.Username == "" {
		superuser.Username = environ(o.Environ).defaultRole()
	}
	root.Done()
	c.applyTLS(isWitness)
	c.checkSettings(r)
	c.checkSizes(r)
	return c, sortWarnings(append(warnings, r.Warnings...)), document.JoinProblems(r.Problems)
}

func sortWarnings(warnings []Warning) []Warning {
	return document.SortByLocation(warnings, func(w Warning) Where { return w.Where })
}

func (c *Config) readTopLevel(s *document.Section) {
	c.Name = s.Text("name", "")
	if c.Name == "" {
		c.Name = s.Sub("postgresql").Text("name", "") // as Patroni 1 had it
	}
	c.Scope = s.Text("scope", "")
	if c.Namespace = strings.Trim(s.Text("namespace", dcs.DefaultNamespace), "/"); c.Namespace == "" {
		c.Namespace = dcs.RootNamespace
	}
	for _, k := range []string{"thread_pool_size", "thread_stack_size"} { // for Patroni's Python threads
		s.Known[k] = true
	}
	for _, k := range []string{"ttl", "loop_wait", "retry_timeout"} {
		if s.Has(k) {
			what, hint := s.ExplainUnknown(k)
			s.Reader.Warn(s.At(k), what, hint)
		}
	}
}

func (c *Config) readRestAPI(s *document.Section) {
	auth := s.Sub("authentication")
	c.RestAPI = RestAPI{
		Listen:                  readListenAddress(s, "listen"),
		ConnectAddress:          readHostPort(s, "connect_address", 0),
		Username:                auth.Text("username", ""),
		Password:                readSecret(auth, "password"),
		CertFile:                s.Text("certfile", ""),
		KeyFile:                 s.Text("keyfile", ""),
		KeyFilePassword:         readSecret(s, "keyfile_password"),
		CAFile:                  s.Text("cafile", ""),
		Ciphers:                 s.Text("ciphers", ""),
		VerifyClient:            s.OneOf("verify_client", "none", "optional", "required"),
		Allowlist:               s.Words("allowlist"),
		AllowlistIncludeMembers: s.Boolean("allowlist_include_members", false),
		HTTPExtraHeaders:        s.TextMap("http_extra_headers"),
		HTTPSExtraHeaders:       s.TextMap("https_extra_headers"),
		RequestQueueSize:        int(s.Integer("request_queue_size", 5, 0, 4096, "")),
		ServerTokens:            s.OneOf("server_tokens", "original", "minimal", "productonly"),
	}
	s.Known["thread_pool_size"] = true
	c.RestAPI.splitAuth(s)
	c.RestAPI.checkAuth(s, auth)
	if c.RestAPI.Ciphers != "" && len(tlsfile.Ciphers(c.RestAPI.Ciphers)) == 0 {
		s.Reader.Warn(
			s.At("ciphers"),
			"permits none of the ciphers that Go offers for TLS 1.2, so clients need TLS 1.3",
			"add ECDHE+AESGCM for those that lack it",
		)
	}
	checkAllowlist(s, c.RestAPI.Allowlist)
	if c.RestAPI.ConnectAddress == (HostPort{}) && !c.RestAPI.Listen.Wildcard() {
		c.RestAPI.ConnectAddress = c.RestAPI.Listen
	}
	auth.Done()
	s.Done()
}

// splitAuth reads restapi.auth, the short form USERNAME:PASSWORD.
func (a *RestAPI) splitAuth(s *document.Section) {
	short := s.Line("auth")
	user, password, ok := strings.Cut(short, ":")
	switch {
	case a.Username != "" || !s.Has("auth"):
	case !ok || user == "" || password == "":
		s.Reader.Fail(s.At("auth"), "must be USERNAME:PASSWORD", "with this value, no password would be required")
	default:
		a.Username, a.Password = user, Secret(password)
	}
}

// checkAuth refuses credentials that would let everybody in.
func (a *RestAPI) checkAuth(s, auth *document.Section) {
	_, user := s.Reader.Tree.Places[document.JoinPath(auth.At("username"))]
	_, password := s.Reader.Tree.Places[document.JoinPath(auth.At("password"))]
	switch {
	case (a.Username == "") != (a.Password == ""):
		s.Reader.Fail(s.At("authentication"), "username and password belong together", "set both, or neither")
	case a.Username == "" && auth.Present() && (user || password):
		s.Reader.Fail(s.At("authentication"), "username and password are empty",
			"set both, or remove the section, which lets everybody change the cluster")
	}
}

func (c *Config) readCtl(s *document.Section) {
	auth := s.Sub("authentication")
	c.Ctl = Ctl{
		Insecure:        s.Boolean("insecure", false),
		CACert:          s.Text("cacert", c.RestAPI.CAFile),
		CertFile:        s.Text("certfile", ""),
		KeyFile:         s.Text("keyfile", ""),
		KeyFilePassword: readSecret(s, "keyfile_password"),
		Username:        auth.Text("username", ""),
		Password:        readSecret(auth, "password"),
	}
	if user, password, ok := strings.Cut(s.Line("auth"), ":"); ok && c.Ctl.Username == "" {
		c.Ctl.Username, c.Ctl.Password = user, Secret(password)
	}
	if c.Ctl.Username == "" {
		c.Ctl.Username, c.Ctl.Password = c.RestAPI.Username, c.RestAPI.Password
	}
	auth.Done()
	s.Done()
}

func (c *Config) readLog(s *document.Section) {
	l := Log{
		Type:           s.OneOf("type", "plain", "json"),
		Level:          readLogLevel(s, "level", "INFO"),
		TracebackLevel: readLogLevel(s, "traceback_level", "ERROR"),
		DateFormat:     s.Text("dateformat", ""),
		StaticFields:   s.TextMap("static_fields"),
		MaxQueueSize:   int(s.Integer("max_queue_size", 1000, 0, math.MaxInt32, "")),
		Dir:            s.Text("dir", ""),
		FileNum:        int(s.Integer("file_num", 4, 0, math.MaxInt32, "")),
		FileSize:       s.Integer("file_size", 25_000_000, 0, math.MaxInt64, ""),
		Mode:           int(s.Integer("mode", 0, 0, 0o777, "")),
		Deduplicate:    s.Boolean("deduplicate_heartbeat_logs", false),
	}
	if list, ok := s.Get("format").([]any); ok {
		l.FormatFields = list
	} else {
		l.Format = s.Text("format", "")
	}
	loggers := s.Sub("loggers")
	for _, name := range document.SortedKeys(loggers.Values) {
		if l.Loggers == nil {
			l.Loggers = map[string]string{}
		}
		l.Loggers[name] = readLogLevel(loggers, name, "INFO")
	}
	c.Log = l
	s.Done()
}

// readLogLevel reads one of Python's log levels; WARN and FATAL are the older spellings of WARNING
// and CRITICAL.
func readLogLevel(s *document.Section, key, def string) string {
	levels := []string{"debug", "info", "warning", "error", "critical", "warn", "fatal"}
	levels = slices.DeleteFunc(levels, func(l string) bool { return strings.EqualFold(l, def) })
	levels = slices.Insert(levels, 0, strings.ToLower(def)) // OneOf takes the first as the default
	switch l := strings.ToUpper(s.OneOf(key, levels...)); l {
	case "WARN":
		return "WARNING"
	case "FATAL":
		return "CRITICAL"
	default:
		return l
	}
}

func (c *Config) readWatchdog(s *document.Section) {
	mode := "automatic"
	switch v := s.Get("mode").(type) {
	case bool: // `mode: off` is a boolean in YAML 1.1
		if !v {
			mode = "off"
		} else {
			s.FailValue("mode", "off, automatic or required", "")
		}
	default:
		mode = s.OneOf("mode", "automatic", "off", "required", "auto", "require", "disable", "disabled", "false")
		switch mode {
		case "auto":
			mode = "automatic"
		case "require":
			mode = "required"
		case "disable", "disabled", "false":
			mode = "off"
		}
	}
	c.Watchdog = Watchdog{
		Mode:         mode,
		Device:       s.Text("device", "/dev/watchdog"),
		SafetyMargin: int(s.Integer("safety_margin", 5, -1, math.MaxInt32, "s")),
		Driver:       s.OneOf("driver", "default", "testing"),
	}
	s.Done()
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
				"it follows from postgresql.listen, data_dir and scope")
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
		s.Reader.Warn(s.At("use_slots"), "does nothing here: it is one setting for the whole cluster",
			"change it with `tanistctl edit-config`")
	}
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

func (c *Config) readBootstrap(s *document.Section) {
	b := Bootstrap{
		HBA:           s.Texts("pg_hba"),
		PostBootstrap: s.Text("post_bootstrap", s.Text("post_init", "")),
		Never:         !s.Boolean("create_cluster", true),
	}
	if wrong := document.QuotingProblem(b.PostBootstrap); wrong != "" {
		s.Reader.Warn(s.At("post_bootstrap"), wrong, "")
	}
	b.Method = readBootstrapMethod(s)
	opts, problems := document.ReadOptions(s, "initdb", []string{
		"pgdata", "nosync", "no-sync", "pwfile", "sync-only", "version",
	})
	for _, p := range problems {
		s.Reader.Fail(p.Path, p.What, p.Hint)
	}
	b.InitDB = opts
	b.Users = readUsers(s)
	dcs := s.Sub("dcs")
	b.DCS = s.Reader.Tree.OrderedJSON(dcs.Path, dcs.Values)
	document.CheckDynamicKeys(dcs)
	s.Done()
	c.Bootstrap = b
}

func readUsers(s *document.Section) []User {
	users := s.Sub("users")
	var out []User
	for _, name := range s.Reader.Tree.Ordered(users.Path, users.Values) {
		u := users.Sub(name)
		out = append(out, User{name, readSecret(u, "password"), u.Texts("options")})
		u.Done()
	}
	if len(out) > 0 {
		s.Reader.Warn(users.Path, "is honoured here, but Patroni dropped it in version 4 and ignores it",
			"create roles in a post_bootstrap script")
	}
	return out
}

// LoadAgent calls Load and then Validate. The error joins everything that keeps an agent from
// running.
func LoadAgent(o Options, checks Checks) (*Config, []Warning, error) {
	return loadValid(o, false, func(c *Config) ([]Warning, error) { return c.Validate(checks) })
}

// LoadWitness is the same for a witness.
func LoadWitness(o Options, checks Checks) (*Config, []Warning, error) {
	return loadValid(o, true, func(c *Config) ([]Warning, error) { return c.ValidateWitness(checks) })
}

func loadValid(o Options, isWitness bool, validate func(*Config) ([]Warning, error)) (*Config, []Warning, error) {
	c, warnings, err := loadFor(o, isWitness)
	if c != nil {
		more, invalid := validate(c)
		warnings, err = append(warnings, more...), errors.Join(document.Errors(err, invalid)...)
	}
	return c, warnings, err
}
