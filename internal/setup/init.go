package setup

import (
	"context"
	"fmt"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/internal/setup/generate"
	"github.com/tanist-ha/tanist/operate"
)

// Init creates a cluster on this host. scope may be empty. The PATRONI_* variables in environ
// become part of the file.
func Init(ctx context.Context, o Options, scope string, environ []string) error {
	h := &host{Options: o, command: "init", service: systemctl}
	return h.initialize(ctx, scope, environ, func(ctx context.Context, file *generate.File) error {
		h.size(ctx, file)
		return nil
	})
}

// initialize lets adapt change a new file before it is checked.
func (h *host) initialize(
	ctx context.Context, scope string, environ []string, adapt func(context.Context, *generate.File) error,
) error {
	configure := func(ctx context.Context) error {
		file, err := generate.Founding(generate.Options{
			Scope: scope, Name: h.Name, Address: h.Address, Site: h.Site, Environ: environ,
		})
		if err == nil {
			err = h.findOwner(ctx, false)
		}
		if err == nil {
			err = adapt(ctx, file)
		}
		if err != nil {
			return err
		}
		// Only before the file exists: a repetition after a lost disk must not bootstrap again.
		return h.install(ctx, file, h.checkNewCluster, func(cfg *config.Config) error {
			return h.owner.do(func() error { return embedetcd.PermitBootstrap(cfg.EmbedEtcd.DataDir) })
		})
	}
	cfg, err := h.run(ctx, configure, func(_ context.Context, cfg *config.Config) error {
		if scope != "" && scope != cfg.Scope {
			return h.differs(cfg, "--scope "+scope)
		}
		h.noteUnusedMemory(cfg)
		if h.checkRepeated != nil {
			return h.checkRepeated(cfg)
		}
		return nil
	})
	if err != nil || cfg == nil {
		return err
	}
	return h.invite(ctx, cfg)
}

// checkNewCluster refuses a file with which only an existing cluster could run.
func (h *host) checkNewCluster(cfg *config.Config) error {
	return h.owner.do(func() error {
		pg := cfg.PostgreSQL
		if pg.BinDir != "" && binaries.OfData(pg.DataDir) == 0 && pg.ProgramFolder() != pg.BinDir {
			return refuse("install that version, or set PATRONI_POSTGRESQL_BIN_DIR to "+pg.ProgramFolder(),
				"PostgreSQL is not installed in %s", pg.BinDir)
		}
		return wire.CheckSecretIsRandom(cfg.TLS)
	})
}

// invite prints a token for each host that an automatic failover still needs.
func (h *host) invite(ctx context.Context, cfg *config.Config) error {
	c, err := connect(cfg)
	if err != nil {
		return err
	}
	defer c.close()
	all, err := c.etcd.List(ctx)
	if err != nil || len(all) >= hostsForFailover {
		return err
	}
	command := "sudo tanist join " + wire.JoinAddress(cfg)
	if cfg.Site != "" {
		command += " --site SITE"
	}
	h.printf("\nRun this on each other host, and enter one of these tokens. Each works once, for an hour.\n\n    %s\n",
		command)
	for range hostsForFailover - len(all) {
		text, _, err := c.cluster.CreateToken(ctx, operate.CreateTokenOptions{Secret: string(cfg.TLS.Secret)})
		if err != nil {
			return hinted.Wrap(fmt.Errorf("create a token: %w", err), "the cluster exists; run tanistctl token create")
		}
		h.printf("    %s", text)
	}
	h.printf("\nFor more tokens, run: sudo tanistctl token create")
	return nil
}
