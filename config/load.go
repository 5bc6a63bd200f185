package config

import (
	"errors"

	"github.com/tanist-ha/tanist/internal/config/document"
)

// Load reads, merges and parses the configuration. The error joins all problems, each an *Error.
// Config is not nil if the sources could be read, so that Validate can add its findings. For
// anything else, use it only if there is no error. Load requires no key, because a tool needs less
// than an agent. Validate checks what an agent needs. Load also reads the files that keys such as
// password_file name.
func Load(o Options) (*Config, []Warning, error) { return loadFor(o, false) }

func loadFor(o Options, isWitness bool) (*Config, []Warning, error) {
	t, warnings, err := readSources(o)
	if err != nil {
		return nil, warnings, err
	}
	c := &Config{Path: o.Path, tree: t}
	r := &document.Reader{Tree: t}
	readSecretFiles(r, isWitness)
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
	c.applyTLS(isWitness || c.Witness)
	c.checkRoles(r)
	c.checkSettings(r)
	c.checkSizes(r)
	return c, sortWarnings(append(warnings, r.Warnings...)), document.JoinProblems(r.Problems)
}

func sortWarnings(warnings []Warning) []Warning {
	return document.SortByLocation(warnings, func(w Warning) Where { return w.Where })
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
