package patroni

import (
	"bytes"
	"sync"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres/instance"
)

// liveConfig is the local configuration as it was last read, merged on demand with the cluster's.
// It is safe for concurrent use.
type liveConfig struct {
	from    config.Options
	initial *config.Config // as it was at the start
	// tlsParent has the folder with the certificates from the initial secret. It is "" without one.
	tlsParent string

	// parse is Parse, or what Config.Change has put in its place. parsing is held while it runs, so
	// that a reload cannot put an older dynamic configuration back into lastDynamic.
	parse   ha.Parse
	parsing sync.Mutex

	mu          sync.Mutex
	cfg         *config.Config
	lastDynamic []byte // the dynamic configuration that was merged last
	// serverFile is the certificate for serverNames, the cluster's tls.extra_names; "" for none.
	serverFile  string
	serverNames []string
}

func newLiveConfig(from config.Options, cfg *config.Config) *liveConfig {
	l := &liveConfig{from: from, initial: cfg, cfg: cfg}
	l.parse = l.Parse
	return l
}

// placeTLSFiles keeps the certificates with the agent's other files. It must be the first call.
func (l *liveConfig) placeTLSFiles() (err error) {
	if l.initial.TLS.Secret == "" {
		return nil
	}
	pg := instance.Config{Name: l.initial.Name, DataDir: l.initial.PostgreSQL.DataDir}
	if l.tlsParent, err = pg.FindStateDir(); err == nil {
		l.initial.MoveTLSFiles(l.tlsParent)
	}
	return err
}

// read returns the file as it is now, in a form that can be compared with the initial one.
func (l *liveConfig) read(checks config.Checks) (*config.Config, []config.Warning, error) {
	next, warnings, err := config.LoadAgent(l.from, checks)
	if next != nil && l.tlsParent != "" {
		next.MoveTLSFiles(l.tlsParent)
	}
	return next, warnings, err
}

func (l *liveConfig) current() *config.Config {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cfg
}

// Parse is the node's ha.Parse.
func (l *liveConfig) Parse(raw []byte) (ha.Settings, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, err := l.cfg.Dynamic(raw)
	if err == nil {
		l.lastDynamic = raw
	}
	return l.withServerTLS(s), err
}

// useParse makes reloads go through the program's own parse too, which would otherwise be bypassed
// until the dynamic configuration changes. It returns the node's ha.Parse.
func (l *liveConfig) useParse(parse ha.Parse) ha.Parse {
	l.parse = parse
	return func(raw []byte) (ha.Settings, error) {
		l.parsing.Lock()
		defer l.parsing.Unlock()
		s, err := parse(raw)
		if err == nil {
			l.mu.Lock()
			l.lastDynamic = raw
			l.mu.Unlock()
		}
		return s, err
	}
}

// dynamic returns the dynamic configuration that was merged last.
func (l *liveConfig) dynamic() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastDynamic
}

// settings merges the local configuration with the dynamic one that was merged last.
func (l *liveConfig) settings() (s ha.Settings, dynamic []byte, err error) {
	l.parsing.Lock()
	defer l.parsing.Unlock()
	dynamic = l.dynamic()
	s, err = l.parse(dynamic)
	return s, dynamic, err
}

// deliver passes the current settings to apply. If the node parses another dynamic configuration
// meanwhile, apply may have undone that change, so it is called again.
func (l *liveConfig) deliver(apply func(ha.Settings) error) error {
	s, dynamic, err := l.settings()
	for err == nil {
		applied, failure := dynamic, apply(s)
		if s, dynamic, err = l.settings(); bytes.Equal(dynamic, applied) {
			return failure
		}
	}
	return err
}

// check validates a dynamic configuration.
func (l *liveConfig) check(raw []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.cfg.Dynamic(raw)
	return err
}

// reload rereads the local configuration and merges it with the current dynamic one. After an error
// nothing has changed. restart lists all keys that need a restart of the agent, including those of
// earlier reloads.
func (l *liveConfig) reload() (next *config.Config, restart []string, warnings []config.Warning, err error) {
	next, warnings, err = l.read(config.Checks{Files: true})
	if err != nil {
		return nil, nil, warnings, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err = next.Dynamic(l.lastDynamic); err != nil {
		return nil, nil, warnings, err
	}
	restart = l.initial.RestartNeeded(next)
	l.cfg = next
	return next, restart, warnings, nil
}

// usableCache is the cache of the dynamic configuration. It ignores content that is no longer
// valid, which must not keep an agent from starting.
type usableCache struct {
	*config.Cache
	cfg *config.Config
}

// Load implements ha.Cache.
func (c usableCache) Load() []byte {
	raw := c.Cache.Load()
	if raw == nil {
		return nil
	}
	if _, err := c.cfg.Dynamic(raw); err != nil {
		return nil
	}
	return raw
}
