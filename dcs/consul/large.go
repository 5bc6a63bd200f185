package consul

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// alone reports whether tx is one put without a session, under conditions on that key alone. Consul
// limits a transaction, in which values are encoded in base64, to the size that it allows for one
// value; such a put can be made outside of a transaction.
func alone(tx dcs.Txn) (dcs.Write, bool) {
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

// putLarge writes one key, compared by its index with what a read has just shown. wrong: it changed
// in between.
func (b *Backend) putLarge(ctx context.Context, op string, w dcs.Write, conds []dcs.Cond) (a dcs.Applied, wrong []string, err error) {
	from := b.era.now()
	e, err := b.entry(ctx, op, w.Key)
	if err != nil {
		return a, nil, err
	}
	if !every(conds, e) {
		return a, nil, b.fail(op, dcs.ErrConflict, nil)
	}
	var index dcs.Version
	if e != nil {
		index = e.Version
		if e.Session != "" {
			return a, nil, b.fail(op, dcs.ErrUnavailable, fmt.Errorf("%w, and %s is bound to a session", errTooLarge, w.Key))
		}
	}
	name, err := consulKey(w.Key)
	if err != nil {
		return a, nil, err
	}
	put := &api.KVPair{Key: name, Value: w.Value, Flags: rand.Uint64() >> 11, ModifyIndex: uint64(index)}
	b.known.forget(w.Key)
	var made bool
	err = b.do(ctx, request{op: op, changes: true, once: true, send: func(ctx context.Context) (err error) {
		made, _, err = b.api.KV().CAS(put, plainly(ctx))
		return err
	}})
	switch {
	case err != nil:
		return a, nil, err
	case !made:
		return a, []string{w.Key}, nil
	}
	version, err := b.wroteAs(ctx, op, w.Key, put.Flags)
	if err != nil {
		return a, nil, b.fail(op, dcs.ErrUnknown, err)
	}
	b.era.reach(from, version)
	return dcs.Applied{Version: version}, nil, nil
}

// wroteAs reads the index of a write back, which Consul does not tell, and knows it again by its
// flags.
func (b *Backend) wroteAs(ctx context.Context, op, key string, flags uint64) (dcs.Version, error) {
	found, _, err := b.one(ctx, op, key)
	if err != nil {
		return 0, err
	}
	if found == nil || found.Flags != flags {
		return 0, errors.New("it was written, and changed again by somebody else")
	}
	return dcs.Version(found.ModifyIndex), nil
}
