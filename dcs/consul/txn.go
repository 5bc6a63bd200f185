package consul

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// lockDelay is how long a session's keys cannot be locked by another session after it ends. This is
// the least that Consul allows: zero means the default of 15 s.
const lockDelay = time.Millisecond

// maxTxnBytes is the servers' default limit for a transaction (limits.txn_max_req_len).
const maxTxnBytes = 512 << 10

// txnOverheadBytes is an upper bound for the size of a one-key transaction without its value.
const txnOverheadBytes = 4 << 10

// apply sends tx. It resends it only if Consul reports that nothing happened because one of our
// assumptions about a key was wrong. That key is read first.
func (b *Backend) apply(ctx context.Context, op string, tx dcs.Txn) (dcs.Applied, error) {
	if c, ok := singleKeyComparison(tx); ok {
		return b.compareOne(ctx, op, c)
	}
	read := map[string]*dcs.Entry{}
	known := func(key string) (*dcs.Entry, bool) {
		if e, ok := read[key]; ok {
			return e, true
		}
		return b.cache.get(key)
	}
	for {
		p, err := compileTxn(tx, known)
		if err != nil {
			return dcs.Applied{}, fmt.Errorf("consul %s: %w", op, err)
		}
		doubtful := p.keysToRead
		if len(doubtful) == 0 {
			a, wrong, err := b.sendPlan(ctx, op, tx, p)
			if err != nil || len(wrong) == 0 {
				return a, err
			}
			doubtful = wrong
		}
		for _, key := range doubtful {
			e, err := b.readEntry(ctx, op, key)
			if err != nil {
				return dcs.Applied{}, err
			}
			read[key] = e
			b.cache.set(key, e)
			for _, c := range tx.If {
				if c.Key == key && !condHolds(c, e) {
					return dcs.Applied{}, &dcs.StoreError{
						Store: storeName, Op: op, Server: b.base.Host, Class: dcs.ErrConflict,
					}
				}
			}
		}
	}
}

// sendPlan sends the plan once. stale lists the keys that were not as assumed, in which case
// nothing happened.
func (b *Backend) sendPlan(
	ctx context.Context, op string, tx dcs.Txn, p *txnPlan,
) (a dcs.Applied, stale []string, err error) {
	if w, ok := singlePut(tx); ok && base64.StdEncoding.EncodedLen(len(w.Value)) > maxTxnBytes-txnOverheadBytes {
		return b.putLarge(ctx, op, w, tx.If)
	}
	var done bool
	var response *api.KVTxnResponse
	writes := len(tx.Do) > 0
	r := request{op: op, mutates: writes, atMostOnce: writes, send: func(ctx context.Context) (err error) {
		options := (&api.QueryOptions{RequireConsistent: !writes}).WithContext(ctx)
		done, response, _, err = b.api.KV().Txn(p.operations(), options)
		return err
	}}
	from := b.tracker.position()
	for {
		if err := b.do(ctx, r); err != nil {
			for key := range p.puts {
				b.cache.forget(key)
			}
			return a, nil, err
		}
		if done {
			return b.recordApplied(from, p, response.Results), nil, nil
		}
		stale, err := b.classifyTxnErrors(op, p, response.Errors)
		if !errors.Is(err, errLockDelay) {
			return a, stale, err
		}
		select {
		case <-time.After(2 * lockDelay):
		case <-ctx.Done():
			return a, nil, b.storeError(op, dcs.ErrUnavailable, fmt.Errorf("%w (%w)", errLockDelay, context.Cause(ctx)))
		}
	}
}

func (p *txnPlan) operations() api.KVTxnOps {
	ops := make(api.KVTxnOps, 0, len(p.steps))
	for i := range p.steps {
		ops = append(ops, &p.steps[i].KVTxnOp)
	}
	return ops
}

// recordApplied updates the cache and the tracker from the results of a successful transaction.
func (b *Backend) recordApplied(from storePosition, p *txnPlan, results []*api.KVPair) dcs.Applied {
	var version dcs.Version
	for _, r := range results {
		if r == nil {
			continue
		}
		e := entryOf(r)
		w, wrote := p.puts[e.Key]
		if !wrote || w.Delete {
			continue
		}
		e.Value = append([]byte(nil), w.Value...)
		b.cache.set(e.Key, &e)
		version = max(version, e.Version)
	}
	for key, w := range p.puts {
		if w.Delete {
			b.cache.set(key, nil)
		}
	}
	if version == 0 { // Consul returns no index for comparisons and deletions
		return dcs.Applied{Version: from.index}
	}
	b.tracker.advance(from, version)
	return dcs.Applied{Version: version}
}

// classifyTxnErrors turns the errors of a rolled-back transaction into one error, or into the keys
// that were not as assumed.
func (b *Backend) classifyTxnErrors(op string, p *txnPlan, errs api.TxnErrors) (stale []string, err error) {
	var lost, other error
	for _, e := range errs {
		if e.OpIndex < 0 || e.OpIndex >= len(p.steps) {
			other = errors.New(e.What)
			continue
		}
		s := p.steps[e.OpIndex]
		what := fmt.Errorf("%s %s: %s", s.Verb, s.Key, e.What)
		switch {
		case strings.Contains(e.What, "Permission denied"):
			return nil, b.storeError(op, dcs.ErrUnavailable, what)
		case strings.Contains(e.What, "due to lock delay"):
			return nil, errLockDelay
		case strings.Contains(e.What, "invalid session"):
			lost = what
		case s.isCondition:
			return nil, b.storeError(op, dcs.ErrConflict, nil)
		case isWrongAssumption(e.What):
			stale = append(stale, "/"+s.Key)
		default:
			other = what
		}
	}
	switch {
	case lost != nil:
		return nil, b.storeError(op, dcs.ErrSessionLost, lost)
	case other != nil:
		return nil, b.storeError(op, dcs.ErrUnavailable, other)
	case len(stale) == 0:
		return nil, b.storeError(op, dcs.ErrUnavailable, errors.New("the transaction was refused without a reason"))
	}
	return stale, nil
}

// isWrongAssumption reports whether an operation failed because the key is not as it was assumed to
// be.
func isWrongAssumption(what string) bool {
	for _, text := range []string{
		"failed index check", "failed to check index",
		"failed session check", "failed to check session",
		"lock is already held", "lock isn't held",
	} {
		if strings.Contains(what, text) {
			return true
		}
	}
	return false
}

// singleKeyComparison reports whether tx is a comparison of one key alone.
func singleKeyComparison(tx dcs.Txn) ([]dcs.Cond, bool) {
	if len(tx.Do) > 0 || len(tx.If) == 0 {
		return nil, false
	}
	for _, c := range tx.If {
		if c.Key != tx.If[0].Key || c.Absent && c.Version+c.Created != 0 {
			return nil, false
		}
	}
	return tx.If, true
}

// compareOne reads the key, which is cheaper than a transaction and needs no cache.
func (b *Backend) compareOne(ctx context.Context, op string, conds []dcs.Cond) (dcs.Applied, error) {
	from := b.tracker.position()
	e, err := b.readEntry(ctx, op, conds[0].Key)
	if err != nil {
		return dcs.Applied{}, err
	}
	b.cache.set(conds[0].Key, e)
	if !allCondsHold(conds, e) {
		return dcs.Applied{}, b.storeError(op, dcs.ErrConflict, nil)
	}
	return dcs.Applied{Version: from.index}, nil
}
