package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/config/fromfile"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Cluster is a handle for one cluster. [Fleet.Cluster] returns it.
type Cluster struct {
	name   string
	store  dcs.Backend
	keys   *dcs.Client
	client *restclient.Client
	now    func() time.Time
	file   fromfile.Facts
}

const (
	// storeTimeout bounds one request to the store, as retry_timeout bounds an agent's.
	storeTimeout = 10 * time.Second
	// memberTimeout bounds a question to a member, which may be frozen.
	memberTimeout = 3 * time.Second
)

// Name returns the cluster's name, its scope.
func (c *Cluster) Name() string { return c.name }

// Keys reads all that the store holds about the cluster, at one moment. A cluster that does not
// exist has no keys, which is no error. [Cluster.Overview] is easier to use.
func (c *Cluster) Keys(ctx context.Context) (dcs.Cluster, error) {
	short, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	keys, err := c.keys.Load(short)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) { // no fault of the store
		return keys, ctx.Err()
	}
	if former, ok := errors.AsType[*dcs.FormerError](err); ok {
		return keys, former
	}
	if err != nil {
		return keys, withHint(fmt.Errorf("read cluster %s: %w", c.name, err),
			"check that the configured DCS is running and reachable from this machine")
	}
	return keys, nil
}

// load reads a cluster that must exist.
func (c *Cluster) load(ctx context.Context) (dcs.Cluster, error) {
	keys, err := c.Keys(ctx)
	if err == nil && !exists(keys) {
		err = refuse(UnknownCluster, "there is no cluster %s", c.name).
			hinted("check the name and the namespace; a new cluster appears when its first agent starts")
	}
	return keys, err
}

// exists reports whether the store has any state for the cluster.
func exists(keys dcs.Cluster) bool {
	return keys.Initialize != nil || keys.Config != nil || keys.Leader != nil || keys.Failover != nil ||
		len(keys.Members) > 0
}

// operator returns an Operator for the whole cluster. It tries the members in turn, leader first.
func (c *Cluster) operator(keys dcs.Cluster) *restclient.Operator {
	return c.client.Operator(keys.APIURLs()...)
}

// operatorOf returns an Operator that reaches only m.
func (c *Cluster) operatorOf(m dcs.Member) *restclient.Operator {
	return c.client.ForMember(m.Name).Operator(m.Data.APIURL)
}

// statusOf requests a member's status.
func (c *Cluster) statusOf(ctx context.Context, m dcs.Member) (restclient.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	return c.client.ForMember(m.Name).Status(ctx, m.Data.APIURL)
}

// memberNamed returns the member of that name, and whether it has a member key.
func memberNamed(keys dcs.Cluster, name string) (dcs.Member, bool) {
	if m := keys.Member(name); m != nil {
		return *m, true
	}
	return dcs.Member{}, false
}

// embedsEtcd reports whether the file's embedded etcd runs in the agents of this cluster. In
// another cluster that uses it, a member of the same name is another host.
func (c *Cluster) embedsEtcd() bool { return c.file.Etcd != nil && c.file.Scope == c.name }
