package patroni

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/pg/otheragent"
	"github.com/tanist-ha/tanist/internal/version"
	"github.com/tanist-ha/tanist/postgres/instance"
)

// A running agent calls the installed program with this flag before its own arguments. The program
// changes nothing, and prints checkReexecAnswer and its release if it could take over. The two
// may be of any releases, so flag and answer never change.
const (
	checkReexecFlag   = "check-reexec"
	checkReexecAnswer = "ready: "
)

// checkStoreTimeout bounds the new program's read of the store.
const checkStoreTimeout = 5 * time.Second

// runReexecCheck lets the installed program check itself, and returns its release.
func (r *reexecutor) runReexecCheck(ctx context.Context) (release string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 4*checkStoreTimeout, errors.New("it does not answer"))
	defer cancel()
	var out, problems bytes.Buffer
	check := exec.CommandContext(ctx, r.program.path, append([]string{"--" + checkReexecFlag}, os.Args[1:]...)...)
	check.Env, check.Stdout, check.Stderr, check.WaitDelay = r.environ, &out, &problems, time.Second
	err = check.Run()
	release, isReady := strings.CutPrefix(strings.TrimSpace(out.String()), checkReexecAnswer)
	why := strings.Join(strings.Fields(strings.ReplaceAll(problems.String(), "tanist: ", "")), " ")
	switch {
	case err == nil && isReady:
		return release, nil
	case ctx.Err() != nil:
		why = context.Cause(ctx).Error()
	case strings.Contains(why, "unknown flag: --"+checkReexecFlag):
		why = "it is older than 0.3.0 (hint: restart the agent to go back to it)"
	case err == nil:
		why = "it is not tanist"
	case why == "":
		why = err.Error()
	}
	return "", fmt.Errorf("the installed binary %s could not take over: %s", r.program.path, why)
}

// checkFindsBinaries refuses to go back to a release that would stop the server. Those before 0.5.0
// run only the binaries of bin_dir or PATH, which a major upgrade leaves at the old version.
func checkFindsBinaries(release string, pg config.PostgreSQL) error {
	isOld := strings.HasPrefix(release, "0.3.") || strings.HasPrefix(release, "0.4.")
	isFixed := pg.BinDir != "" || config.PostgreSQL{}.ProgramFolder() == "" // the latter means PATH
	if folder := pg.ProgramFolder(); isOld && isFixed && folder != pg.BinDir {
		return fmt.Errorf("tanist %s would use the binaries in %s, which do not match the data (hint: set "+
			"postgresql.bin_dir to %s, and restart the agent)", release, cmp.Or(pg.BinDir, "PATH"), folder)
	}
	return nil
}

// CheckReexec checks that this binary could take over from the running agent, and changes nothing.
// That agent starts it with --check-reexec before its own arguments; see [ServiceOptions]. It reads
// the answer from standard output, so print nothing else there. Print an error to standard error.
func CheckReexec(ctx context.Context, c Config) error {
	cfg, _, err := config.LoadAgent(c.From, config.Checks{Programs: true, Files: true})
	if err != nil {
		return err
	}
	if err := otheragent.RefusePatroni(cfg.PostgreSQL.DataDir); err != nil {
		return err
	}
	if cfg.EmbedEtcd != nil {
		if _, err := etcdmember.New(cfg.EmbedEtcd, nil); err != nil {
			return err
		}
	}
	if err := checkNewSecret(cfg); err != nil {
		return err
	}
	if err := wire.AsClient(cfg, cfg.Name); err != nil { // its files are written at the start
		return err
	}
	keys, err := c.readCluster(ctx, cfg)
	if err != nil {
		if cfg.EmbedEtcd != nil && cfg.EmbedEtcd.Protocol == "https" && !cfg.TLS.AllowPlain {
			err = fmt.Errorf("%w (hint: a DCS that has no TLS yet needs tls.allow_plain)", err)
		}
		return fmt.Errorf("the DCS does not answer: %w", err)
	}
	isOurs := func(m dcs.Member) bool {
		api := m.Data.APIURL
		if cfg.TLS.AllowPlain && cfg.RestAPI.Scheme() == "https" {
			api = strings.Replace(api, "http://", "https://", 1)
		}
		return m.Name == cfg.Name && api == cfg.APIURL() && m.Data.ConnURL == cfg.ConnURL()
	}
	if !slices.ContainsFunc(keys.Members, isOurs) {
		return fmt.Errorf("the DCS has no member %s of %s with the addresses of the configuration (hint: undo the "+
			"changes to the file, or restart the agent)", cfg.Name, cfg.Scope)
	}
	if keys.Config != nil {
		if _, err := cfg.Dynamic(keys.Config.Raw); err != nil {
			return fmt.Errorf("read the dynamic configuration: %w", err)
		}
	}
	_, err = fmt.Fprintln(os.Stdout, checkReexecAnswer+version.Release)
	return err
}

// checkNewSecret compares tls.secret with the certificates in the agent's state directory.
func checkNewSecret(cfg *config.Config) error {
	if cfg.TLS.Secret == "" {
		return nil
	}
	pg := instance.Config{Name: cfg.Name, DataDir: cfg.PostgreSQL.DataDir}
	dir, err := pg.FindStateDir()
	if err != nil {
		return err
	}
	cfg.MoveTLSFiles(dir)
	return wire.CheckNewSecret(cfg)
}

// readCluster reads the cluster from the store that cfg names.
func (c Config) readCluster(ctx context.Context, cfg *config.Config) (dcs.Cluster, error) {
	store, err := wire.ToolBackend(cfg, c.Kubernetes, slog.New(slog.DiscardHandler))
	if err != nil {
		return dcs.Cluster{}, err
	}
	defer store.Close()
	ctx, cancel := context.WithTimeout(ctx, checkStoreTimeout)
	defer cancel()
	if cfg.Etcd3 != nil && cfg.Etcd3.Section == "etcd" {
		// An agent begins with this probe (safety 11.3), so its duration counts.
		if legacy, _ := wire.Legacy(ctx, cfg, store); legacy == etcd3.LegacyFound {
			return dcs.Cluster{}, wire.FoundLegacy(cfg)
		}
	}
	return dcs.NewClient(store, dcs.Options{Namespace: cfg.Namespace, Scope: cfg.Scope}).Load(ctx)
}
