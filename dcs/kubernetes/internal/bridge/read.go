package bridge

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// Read implements dcs.Backend. Only the keys of Patroni's members may be from another moment.
func (b *Bridge) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return dcs.Snapshot{}, err
	}
	defer end()
	var pods map[string]*api.Object
	var podsErr error
	var wg sync.WaitGroup
	if b.includesMembers(prefix) {
		wg.Go(func() { pods, _, podsErr = b.listPods(ctx) })
	}
	var s state
	if b.Pod == "" {
		s, _, err = b.list(ctx)
	} else {
		s, err = b.loadSettled(ctx)
	}
	wg.Wait()
	if err = cmp.Or(err, podsErr); err != nil {
		return dcs.Snapshot{}, err
	}
	return b.snapshot(s, pods, prefix), nil
}

func (b *Bridge) snapshot(s state, pods map[string]*api.Object, prefix string) dcs.Snapshot {
	snap := dcs.Snapshot{Version: s.record.Version, StoreID: b.record.StoreID(s.record)}
	for key, e := range b.keys(s, pods) {
		if strings.HasPrefix(key, prefix) && key != keyGate {
			e.Value = slices.Clone(e.Value)
			snap.Entries = append(snap.Entries, e)
		}
	}
	slices.SortFunc(snap.Entries, func(x, y dcs.Entry) int { return strings.Compare(x.Key, y.Key) })
	return snap
}

func (b *Bridge) includesMembers(prefix string) bool {
	members := b.prefix + keyMembers
	return strings.HasPrefix(members, prefix) || strings.HasPrefix(prefix, members)
}

func (b *Bridge) listPods(ctx context.Context) (map[string]*api.Object, api.List, error) {
	sent := time.Now()
	list, err := b.API.List(ctx, api.Pods, b.Labels.Selector())
	if err != nil {
		return nil, list, err
	}
	b.mu.Lock()
	b.pods.replace(list.Items, sent)
	b.mu.Unlock()
	b.checkPods()
	return byName(list.Items), list, nil
}

func (b *Bridge) cachedPods() map[string]*api.Object {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pods.byName
}

// loadSettled never shows a leader key of ours that Patroni's objects do not agree with.
func (b *Bridge) loadSettled(ctx context.Context) (state, error) {
	s, err := b.load(ctx)
	if err != nil || b.isSettled(s) {
		return s, err
	}
	if err := b.gateLock.acquire(ctx); err != nil {
		return state{}, err
	}
	defer b.gateLock.release()
	return b.settle(ctx)
}
