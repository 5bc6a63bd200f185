package wire

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/etcd/etcdsocket"
	"github.com/tanist-ha/tanist/internal/hinted"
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
	hosts    []string
	files    *members.TLS
	dataDir  string
	peerURLs []string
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

// etcdStartTimeout is how long an agent that has just been started may take to open its socket.
const etcdStartTimeout = 20 * time.Second

func (e embeddedEtcd) UpdateAddress(ctx context.Context, isOnlyCopy bool) (bool, error) {
	move := etcdsocket.Move{PeerURLs: e.peerURLs, IsOnlyCopy: isOnlyCopy}
	for end := time.Now().Add(etcdStartTimeout); ; {
		plan, err := etcdsocket.Ask(ctx, e.dataDir, etcdsocket.Request{Move: &move})
		switch {
		case !errors.Is(err, etcdsocket.ErrNoMember):
			return plan.IsVoteNeeded, err
		case !errors.Is(err, syscall.ECONNREFUSED) || time.Now().After(end):
			return false, hinted.Wrap(err, "run this on the host that has moved, as the agent's user or root, "+
				"while the agent is running")
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-time.After(etcdStartTimeout / 100):
		}
	}
}
