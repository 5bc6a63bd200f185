package pgbouncer

import (
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/secretfile"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/tls/tlsfile"
	"github.com/tanist-ha/tanist/route"
)

// Config is a checked configuration file.
type Config struct {
	Route     route.Config
	console   *pgconn.Config
	file      string
	databases map[string]string // the settings of each, without host and port
}

// Load reads and checks a configuration file. It reports all problems at once.
func Load(path string) (*Config, []document.Warning, error) {
	tree, warnings, err := yamlfile.ReadFile(path)
	if err != nil {
		return nil, warnings, err
	}
	r := &document.Reader{Tree: tree, Warnings: warnings}
	root := r.Root()
	cfg := &Config{Route: readRoute(root)}
	cfg.readPgBouncer(root.Sub("pgbouncer"))
	refuseUnknownKeys(root)
	return cfg, r.Warnings, document.JoinProblems(r.Problems)
}

func readRoute(root *document.Section) route.Config {
	api := root.Sub("restapi")
	cfg := route.Config{
		Members: root.Words("members"), Name: asWritten(root, "name"),
		Username: asWritten(api, "username"), Password: readPassword(api),
		HoldTimeout: time.Duration(root.Integer("hold_timeout", 0, 0, math.MaxUint16, "s")) * time.Second,
	}
	for _, err := range document.Errors(cfg.Validate()) {
		root.Reader.Fail(nil, err.Error(), "")
	}
	pair := tlsfile.Pair{CertFile: api.Text("certfile", ""), KeyFile: api.Text("keyfile", "")}
	var err error
	if cfg.CurrentTLS, err = tlsfile.CurrentClient(api.Text("cacert", ""), pair); err != nil {
		root.Reader.Fail(api.Path, err.Error(), "")
	}
	refuseUnknownKeys(api)
	return cfg
}

// readPassword reads password, or the file that password_file names.
func readPassword(s *document.Section) string {
	const fileKey = "password" + secretfile.Suffix
	if !s.Has(fileKey) {
		return asWritten(s, "password")
	}
	if s.Has("password") {
		s.Reader.Fail(s.At("password"), "is set together with "+fileKey, "remove one of the two")
	}
	password, err := secretfile.Read(s.Text(fileKey, ""))
	if err != nil {
		s.Reader.Fail(s.At(fileKey), err.Error(), secretfile.Hint)
	} else if hidden := secretfile.Hidden(password); hidden != "" {
		s.Reader.Warn(s.At(fileKey), "the file has "+hidden+", which becomes part of the value", "")
	}
	return password
}

// asWritten reads a line of text. Release 0.3.0 did not take 0123 or no for a number or a boolean
// here, so a password of that form keeps its meaning.
func asWritten(s *document.Section, key string) string {
	switch s.Get(key).(type) {
	case bool, int64, float64:
		return s.Reader.Tree.Places[document.JoinPath(s.At(key))].Raw
	}
	return s.Line(key)
}

func refuseUnknownKeys(s *document.Section) {
	for _, key := range document.SortedKeys(s.Values) {
		if !s.Known[key] {
			s.Reader.Fail(s.At(key), "unknown key", document.DidYouMean(key, document.SortedKeys(s.Known)))
		}
	}
}

func (cfg *Config) readPgBouncer(s *document.Section) {
	var err error
	console := s.Text("console", "")
	if cfg.console, err = pgconn.ParseConfig(console); err != nil || console == "" {
		// The error is left out, because it may quote a password.
		s.Reader.Fail(s.At("console"), "want a connection string",
			"for example host=/var/run/postgresql port=6432 user=pgbouncer")
	} else {
		cfg.console.Database = "pgbouncer"
	}
	if cfg.file = s.Text("file", ""); !filepath.IsAbs(cfg.file) {
		s.Reader.Fail(s.At("file"), "want the absolute path of a file that PgBouncer includes", "")
	}
	if cfg.databases = s.TextMap("databases"); len(cfg.databases) == 0 {
		s.Reader.Fail(s.At("databases"), "name at least one, as in `app: dbname=app`", "")
	}
	for _, name := range document.SortedKeys(cfg.databases) {
		checkDatabase(s.Reader, append(s.At("databases"), name), name, cfg.databases[name])
	}
	refuseUnknownKeys(s)
}

var validName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}$`)

func checkDatabase(r *document.Reader, path []string, name, text string) {
	settings, isValid := parseSettings(text)
	switch {
	case name == "*":
		r.Fail(path, "PgBouncer cannot pause databases that it creates on demand", "name each one")
	case name == "pgbouncer":
		r.Fail(path, "that is the name of the console", "")
	case !validName.MatchString(name):
		r.Fail(path, "want a name of at most 63 letters, digits, dots, dashes and underscores", "")
	case strings.ContainsAny(text, "\r\n\x00"):
		r.Fail(path, "want one line", "")
	case !isValid:
		r.Fail(path, "want settings such as dbname=app pool_size=20", "put a value with spaces in single quotes")
	default:
		for _, key := range document.SortedKeys(settings) {
			checkSetting(r, path, key, settings[key])
		}
	}
}

// The settings of a database in PgBouncer 1.24. Other versions have more or fewer, so PgBouncer
// itself decides when the command starts.
var (
	numberSettings = []string{
		"pool_size", "min_pool_size", "reserve_pool", "reserve_pool_size", "max_db_connections",
		"max_db_client_connections", "server_lifetime",
	}
	knownSettings = append([]string{
		"dbname", "user", "password", "auth_user", "auth_query", "auth_dbname", "client_encoding", "datestyle",
		"timezone", "load_balance_hosts", "pool_mode", "connect_query", "application_name",
	}, numberSettings...)
	poolModes = []string{"session", "transaction", "statement"}
)

// checkSetting quotes no value: it may be a password.
func checkSetting(r *document.Reader, path []string, key, value string) {
	switch {
	case key == "host" || key == "port":
		r.Fail(path, "leave out host and port: they are the primary's", "")
	case key == "pool_mode" && !slices.Contains(poolModes, strings.ToLower(value)):
		r.Fail(path, "pool_mode must be one of "+strings.Join(poolModes, ", "), "")
	case !slices.Contains(knownSettings, key):
		r.Warn(path, key+" is not a setting of PgBouncer 1.24", document.DidYouMean(key, knownSettings))
	case slices.Contains(numberSettings, key) && strings.Trim(value, "-0123456789") != "":
		r.Warn(path, key+" is not a whole number", "PgBouncer reads its first digits, or else 0")
	}
}

var firstSetting = regexp.MustCompile(`^\s*([^= ]+)\s*=\s*(?:'((?:[^']|'')+)'(?:.|$)|([^' ][^ ]*))\s*`)

// parseSettings reads the settings of a database as PgBouncer does. Of two, the last one counts.
func parseSettings(text string) (settings map[string]string, isValid bool) {
	settings = map[string]string{}
	for strings.TrimSpace(text) != "" {
		m := firstSetting.FindStringSubmatch(text)
		if m == nil {
			return nil, false
		}
		settings[m[1]], text = m[2]+m[3], text[len(m[0]):]
	}
	return settings, true
}
