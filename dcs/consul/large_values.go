package consul

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// singlePut reports whether tx is one put without a session, with conditions on that key only. Such
// a put can be made outside a transaction. That matters because Consul limits a whole transaction,
// with its values in base64, to the size that it allows for one value.
func singlePut(tx dcs.Txn) (dcs.Write, bool) {
	if len(tx.Do) != 1 || tx.Do[0].Delete || tx.Do[0].Session != nil {
		return dcs.Write{}, false
	}
	for _, c := range tx.If {
		if c.Key != tx.Do[0].Key {
			return dcs.Write{}, false
		}
	}
	return tx.Do[0], true
}

// putLarge reads one key and writes it with a compare-and-set on its index. If the key changed in
// between, it is returned in stale.
func (b *Backend) putLarge(
	ctx context.Context, op string, w dcs.Write, conds []dcs.Cond,
) (a dcs.Applied, stale []string, err error) {
	from := b.tracker.position()
	e, err := b.readEntry(ctx, op, w.Key)
	if err != nil {
		return a, nil, err
	}
	if !allCondsHold(conds, e) {
		return a, nil, b.storeError(op, dcs.ErrConflict, nil)
	}
	var index dcs.Version
	if e != nil {
		index = e.Version
		if e.Session != "" {
			return a, nil, b.storeError(op, dcs.ErrUnavailable,
				fmt.Errorf("%w, and %s is bound to a session", errTooLarge, w.Key))
		}
	}
	name, err := consulKey(w.Key)
	if err != nil {
		return a, nil, err
	}
	put := &api.KVPair{Key: name, Value: w.Value, Flags: rand.Uint64() >> 11, ModifyIndex: uint64(index)}
	b.cache.forget(w.Key)
	var made bool
	err = b.do(ctx, request{op: op, mutates: true, atMostOnce: true, send: func(ctx context.Context) (err error) {
		made, _, err = b.api.KV().CAS(put, writeOptions(ctx))
		return err
	}})
	switch {
	case err != nil:
		return a, nil, err
	case !made:
		return a, []string{w.Key}, nil
	}
	version, err := b.readBackVersion(ctx, op, w.Key, put.Flags)
	if err != nil {
		return a, nil, b.storeError(op, dcs.ErrUnknown, err)
	}
	b.tracker.advance(from, version)
	return dcs.Applied{Version: version}, nil, nil
}

// readBackVersion reads the index of a write, which Consul does not return. It recognises the write
// by its flags.
func (b *Backend) readBackVersion(ctx context.Context, op, key string, flags uint64) (dcs.Version, error) {
	found, _, err := b.readPair(ctx, op, key)
	if err != nil {
		return 0, err
	}
	if found == nil || found.Flags != flags {
		return 0, errors.New("it was written, and changed again by somebody else")
	}
	return dcs.Version(found.ModifyIndex), nil
}
