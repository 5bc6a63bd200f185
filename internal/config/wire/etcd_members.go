package wire

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

// EmbeddedEtcdTLS returns the certificates for a client of e, or nil if it has no TLS.
func EmbeddedEtcdTLS(e *config.EmbedEtcd) *members.TLS {
	if e.Protocol != "https" {
		return nil
	}
	return &members.TLS{CertFile: e.Cert, KeyFile: e.Key, CAFile: e.CACert}
}

// embeddedEtcd implements fromfile.Etcd. Calls are rare, so each has its own connections.
type embeddedEtcd struct {
	hosts []string
	files *members.TLS
}

const etcdHealthTimeout = 10 * time.Second

func (e embeddedEtcd) Health(ctx context.Context) (map[string]bool, error) {
	c, err := members.Open(e.hosts, e.files)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, etcdHealthTimeout)
	defer cancel()
	all, err := c.List(ctx)
	members.Look(ctx, all, e.files)
	health := map[string]bool{}
	for _, m := range all {
		health[m.Name] = health[m.Name] || m.Healthy
	}
	return health, err
}

func (e embeddedEtcd) RemoveIfMember(ctx context.Context, cluster, name string) (bool, error) {
	c, err := members.Open(e.hosts, e.files)
	if err != nil {
		return false, err
	}
	defer c.Close()
	return c.RemoveIfMember(ctx, cluster, name)
}
