package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/config/kubeconfig"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/config/yamlfile"
	"github.com/tanist-ha/tanist/internal/files"
	"github.com/tanist-ha/tanist/internal/hinted"
)

var errNoConfig = hinted.Wrap(
	wire.ErrNoStore,
	"name the configuration file with -c, or the DCS with -d etcd3://HOST:PORT",
)

// configuration reads the configuration, once per run.
func (a *app) configuration() (*config.Config, error) {
	if a.cfg != nil {
		return a.cfg, nil
	}
	path, err := a.configPath()
	if err != nil {
		return nil, err
	}
	url := a.storeURL()
	environ := a.environ
	if url != "" { // so that a store's URL alone is a configuration
		environ = slices.Concat(environ, []string{"PATRONI_CTL_INSECURE=" + fmt.Sprint(a.insecure)})
	}
	// The tool uses what it can read. Mistakes in sections that only the agent needs are left for
	// the agent to report.
	cfg, _, problems := config.Load(config.Options{Path: path, Environ: environ})
	if path == "" && url == "" && (cfg == nil || !wire.HasWholeStore(cfg)) {
		if path, err = a.installedConfig(); err != nil {
			return nil, err
		}
		if path != "" {
			cfg, _, problems = config.Load(config.Options{Path: path, Environ: environ})
		} else if cfg == nil {
			problems = errNoConfig
		}
	}
	if cfg == nil {
		return nil, problems
	}
	ofAPI, err := wire.ClientProblems(problems, url != "")
	for _, problem := range ofAPI { // commands such as list work without those
		fmt.Fprintln(a.err, "warning:", problem)
	}
	if err != nil {
		return nil, err
	}
	if url != "" {
		if err := wire.Override(cfg, url); err != nil {
			return nil, err
		}
		if token, _ := a.getenv("CONSUL_HTTP_TOKEN"); cfg.Consul != nil {
			cfg.Consul.Token = config.Secret(strings.TrimSpace(token))
		}
	}
	if !wire.HasWholeStore(cfg) {
		if problems == nil {
			problems = errNoConfig
		}
		return nil, problems
	}
	if err := wire.AsClient(cfg, "tanistctl"); err != nil {
		return nil, err
	}
	cfg.Ctl.Insecure = cfg.Ctl.Insecure || a.insecure
	a.cfg = cfg
	return cfg, nil
}

// configPath finds the configuration file, or returns "" if there is none. A file that was named
// must exist. The default one is optional.
func (a *app) configPath() (string, error) {
	path := a.configFile
	if path == "" {
		path, _ = a.getenv("PATRONICTL_CONFIG_FILE")
	}
	if path != "" {
		f, err := os.Open(path)
		if err != nil {
			return "", refuse("Provided config file %s not existing or no read rights. "+
				"Check the -c/--config-file parameter", path)
		}
		return path, f.Close()
	}
	base := a.userConfigDir(runtime.GOOS)
	if base == "" {
		return "", nil
	}
	path = filepath.Join(base, "patroni", "patronictl.yaml")
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	return path, nil
}

// userConfigDir returns the folder in which patronictl looks for a user's files on that system, or
// "" if there is none.
func (a *app) userConfigDir(system string) string {
	xdg, _ := a.getenv("XDG_CONFIG_HOME")
	home, hasHome := a.getenv("HOME")
	switch {
	case xdg != "":
		return xdg
	case system == "windows":
		dir, _ := a.getenv("APPDATA")
		return dir
	case !hasHome:
		return ""
	case system == "darwin":
		return filepath.Join(home, "Library", "Application Support")
	}
	return filepath.Join(home, ".config")
}

// installedConfig returns the configuration file of this machine's agent, or "" if there is none.
// Several files are different clusters, so the user has to choose.
func (a *app) installedConfig() (string, error) {
	var found []string
	for _, pattern := range a.installedGlobs {
		matches, err := filepath.Glob(pattern)
		if err != nil {
			return "", fmt.Errorf("look for the agent's configuration: %w", err)
		}
		found = append(found, matches...)
	}
	if len(found) == 0 {
		return "", nil
	}
	if whole := slices.DeleteFunc(slices.Clone(found), isFragment); len(whole) > 0 {
		found = whole
	}
	if len(found) > 1 {
		return "", hinted.Wrap(
			errors.New("there are several configuration files: "+strings.Join(found, ", ")),
			"choose one with -c",
		)
	}
	f, err := os.Open(found[0])
	if err != nil {
		return "", hinted.Wrap(
			fmt.Errorf("read the agent's configuration: %w", err),
			"run this as the agent's user, or name another file with -c",
		)
	}
	return found[0], f.Close()
}

// isFragment reports whether a file names no cluster, as /etc/patroni/dcs.yml of Debian's Patroni.
// One that cannot be read may name one.
func isFragment(path string) bool {
	text, err := files.ReadFile(path, files.Text)
	return err == nil && yamlfile.LacksKey(text, "scope")
}

// connect opens the store of cfg. It sends no request.
func connect(_ context.Context, cfg *config.Config) (dcs.Backend, error) {
	return wire.ToolBackend(cfg, kubeconfig.Connect, nil)
}

// storeURL names the store that replaces the file's, or is empty.
func (a *app) storeURL() string {
	url, _ := a.getenv("DCS_URL")
	return cmp.Or(a.dcsURL, url)
}
