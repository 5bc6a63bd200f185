package etcd3

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

var (
	_ dcs.KeyLister        = (*Backend)(nil)
	_ dcs.NamespaceWatcher = (*Backend)(nil)
)

// Keys implements dcs.KeyLister.
func (b *Backend) Keys(ctx context.Context, prefix string) ([]string, error) {
	r, err := b.getPrefix(ctx, prefix, clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	keys := make([]string, len(r.Kvs))
	for i, kv := range r.Kvs {
		keys[i] = string(kv.Key)
	}
	return keys, nil
}

// WatchNamespace implements dcs.NamespaceWatcher.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	first, last := prefixRange(prefix)
	return b.watch(ctx, adapter.NewNamespaceHints(), []*pb.WatchCreateRequest{{Key: first, RangeEnd: last}})
}
