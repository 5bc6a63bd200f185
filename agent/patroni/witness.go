package patroni

import (
	"cmp"
	"context"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/internal/etcd/etcdmember"
	"github.com/tanist-ha/tanist/internal/log/logging"
)

// runWitness runs a member of the embedded etcd, and no PostgreSQL.
func (s *Service) runWitness(ctx context.Context) error {
	cfg := s.cfg.File
	if err := awaitVolumes(ctx, cfg, s.log); err != nil {
		return startError(ctx, err)
	}
	if err := cmp.Or(wire.CheckNewSecret(cfg), wire.CheckNewEtcdMember(cfg, s.cfg.Warnings)); err != nil {
		return err
	}
	if err := wire.IssueFiles(cfg); err != nil {
		return err
	}
	s.witness.SetAgent(cfg.Scope, cfg.EmbedEtcd.Name, "")
	s.witness.Run(ctx)
	return nil
}

// reloadWitness applies the only settings that can change while a witness runs.
func (s *Service) reloadWitness() error {
	cfg, _, err := etcdmember.LoadWitness(s.cfg.From, config.Checks{Files: true})
	if err != nil {
		s.log.Error("the configuration was not reloaded; the previous one stays in effect", "error", err)
		return err
	}
	s.level.Set(logging.Level(cfg.Log.Level))
	s.witness.Reload(cfg.EmbedEtcd)
	s.log.Info("the log level was reloaded; " +
		"other settings, except initial_cluster_state, take effect when the witness is restarted")
	return nil
}
