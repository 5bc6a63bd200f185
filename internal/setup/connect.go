package setup

import (
	"github.com/tanist-ha/tanist/config"
	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/internal/config/wire"
	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// connection reaches the cluster as tanistctl does.
type connection struct {
	store   dcs.Backend
	etcd    *members.Cluster
	etcdTLS *members.TLS
	rest    *restclient.Client
	cluster *operate.Cluster
}

// connect sends no request.
func connect(member *config.Config) (c connection, err error) {
	cfg, e := *member, *member.EmbedEtcd
	cfg.EmbedEtcd = &e
	if err := wire.AsClient(&cfg, "tanist"); err != nil {
		return c, err
	}
	if c.rest, err = restclient.New(wire.RESTClient(&cfg, false)); err != nil {
		return c, err
	}
	c.etcdTLS = &members.TLS{CertFile: e.Cert, KeyFile: e.Key, CAFile: e.CACert}
	if c.etcd, err = members.Open(e.Hosts, c.etcdTLS); err != nil {
		return c, err
	}
	if c.store, err = wire.Backend(&cfg, nil); err != nil {
		c.etcd.Close()
		return c, err
	}
	c.cluster = operate.New(c.store, operate.Options{Namespace: cfg.Namespace, Client: c.rest}).Cluster(cfg.Scope)
	return c, nil
}

func (c connection) close() {
	c.etcd.Close()
	_ = c.store.Close() // nothing is left to write
}
