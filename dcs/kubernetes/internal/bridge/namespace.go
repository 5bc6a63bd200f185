package bridge

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// Namespace reads and watches all clusters with two requests: one for their objects, and one for
// their pods. It writes nothing.
type Namespace struct {
	API        *api.Client
	Resource   api.Resource
	Selector   string // of all clusters
	ScopeLabel string
	// Bridge returns nil if there can be no such cluster.
	Bridge func(scope string) *Bridge
	Now    func() time.Time
	Life   *adapter.Lifecycle
	Logger *slog.Logger
}

// listing is the clusters of a namespace. Each is a watch that has not begun.
type listing struct {
	clusters map[string]*watch // by scope
	lists    map[api.Resource]api.List
}

func (n *Namespace) list(ctx context.Context) (l listing, err error) {
	sent, at := time.Now(), n.Now()
	l = listing{map[string]*watch{}, map[api.Resource]api.List{}}
	for _, r := range []api.Resource{n.Resource, api.Pods} {
		if l.lists[r], err = n.API.List(ctx, r, n.Selector); err != nil {
			return l, err
		}
	}
	pods := n.byScope(l.lists[api.Pods])
	for scope, objects := range n.byScope(l.lists[n.Resource]) {
		if b := n.Bridge(scope); b != nil {
			l.clusters[scope] = &watch{
				bridge: b, prefix: b.prefix, inNamespace: true,
				objects: byName(objects), pods: byName(pods[scope]), state: b.observeObjects(objects, sent, at),
			}
		}
	}
	return l, nil
}

func (n *Namespace) byScope(list api.List) map[string][]*api.Object {
	groups := map[string][]*api.Object{}
	for _, o := range list.Items {
		scope := o.Metadata.Labels[n.ScopeLabel]
		groups[scope] = append(groups[scope], o)
	}
	return groups
}

// Read returns the keys of all clusters.
func (n *Namespace) Read(ctx context.Context) (all dcs.Snapshot, err error) {
	ctx, end, err := n.Life.Begin(ctx, "read")
	if err != nil {
		return all, err
	}
	defer end()
	l, err := n.list(ctx)
	for _, w := range l.clusters {
		all.Entries = append(all.Entries, w.bridge.snapshot(w.state, w.pods, w.prefix).Entries...)
	}
	slices.SortFunc(all.Entries, func(x, y dcs.Entry) int { return strings.Compare(x.Key, y.Key) })
	return all, err
}

// Watch implements dcs.NamespaceWatcher.
func (n *Namespace) Watch(ctx context.Context) (<-chan dcs.Hint, error) {
	ctx, end, err := n.Life.Begin(ctx, "watch")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	events := make(chan api.Event)
	l, err := n.list(ctx)
	for r, list := range l.lists {
		if err == nil {
			err = n.follow(ctx, r, list, events, cancel)
		}
	}
	if err != nil {
		cancel()
		end()
		return nil, err
	}
	hints := adapter.NewNamespaceHints()
	for _, w := range l.clusters {
		w.hints, w.view = hints, w.bridge.view(w.state, w.pods)
	}
	n.Life.Go(func() {
		defer end()
		defer close(hints)
		defer cancel()
		n.run(ctx, l.clusters, events, hints)
	})
	return hints, nil
}

func (n *Namespace) follow(
	ctx context.Context, r api.Resource, after api.List, events chan<- api.Event, lost func(),
) error {
	stream, err := n.API.Watch(ctx, api.Watch{Resource: r, Selector: n.Selector, After: after.Metadata.ResourceVersion})
	if err != nil {
		return err
	}
	n.Life.Go(func() {
		defer lost()
		n.Logger.Debug("a watch has ended", "resource", r, "error", forward(ctx, stream, events))
	})
	return nil
}

func (n *Namespace) run(ctx context.Context, clusters map[string]*watch, events <-chan api.Event, hints chan dcs.Hint) {
	expiry := time.NewTicker(time.Second) // nothing is written when Patroni's lock expires
	defer expiry.Stop()
	for {
		select {
		case e := <-events:
			scope := e.Object.Metadata.Labels[n.ScopeLabel]
			if clusters[scope] == nil {
				b := n.Bridge(scope)
				if b == nil {
					continue
				}
				clusters[scope] = &watch{
					bridge: b, prefix: b.prefix, inNamespace: true, hints: hints, state: b.newState(nil, n.Now()),
				}
			}
			clusters[scope].observe(e)
			clusters[scope].report()
		case <-expiry.C:
			for _, w := range clusters {
				if w.view.outside[w.prefix+keyLeader] {
					w.report()
				}
			}
		case <-ctx.Done():
			return
		}
	}
}
