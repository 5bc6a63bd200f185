package etcd3

import (
	"bytes"
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
)

const (
	// historyKey is the one key of a cluster that grows without a limit. A change of leader reads
	// all keys dozens of times, and writes this one once.
	historyKey = "history"
	// longHistory is the size from which it outweighs the other keys.
	longHistory = 4 << 10
	// historyLifetime bounds the use of a copy: an unnoticed restore may reuse its revision.
	historyLifetime = time.Minute
)

// historyCopy is a long history, and where and when it was read.
type historyCopy struct {
	dcs.Entry
	storeID string
	term    uint64
	at      time.Time
}

// Read returns every key below prefix as of one moment.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	key := prefix + historyKey
	if h := b.history.Load(); h != nil && h.Key == key && time.Since(h.at) < historyLifetime {
		if snap, isCurrent, err := b.readAround(ctx, prefix, h); isCurrent || err != nil {
			return snap, err
		}
		b.history.CompareAndSwap(h, nil)
	}
	from, known := b.tracker.positionOf(prefix)
	r, err := b.getPrefix(ctx, prefix)
	if err != nil {
		return dcs.Snapshot{}, err
	}
	entries := decodeEntries(r.Kvs)
	b.tracker.checkKeys(prefix, entries, from, known)
	snap := b.snapshot(r.Header, entries)
	for _, e := range snap.Entries {
		if e.Key == key && len(e.Value) >= longHistory {
			b.history.Store(&historyCopy{cloneEntry(e), snap.StoreID, r.Header.RaftTerm, time.Now()})
		}
	}
	return snap, nil
}

// readAround reads the keys before and after the history, in a transaction that compares its
// revision. That proves the copy only in the store that it came from.
func (b *Backend) readAround(
	ctx context.Context, prefix string, h *historyCopy,
) (snap dcs.Snapshot, isCurrent bool, err error) {
	first, end := prefixRange(prefix)
	from, known := b.tracker.positionOf(prefix)
	r, err := read(ctx, b, func(ctx context.Context, conn *singleShotConn) (*clientv3.TxnResponse, error) {
		return conn.kv().Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(h.Key), "=", int64(h.Version))).Then(
			clientv3.OpGet(string(first), clientv3.WithRange(h.Key)),
			clientv3.OpGet(h.Key+"\x00", clientv3.WithRange(string(end))),
		).Commit()
	})
	if err != nil || !r.Succeeded {
		return snap, false, err
	}
	part := func(i int) []dcs.Entry { return decodeEntries(r.Responses[i].GetResponseRange().GetKvs()) }
	entries := slices.Concat(part(0), []dcs.Entry{cloneEntry(h.Entry)}, part(1))
	b.tracker.checkKeys(prefix, entries, from, known)
	snap = b.snapshot(r.Header, entries)
	return snap, snap.StoreID == h.storeID && r.Header.RaftTerm == h.term, nil
}

func cloneEntry(e dcs.Entry) dcs.Entry {
	e.Value = bytes.Clone(e.Value)
	return e
}

func (b *Backend) snapshot(h *pb.ResponseHeader, entries []dcs.Entry) dcs.Snapshot {
	return dcs.Snapshot{Entries: entries, Version: dcs.Version(h.Revision), StoreID: b.tracker.storeID()}
}

// getPrefix reads the keys below prefix.
func (b *Backend) getPrefix(
	ctx context.Context, prefix string, options ...clientv3.OpOption,
) (*clientv3.GetResponse, error) {
	options = append(options, clientv3.WithPrefix())
	return read(ctx, b, func(ctx context.Context, conn *singleShotConn) (*clientv3.GetResponse, error) {
		return conn.kv().Get(ctx, prefix, options...)
	})
}

// read sends a linearizable request that changes nothing.
func read[T any](ctx context.Context, b *Backend, get func(context.Context, *singleShotConn) (*T, error)) (*T, error) {
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return nil, err
	}
	defer end()
	return sendWithRetry(ctx, b, requestKind{op: "read", linearizable: true}, withRevisionCheck(b, unaryCall(get)))
}
