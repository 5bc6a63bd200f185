package consul

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

func entryOf(p *api.KVPair) dcs.Entry {
	return dcs.Entry{
		Key:     "/" + p.Key,
		Value:   p.Value,
		Version: dcs.Version(p.ModifyIndex),
		Created: dcs.Version(p.CreateIndex),
		Session: p.Session,
	}
}

// consulKey is Consul's name of a key: without the slash that the keys of a cluster begin with.
func consulKey(key string) (string, error) {
	name, ok := strings.CutPrefix(key, "/")
	if !ok || name == "" {
		return "", fmt.Errorf("consul: key %q does not begin with a slash and a name", key)
	}
	return name, nil
}

// list reads every key below prefix, sorted, and the index of the folder.
func (b *Backend) list(
	ctx context.Context, r request, prefix string, options api.QueryOptions,
) ([]dcs.Entry, dcs.Version, error) {
	var pairs api.KVPairs
	var meta *api.QueryMeta
	r.send = func(ctx context.Context) (err error) {
		pairs, meta, err = b.api.KV().List(prefix, options.WithContext(ctx))
		return err
	}
	err := b.do(ctx, r)
	if err == nil {
		err = b.checkComplete(ctx, r.op, prefix, meta)
	}
	if err != nil {
		return nil, 0, err
	}
	entries := make([]dcs.Entry, 0, len(pairs))
	for _, p := range pairs {
		entries = append(entries, entryOf(p))
	}
	slices.SortFunc(entries, func(x, y dcs.Entry) int { return strings.Compare(x.Key, y.Key) })
	return entries, dcs.Version(meta.LastIndex), nil
}

// checkComplete fails if Consul may have left keys out of a listing, for lack of rights.
func (b *Backend) checkComplete(ctx context.Context, op, prefix string, meta *api.QueryMeta) error {
	switch {
	case meta.ResultsFilteredByACLs:
		return b.storeError(op, dcs.ErrUnavailable, errFilteredByACL)
	case *b.token.Load() == "" && meta.DefaultACLPolicy == "deny":
		return b.checkReadAccess(ctx, op, prefix)
	}
	return nil
}

// checkReadAccess reads a single key. Without a token and with a default policy of deny, Consul
// silently omits keys from a folder listing.
func (b *Backend) checkReadAccess(ctx context.Context, op, prefix string) error {
	_, _, err := b.readPair(ctx, op, absentKey(prefix))
	return err
}

// absentKey returns a key below prefix that is never written.
func absentKey(prefix string) string { return strings.TrimSuffix(prefix, "/") + "/tanist-asks" }

// readPair reads one key consistently. It returns the key, nil if absent, and the response's index.
func (b *Backend) readPair(ctx context.Context, op, key string) (*api.KVPair, dcs.Version, error) {
	name, err := consulKey(key)
	if err != nil {
		return nil, 0, err
	}
	var found *api.KVPair
	var meta *api.QueryMeta
	err = b.do(ctx, request{op: op, send: func(ctx context.Context) (err error) {
		found, meta, err = b.api.KV().Get(name, consistentOptions(ctx))
		return err
	}})
	switch {
	case err != nil:
		return nil, 0, err
	case meta.ResultsFilteredByACLs:
		return nil, 0, b.storeError(op, dcs.ErrUnavailable, errFilteredByACL)
	}
	return found, dcs.Version(meta.LastIndex), nil
}

// readEntry is readPair that returns a dcs.Entry.
func (b *Backend) readEntry(ctx context.Context, op, key string) (*dcs.Entry, error) {
	found, _, err := b.readPair(ctx, op, key)
	if err != nil || found == nil {
		return nil, err
	}
	e := entryOf(found)
	return &e, nil
}

// consistentOptions returns the options of a read for which the leader first verifies its
// leadership with the other servers.
func consistentOptions(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

// writeOptions returns the options of a write.
func writeOptions(ctx context.Context) *api.WriteOptions {
	return new(api.WriteOptions).WithContext(ctx)
}
