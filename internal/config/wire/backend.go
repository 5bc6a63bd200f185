package wire

import (
	"errors"
	"log/slog"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/consul"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/dcs/zookeeper"
)

// ErrNoStore says that the configuration names no store.
var ErrNoStore = errors.New(
	"can not find suitable configuration of distributed configuration store; " +
		"available: etcd3, consul, zookeeper, exhibitor, embedetcd, kubernetes",
)

// Backend opens the store that cfg names, or fails with ErrNoStore. Nothing is sent before the
// first request: an unreachable store must not keep the agent from starting, especially if
// PostgreSQL is already running. For Kubernetes, see MemberBackend and ToolBackend.
func Backend(cfg *config.Config, logger *slog.Logger) (dcs.Backend, error) {
	switch {
	case cfg.Etcd3 != nil, cfg.EmbedEtcd != nil:
		storeConfig, err := Etcd3(cfg, logger)
		if err != nil {
			return nil, err
		}
		return etcd3.New(storeConfig)
	case cfg.Consul != nil:
		return consul.New(Consul(cfg, logger))
	case cfg.ZooKeeper != nil:
		storeConfig, err := ZooKeeper(cfg, logger)
		if err != nil {
			return nil, err
		}
		return zookeeper.New(storeConfig)
	}
	return nil, ErrNoStore
}

// Reload gives b, which Backend has opened, the credentials or the token of next.
func Reload(b dcs.Backend, next *config.Config) {
	switch store := b.(type) {
	case *etcd3.Backend:
		if next.Etcd3 != nil {
			store.SetCredentials(next.Etcd3.Username, string(next.Etcd3.Password))
		}
	case *consul.Backend:
		if next.Consul != nil {
			store.SetToken(string(next.Consul.Token))
		}
	}
}
