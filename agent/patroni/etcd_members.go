package patroni

import (
	"context"

	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/etcd/etcdlist"
)

// followEtcdMembers keeps all members of the embedded etcd among the endpoints of the DCS. The file
// may list only this one, which serves no requests while it is a learner.
func (a *Agent) followEtcdMembers(ctx context.Context) {
	store, ok := a.store.(*etcd3.Backend)
	if !ok {
		return
	}
	a.embeddedEtcd.FollowMembers(ctx, a.Node(), func(list etcdlist.List) {
		if err := store.SetEndpoints(list.Endpoints(a.cfg.EmbedEtcd.Hosts)); err != nil && ctx.Err() == nil {
			a.log.Warn("the agent cannot use all members of the embedded etcd", "error", err)
		}
	})
}
