package consul

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// txnStep is an operation and what its failure means.
type txnStep struct {
	api.KVTxnOp
	// isCondition is set for a condition of the caller, whose failure is a conflict. Any other
	// failure means that our assumption about the key was wrong.
	isCondition bool
}

// txnPlan is a transaction translated into Consul's operations.
type txnPlan struct {
	steps      []txnStep
	keysToRead []string // keys to read first, because Consul cannot compare their conditions
	puts       map[string]dcs.Write
}

// keyLookup returns what is known of a key.
type keyLookup func(key string) (e *dcs.Entry, known bool)

// compileTxn translates tx into Consul's operations. Consul can compare three things: that a key is
// absent, the index of its last write, and its session. A key's creation and value are compared
// through the index of the write they were seen with. While that write is the last, they are
// unchanged.
//
// Consul binds a key to a session only by locking it, which needs the key to be free. An ordinary
// write leaves the session unchanged. So a key's session must be known too, or be assumed and
// compared.
func compileTxn(tx dcs.Txn, known keyLookup) (*txnPlan, error) {
	p := &txnPlan{puts: map[string]dcs.Write{}}
	conds := map[string][]dcs.Cond{}
	for _, c := range tx.If {
		if c.Key == "" {
			return nil, errors.New("a condition names no key")
		}
		if c.Absent && (c.Version != 0 || c.Created != 0 || c.Session != "" || c.Value != nil) {
			return nil, fmt.Errorf("a condition requires %s both to be absent and to have a value", c.Key)
		}
		conds[c.Key] = append(conds[c.Key], c)
	}
	for _, key := range slices.Sorted(maps.Keys(conds)) {
		if err := p.compare(key, conds[key], known); err != nil {
			return nil, err
		}
	}
	nonce := rand.Uint64() >> 11
	for _, w := range tx.Do {
		if _, twice := p.puts[w.Key]; twice || w.Key == "" {
			return nil, fmt.Errorf("a transaction writes %q twice, or names no key", w.Key)
		}
		p.puts[w.Key] = w
		if err := p.write(w, conds[w.Key], known, nonce); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *txnPlan) add(condition bool, o api.KVTxnOp) error {
	name, err := consulKey(o.Key)
	if err != nil {
		return err
	}
	o.Key = name
	p.steps = append(p.steps, txnStep{o, condition})
	return nil
}

// compare adds the conditions on one key.
func (p *txnPlan) compare(key string, conds []dcs.Cond, known keyLookup) error {
	var all dcs.Cond // conds merged into one
	absent := false
	for _, c := range conds {
		absent = absent || c.Absent
		if c.Session != "" {
			if err := p.add(true, api.KVTxnOp{Verb: api.KVCheckSession, Key: key, Session: c.Session}); err != nil {
				return err
			}
		}
		if c.Version != 0 {
			if err := p.add(true, api.KVTxnOp{Verb: api.KVCheckIndex, Key: key, Index: uint64(c.Version)}); err != nil {
				return err
			}
			all.Version = c.Version
		}
		all.Created = max(all.Created, c.Created)
		if c.Value != nil {
			all.Value = c.Value
		}
	}
	if absent {
		return p.add(true, api.KVTxnOp{Verb: api.KVCheckNotExists, Key: key})
	}
	if all.Created == 0 && all.Value == nil {
		return nil
	}
	return p.pinIndex(key, conds, all, known)
}

// pinIndex adds a comparison with the index at which the key's creation and value were seen.
func (p *txnPlan) pinIndex(key string, conds []dcs.Cond, all dcs.Cond, known keyLookup) error {
	e, seen := known(key)
	switch {
	case seen && e != nil && allCondsHold(conds, e):
		return p.add(false, api.KVTxnOp{Verb: api.KVCheckIndex, Key: key, Index: uint64(e.Version)})
	case !seen && all.Value == nil && all.Version == 0:
		// Assume that the key's last write is the one that created it. Nothing else has this index.
		return p.add(false, api.KVTxnOp{Verb: api.KVCheckIndex, Key: key, Index: uint64(all.Created)})
	}
	p.keysToRead = append(p.keysToRead, key)
	return nil
}

func allCondsHold(conds []dcs.Cond, e *dcs.Entry) bool {
	for _, c := range conds {
		if !condHolds(c, e) {
			return false
		}
	}
	return true
}

// write adds one write. Random flags, which nothing reads, force a new index when the value is
// unchanged. Consul would otherwise keep the old one.
func (p *txnPlan) write(w dcs.Write, conds []dcs.Cond, known keyLookup, nonce uint64) error {
	if w.Delete {
		return p.add(false, api.KVTxnOp{Verb: api.KVDelete, Key: w.Key})
	}
	holder, sure := holderOf(w.Key, conds, known)
	put := api.KVTxnOp{Key: w.Key, Value: w.Value, Flags: nonce}
	mine := ""
	if w.Session != nil {
		mine = w.Session.ID()
	}
	if holder != "" && holder != mine {
		unlock := put
		unlock.Verb, unlock.Session = api.KVUnlock, holder
		if err := p.add(false, unlock); err != nil || mine == "" {
			return err
		}
	}
	if mine != "" {
		put.Verb, put.Session = api.KVLock, mine
		return p.add(false, put)
	}
	put.Verb = api.KVSet
	if err := p.add(false, put); err != nil || sure {
		return err
	}
	// Check that the key had no session, and so has none now.
	return p.add(false, api.KVTxnOp{Verb: api.KVCheckSession, Key: w.Key})
}

// holderOf returns the session that a key is bound to. sure is true if a condition requires it.
// Otherwise the session comes from the cache.
func holderOf(key string, conds []dcs.Cond, known keyLookup) (session string, sure bool) {
	for _, c := range conds {
		if c.Absent || c.Session != "" {
			return c.Session, true
		}
	}
	if e, seen := known(key); seen && e != nil {
		return e.Session, false
	}
	return "", false
}
