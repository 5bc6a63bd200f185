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
		Key: "/" + p.Key, Value: p.Value, Version: dcs.Version(p.ModifyIndex), Created: dcs.Version(p.CreateIndex), Session: p.Session,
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
func (b *Backend) list(ctx context.Context, r request, prefix string, how api.QueryOptions) ([]dcs.Entry, dcs.Version, error) {
	var pairs api.KVPairs
	var meta *api.QueryMeta
	r.send = func(ctx context.Context) (err error) {
		pairs, meta, err = b.api.KV().List(prefix, how.WithContext(ctx))
		return err
	}
	err := b.do(ctx, r)
	switch {
	case err != nil:
	case meta.ResultsFilteredByACLs:
		err = b.fail(r.op, dcs.ErrUnavailable, errFiltered)
	case *b.token.Load() == "" && meta.DefaultACLPolicy == "deny":
		err = b.mayRead(ctx, r.op, prefix)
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

// mayRead asks for one key: without a token, and where nothing is allowed by default, Consul leaves
// out of a folder what it does not show, and does not even say so.
func (b *Backend) mayRead(ctx context.Context, op, prefix string) error {
	_, _, err := b.one(ctx, op, absentKey(prefix))
	return err
}

// absentKey is a key below prefix that nobody writes.
func absentKey(prefix string) string { return strings.TrimSuffix(prefix, "/") + "/tanist-asks" }

// one reads one key consistently, nil: there is none; and the index that Consul tells with it.
func (b *Backend) one(ctx context.Context, op, key string) (*api.KVPair, dcs.Version, error) {
	name, err := consulKey(key)
	if err != nil {
		return nil, 0, err
	}
	var found *api.KVPair
	var meta *api.QueryMeta
	err = b.do(ctx, request{op: op, send: func(ctx context.Context) (err error) {
		found, meta, err = b.api.KV().Get(name, consistently(ctx))
		return err
	}})
	switch {
	case err != nil:
		return nil, 0, err
	case meta.ResultsFilteredByACLs:
		return nil, 0, b.fail(op, dcs.ErrUnavailable, errFiltered)
	}
	return found, dcs.Version(meta.LastIndex), nil
}

// entry reads one key as the rest of the program sees it.
func (b *Backend) entry(ctx context.Context, op, key string) (*dcs.Entry, error) {
	found, _, err := b.one(ctx, op, key)
	if err != nil || found == nil {
		return nil, err
	}
	e := entryOf(found)
	return &e, nil
}

// consistently are the options of a read that the leader answers after it has asked the other
// servers whether it still leads.
func consistently(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

// plainly are those of a write.
func plainly(ctx context.Context) *api.WriteOptions { return new(api.WriteOptions).WithContext(ctx) }
