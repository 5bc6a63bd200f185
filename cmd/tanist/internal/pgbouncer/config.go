package pgbouncer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"go.yaml.in/yaml/v3"

	"github.com/tanist-ha/tanist/internal/input/tlsfile"
	"github.com/tanist-ha/tanist/route"
)

// Config is a checked configuration file.
type Config struct {
	Route     route.Config
	console   *pgconn.Config
	file      string
	databases map[string]string // the settings of each, without host and port
}

// document is the file's form.
type document struct {
	Members     []string `yaml:"members"`
	Name        string   `yaml:"name"`
	HoldTimeout uint16   `yaml:"hold_timeout"`
	RestAPI     struct {
		Username string `yaml:"username"`
		Password string `yaml:"password"`
		CACert   string `yaml:"cacert"`
		CertFile string `yaml:"certfile"`
		KeyFile  string `yaml:"keyfile"`
	} `yaml:"restapi"`
	PgBouncer struct {
		Console   string            `yaml:"console"`
		File      string            `yaml:"file"`
		Databases map[string]string `yaml:"databases"`
	} `yaml:"pgbouncer"`
}

var (
	unknownKey     = regexp.MustCompile(`field (\S+) not found in type .*`)
	validName      = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}$`)
	addressSetting = regexp.MustCompile(`(^|\s)(host|port)\s*=`)
)

// Load reads and checks a configuration file. It reports all problems at once.
func Load(path string) (*Config, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	var doc document
	decoder := yaml.NewDecoder(bytes.NewReader(raw))
	decoder.KnownFields(true)
	if err := decoder.Decode(&doc); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %s", path, unknownKey.ReplaceAllString(err.Error(), "unknown key $1"))
	}
	cfg, errs := doc.check()
	for i, err := range errs {
		errs[i] = fmt.Errorf("%s: %w", path, err)
	}
	return cfg, errors.Join(errs...)
}

func (d *document) check() (cfg *Config, errs []error) {
	api, b := &d.RestAPI, &d.PgBouncer
	cfg = &Config{file: b.File, databases: b.Databases, Route: route.Config{
		Members: d.Members, Name: d.Name, Username: api.Username, Password: api.Password,
		HoldTimeout: time.Duration(d.HoldTimeout) * time.Second,
	}}
	var joined interface{ Unwrap() []error }
	if errors.As(cfg.Route.Validate(), &joined) {
		errs = joined.Unwrap()
	}
	var err error
	cfg.Route.TLS, err = tlsfile.Client(api.CACert, tlsfile.Pair{CertFile: api.CertFile, KeyFile: api.KeyFile})
	if err != nil {
		errs = append(errs, fmt.Errorf("restapi: %w", err))
	}
	if cfg.console, err = pgconn.ParseConfig(b.Console); err != nil || b.Console == "" {
		// The error is left out, because it may quote a password.
		errs = append(errs, errors.New("pgbouncer.console: want a connection string, "+
			"such as host=/var/run/postgresql port=6432 user=pgbouncer"))
	} else {
		cfg.console.Database = "pgbouncer"
	}
	if !filepath.IsAbs(b.File) {
		errs = append(errs, errors.New("pgbouncer.file: want the absolute path of a file that PgBouncer includes"))
	}
	return cfg, append(errs, checkDatabases(b.Databases)...)
}

func checkDatabases(databases map[string]string) (errs []error) {
	if len(databases) == 0 {
		return []error{errors.New("pgbouncer.databases: name at least one, as in `app: dbname=app`")}
	}
	for _, name := range slices.Sorted(maps.Keys(databases)) {
		problem := ""
		switch settings := databases[name]; {
		case name == "*":
			problem = "PgBouncer cannot pause databases that it creates on demand: name each one"
		case name == "pgbouncer":
			problem = "that is the name of the console"
		case !validName.MatchString(name):
			problem = "want a name of at most 63 letters, digits, dots, dashes and underscores"
		case addressSetting.MatchString(settings):
			problem = "leave out host and port: they are the primary's"
		case strings.ContainsAny(settings, "\r\n"):
			problem = "want one line"
		default:
			continue
		}
		errs = append(errs, fmt.Errorf("pgbouncer.databases: %q: %s", name, problem))
	}
	return errs
}
