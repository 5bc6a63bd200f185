package consul

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

var (
	_ dcs.KeyLister        = (*Backend)(nil)
	_ dcs.NamespaceWatcher = (*Backend)(nil)
)

// Keys implements dcs.KeyLister.
func (b *Backend) Keys(ctx context.Context, prefix string) ([]string, error) {
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return nil, err
	}
	defer end()
	var keys []string
	var meta *api.QueryMeta
	err = b.do(ctx, request{op: "read", send: func(ctx context.Context) (err error) {
		keys, meta, err = b.api.KV().Keys(prefix, "", consistentOptions(ctx))
		return err
	}})
	if err == nil {
		err = b.checkComplete(ctx, "read", prefix, meta)
	}
	if err != nil {
		return nil, err
	}
	for i := range keys {
		keys[i] = "/" + keys[i]
	}
	slices.Sort(keys)
	return keys, nil
}

// namespacePausePerKey bounds the traffic of WatchNamespace, whatever the size of the namespace.
const namespacePausePerKey = time.Millisecond

// WatchNamespace implements dcs.NamespaceWatcher. Consul sends the whole folder for each change, so
// the watch pauses between two queries: a second for each 1,000 keys.
func (b *Backend) WatchNamespace(ctx context.Context, prefix string) (<-chan dcs.Hint, error) {
	return b.watch(ctx, watch{prefix: prefix, hints: adapter.NewNamespaceHints(), isNamespace: true})
}
