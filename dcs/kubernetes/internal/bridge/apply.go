package bridge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/record"
)

var (
	// gateKeys are those that Patroni's leader writes. They change only together with the gate.
	gateKeys = []string{keyLeader, keySync, keyStatus, keyFailsafe, keyHistory}
	// mirroredKeys are in the record and in Patroni's objects.
	mirroredKeys = append([]string{keyInitialize}, gateKeys...)
	// directKeys are only in Patroni's objects, where operators write them too.
	directKeys = []string{keyConfig, keyFailover}
	sharedKeys = slices.Concat(mirroredKeys, directKeys)
)

// Apply implements dcs.Backend.
func (b *Bridge) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return b.apply(ctx, tx, "")
}

// apply also renews the session renewed, unless that is empty.
func (b *Bridge) apply(ctx context.Context, tx dcs.Txn, renewed string) (dcs.Applied, error) {
	ctx, end, err := b.life.Begin(ctx, "apply")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	if err := b.check(tx, renewed); err != nil {
		return dcs.Applied{}, err
	}
	if renewed == "" && b.writesBriefly() && b.movesOnlyPosition(tx) {
		if done, err := b.putPosition(ctx, tx.Do[0]); done || err != nil {
			return dcs.Applied{}, err
		}
	}
	var s state
	switch {
	case !b.compares(tx, sharedKeys...) && !b.writes(tx, sharedKeys...):
		s.record, err = b.record.Apply(ctx, tx, renewed)
	case len(tx.Do) == 1 && b.writes(tx, directKeys...) && !b.combinesDirectKey(tx, renewed):
		return b.applyDirect(ctx, tx)
	default:
		s, err = b.applyShared(ctx, tx, renewed)
	}
	if err != nil {
		return dcs.Applied{}, err
	}
	a := dcs.Applied{Version: s.record.Version, Count: b.count(s, tx.Count)}
	if len(tx.Do) > 0 {
		a.Version = s.record.Changed
	}
	return a, nil
}

func (b *Bridge) isOneOf(key string, names []string) bool {
	name, ok := strings.CutPrefix(key, b.prefix)
	return ok && slices.Contains(names, name)
}

func (b *Bridge) compares(tx dcs.Txn, names ...string) bool {
	return slices.ContainsFunc(tx.If, func(c dcs.Cond) bool { return b.isOneOf(c.Key, names) })
}

func (b *Bridge) writes(tx dcs.Txn, names ...string) bool {
	return slices.ContainsFunc(tx.Do, func(w dcs.Write) bool { return b.isOneOf(w.Key, names) })
}

func (b *Bridge) deletes(tx dcs.Txn, name string) bool {
	return slices.ContainsFunc(tx.Do, func(w dcs.Write) bool { return w.Key == b.prefix+name && w.Delete })
}

// acquires is also true of a takeover, and of a move to another session.
func (b *Bridge) acquires(tx dcs.Txn) bool {
	return b.writes(tx, keyLeader) && !b.deletes(tx, keyLeader)
}

// combinesDirectKey reports whether a transaction with writes is about more than its first key.
func (b *Bridge) combinesDirectKey(tx dcs.Txn, renewed string) bool {
	w := tx.Do[0]
	return len(tx.Do) > 1 || renewed != "" || w.Session != nil ||
		slices.ContainsFunc(tx.If, func(c dcs.Cond) bool { return c.Key != w.Key })
}

// check refuses what cannot be atomic. The exception is the deletion of /failover beside other
// keys, which a major upgrade makes: it follows them, and no request is carried out without checks.
func (b *Bridge) check(tx dcs.Txn, renewed string) error {
	written := map[string]bool{}
	for _, w := range tx.Do {
		if w.Key == "" || w.Key == keyGate || written[w.Key] {
			return fmt.Errorf("kubernetes: the key %q is empty, reserved or written twice", w.Key)
		}
		written[w.Key] = true
	}
	usesDirectKey := b.compares(tx, directKeys...) || b.writes(tx, keyConfig) ||
		b.writes(tx, keyFailover) && !b.deletes(tx, keyFailover)
	if len(tx.Do) > 0 && usesDirectKey && b.combinesDirectKey(tx, renewed) {
		return errors.New("kubernetes: /config and /failover have objects of their own, " +
			"and cannot be in a transaction with other keys or a session")
	}
	return nil
}

// count includes the members of Patroni, as far as the watch has shown them.
func (b *Bridge) count(s state, prefix string) (n int) {
	if prefix == "" {
		return 0
	}
	for key := range b.view(s, b.cachedPods()).keys {
		if strings.HasPrefix(key, prefix) {
			n++
		}
	}
	return n
}

// applyDirect writes /config or /failover.
func (b *Bridge) applyDirect(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	var value []byte
	if w := tx.Do[0]; !w.Delete {
		value = append([]byte{}, w.Value...)
	}
	for {
		s, _, err := b.list(ctx)
		if err == nil {
			err = record.Compare(tx.If, b.keys(s, nil))
		}
		if err != nil {
			return dcs.Applied{}, err
		}
		name, old, changes := b.names.config, s.config, configLayout.encode(value)
		if b.writes(tx, keyFailover) {
			name, old, changes = b.names.failover, s.failover, failoverLayout.encode(value)
		}
		if !changes.Alter(old.Annotations()) {
			return dcs.Applied{Version: old.Version()}, nil
		}
		o, err := b.put(ctx, name, old, changes, nil)
		if errors.Is(err, errOutdated) {
			continue
		}
		if err == nil && s.record.UID != "" {
			// Callers tell by the record's version whether a snapshot shows this write.
			b.warn("cannot raise the version of "+b.names.record, b.record.Touch(ctx))
		}
		return dcs.Applied{Version: o.Version()}, err
	}
}

// applyShared carries out a transaction on keys that Patroni knows: first in the record, which
// decides among agents, then in Patroni's objects.
func (b *Bridge) applyShared(ctx context.Context, tx dcs.Txn, renewed string) (state, error) {
	if err := b.gateLock.acquire(ctx); err != nil {
		return state{}, err
	}
	defer b.gateLock.release()
	s, err := b.cachedState(), error(nil)
	if b.isPlainRenewal(s, tx, renewed) {
		s.record, err = b.record.Apply(ctx, tx, renewed)
	} else {
		s, err = b.commit(ctx, tx, renewed)
	}
	if err != nil || len(tx.Do) == 0 && renewed == "" {
		return s, err
	}
	return s, b.publish(ctx, s, tx, renewed)
}

// isPlainRenewal reports whether tx needs no list: the write of the gate shows if s is out of date.
func (b *Bridge) isPlainRenewal(s state, tx dcs.Txn, renewed string) bool {
	others := []string{keyInitialize, keySync, keyHistory, keyConfig, keyFailover}
	return renewed != "" && markerOf(s.gate).Session == renewed && b.leads(s) &&
		!b.writes(tx, keyLeader) && !b.writes(tx, others...) &&
		!b.compares(tx, keyStatus, keyFailsafe) && !b.compares(tx, others...)
}

// commit evaluates tx on all objects, and writes it to the record. It returns Patroni's objects
// from before that write, with the record after it.
func (b *Bridge) commit(ctx context.Context, tx dcs.Txn, renewed string) (state, error) {
	for {
		s, err := b.settle(ctx)
		if err != nil {
			return s, err
		}
		keys := b.keys(s, nil)
		if err := b.evaluate(s, keys, tx, renewed); err != nil || len(tx.Do) == 0 && renewed == "" {
			return s, err
		}
		if b.fencesSync(s, tx) {
			if s.sync, err = b.putSync(ctx, s.sync, keys[b.prefix+keySync].Value); errors.Is(err, errOutdated) {
				continue
			} else if err != nil {
				return s, err
			}
		}
		b.releasing.Store(b.releasing.Load() || b.leads(s) && b.deletes(tx, keyLeader))
		if s.record, err = b.record.Apply(ctx, b.translate(s, keys, tx), renewed); !errors.Is(err, dcs.ErrConflict) {
			return s, err
		}
	}
}

var errForeignLeader = errors.New("the leader object is held by a member that the record does not know")

func (b *Bridge) evaluate(s state, keys map[string]dcs.Entry, tx dcs.Txn, renewed string) error {
	if err := s.record.CheckSessions(tx, renewed); err != nil {
		return err
	}
	if err := record.Compare(tx.If, keys); err != nil {
		return err
	}
	// This also refuses the takeover of a key that was left in the record while Patroni has led.
	if _, hasLeader := keys[b.prefix+keyLeader]; hasLeader && !b.isCurrent(s) && b.writes(tx, gateKeys...) {
		return api.Failure("apply", dcs.ErrConflict, errForeignLeader, "wait until it is released or expires")
	}
	return nil
}

// fencesSync reports whether tx has to write /sync's object first. A former leader's write may be
// on its way, and must not change what the new leader was elected on (safety 18.5).
func (b *Bridge) fencesSync(s state, tx dcs.Txn) bool {
	return b.acquires(tx) || b.writes(tx, gateKeys...) && !b.isCurrent(s)
}

// translate returns the transaction for the record. Its conditions on shared keys held in keys, so
// it requires that the record still has what it had then. It brings the record up to date if it
// changes the gate.
func (b *Bridge) translate(s state, keys map[string]dcs.Entry, tx dcs.Txn) dcs.Txn {
	out := dcs.Txn{
		If: slices.DeleteFunc(slices.Clone(tx.If), func(c dcs.Cond) bool { return b.isOneOf(c.Key, sharedKeys) }),
		Do: slices.DeleteFunc(slices.Clone(tx.Do), func(w dcs.Write) bool { return b.isOneOf(w.Key, directKeys) }),
	}
	pin := func(key string) {
		e, exists := s.record.Keys[key]
		out.If = append(out.If, dcs.Cond{Key: key, Version: e.Version, Absent: !exists})
	}
	copies := b.writes(tx, gateKeys...) && !b.isCurrent(s)
	for _, name := range mirroredKeys {
		key := b.prefix + name
		if copies || b.compares(tx, name) {
			pin(key)
		}
		if value := keys[key].Value; copies && !b.writes(tx, name) && !sameValue(value, b.value(s, name)) {
			out.Do = append(out.Do, dcs.Write{Key: key, Value: value, Delete: value == nil})
		}
	}
	if b.fencesSync(s, tx) { // each acquire writes this key, so none can have come and gone
		pin(keyGate)
		out.Do = append(out.Do, dcs.Write{Key: keyGate, Value: []byte(fingerprint(s.gate))})
	}
	return out
}

// publish makes Patroni's objects agree with a transaction that the record has applied.
func (b *Bridge) publish(ctx context.Context, s state, tx dcs.Txn, renewed string) error {
	_, hasLeader := b.key(s, keyLeader)
	writesGate := b.writes(tx, gateKeys...)
	if b.leads(s) && (writesGate || renewed != "") || !hasLeader && writesGate {
		var err error
		if s, err = b.publishGate(ctx, s, tx, renewed); err != nil {
			return err
		}
	}
	switch {
	case b.writes(tx, keyInitialize, keyHistory):
		if err := b.mirrorConfig(ctx, s, b.deletes(tx, keyInitialize)); err != nil {
			return api.Unfinished(err)
		}
	case b.leads(s) && !b.writes(tx, keyLeader): // an acquire should not wait for a repair
		b.warn("cannot write the history to "+b.names.config, b.mirrorConfig(ctx, s, false))
	}
	if b.deletes(tx, keyFailover) {
		_, err := b.applyDirect(ctx, dcs.Txn{Do: []dcs.Write{{Key: b.prefix + keyFailover, Delete: true}}})
		return api.Unfinished(err)
	}
	return nil
}

func (b *Bridge) publishGate(ctx context.Context, s state, tx dcs.Txn, renewed string) (state, error) {
	releases := b.releasing.Load() && b.deletes(tx, keyLeader)
	now, err := b.mirror(ctx, s, b.acquires(tx) && !b.writes(tx, keySync))
	switch {
	case err == nil:
		b.releasing.Store(false)
		return now, nil
	case !errors.Is(err, errOvertaken):
		return now, api.Unfinished(err)
	case releases: // the successor was faster
		b.releasing.Store(false)
		return now, nil
	}
	b.warn("cannot remove the leader key from "+b.names.record, b.withdraw(ctx, now))
	if renewed != "" && !b.acquires(tx) && now.record.UID == s.record.UID {
		// The leader must stop at once. What it has written is replaced by Patroni's values.
		return now, api.Failure("write "+b.names.gate, dcs.ErrConflict, err, "")
	}
	return now, api.Failure("write "+b.names.gate, dcs.ErrUnknown, err, "")
}
