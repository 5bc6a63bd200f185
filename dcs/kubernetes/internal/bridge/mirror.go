package bridge

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// errOvertaken means that another member has taken the leader key or the gate, or the key is gone.
var errOvertaken = errors.New("the leader has changed")

// leads reports whether the record's leader key is bound to a session of this process.
func (b *Bridge) leads(s state) bool {
	e, _ := b.key(s, keyLeader)
	return b.record.Opened(e.Session)
}

// Leads reports whether this process had a lock in the last state that it has seen.
func (b *Bridge) Leads() bool {
	s := b.cachedState()
	return b.leads(s) || b.holdsGate(s)
}

// isSettled reports whether no step of ours is half done.
func (b *Bridge) isSettled(s state) bool {
	if !b.leads(s) {
		return !b.releasing.Load()
	}
	return markerOf(s.gate).term == b.term(s) && mirrors(syncLayout, s.sync, b.value(s, keySync)) &&
		mirrors(failsafeLayout, s.gate, b.value(s, keyFailsafe))
}

// settle completes or undoes a half-done step, and returns the state after that (safety 18.7). It
// needs no memory of an acquire or a write, so it also handles one that arrives late. The caller
// holds gateLock.
func (b *Bridge) settle(ctx context.Context) (state, error) {
	for {
		s, err := b.load(ctx)
		if err != nil || b.isSettled(s) {
			return s, err
		}
		if !b.leads(s) {
			b.finishRelease(ctx, s)
			return s, nil
		}
		if s, err = b.mirror(ctx, s, false); !errors.Is(err, errOvertaken) {
			return s, err
		}
		if err := b.withdraw(ctx, s); err != nil {
			return state{}, err
		}
	}
}

// finishRelease clears the gate if it is still ours. Otherwise Patroni would wait for its TTL.
func (b *Bridge) finishRelease(ctx context.Context, s state) {
	var err error
	if _, hasLeader := b.key(s, keyLeader); !hasLeader && b.record.Opened(markerOf(s.gate).Session) {
		if _, err = b.mirror(ctx, s, false); errors.Is(err, errOvertaken) {
			err = nil
		}
	}
	b.releasing.Store(err != nil)
	b.warn("cannot release the leader object "+b.names.gate, err)
}

// withdraw deletes our leader key if another program has taken the gate. s is the result of a list.
func (b *Bridge) withdraw(ctx context.Context, s state) error {
	if !b.leads(s) || b.isCurrent(s) {
		return nil
	}
	e, _ := b.key(s, keyLeader)
	_, err := b.record.Apply(ctx, dcs.Txn{
		If: []dcs.Cond{{Key: e.Key, Version: e.Version}}, Do: []dcs.Write{{Key: e.Key, Delete: true}},
	}, "")
	if errors.Is(err, dcs.ErrConflict) {
		return nil
	}
	return err
}

// mirror writes /sync if necessary and then the gate, for a record whose leader is this process or
// nobody. Patroni's objects in s must not be newer than its record: then the write of the gate
// fails if anybody has led since. syncIsFenced says that this call has just written /sync's object.
// With errOvertaken, the result shows what has happened.
func (b *Bridge) mirror(ctx context.Context, s state, syncIsFenced bool) (state, error) {
	want := b.term(s)
	for {
		now := b.term(s)
		sameLeader := now.Record == want.Record && now.Session == want.Session && now.Created == want.Created
		if !sameLeader || fingerprint(s.gate) != "" && !b.isCurrent(s) {
			return s, errOvertaken
		}
		next, err := b.mirrorOnce(ctx, s, syncIsFenced && now == want)
		if !errors.Is(err, errOutdated) {
			return next, err
		}
		if s, _, err = b.list(ctx); err != nil {
			return s, err
		}
	}
}

func (b *Bridge) mirrorOnce(ctx context.Context, s state, syncIsFenced bool) (state, error) {
	var err error
	// Equal values are not enough after a change: the write of another value may be on its way.
	changed := !syncIsFenced && markerOf(s.gate).Sync != b.term(s).Sync
	if value := b.value(s, keySync); changed || !mirrors(syncLayout, s.sync, value) {
		if s.sync, err = b.putSync(ctx, s.sync, value); err != nil {
			return s, err
		}
	}
	s.gate, err = b.put(ctx, b.names.gate, s.gate, b.gateChanges(s), b.subsets(ctx, s))
	return s, err
}

// putSync always changes the object, so that all writes fail that were based on an earlier version.
func (b *Bridge) putSync(ctx context.Context, old *api.Object, value []byte) (*api.Object, error) {
	changes := syncLayout.encode(value)
	changes.Set(ourAnnotation, rand.Text())
	return b.put(ctx, b.names.sync, old, changes, nil)
}

// subsets says where the gate sends clients.
func (b *Bridge) subsets(ctx context.Context, s state) []api.Subset {
	if b.Resource != api.Endpoints {
		return nil
	}
	if !b.leads(s) {
		return []api.Subset{}
	}
	address, err := b.ownAddress(ctx)
	b.warn("the leader's Endpoints get no address", err)
	switch {
	case err == nil:
		return []api.Subset{{Addresses: []api.Address{address}, Ports: b.Ports}}
	case s.gate.Annotations()[lockLeader] == b.Pod:
		return nil // an earlier run has set them
	}
	return []api.Subset{}
}

// mirrorConfig writes /history and a new /initialize to the configuration's object. A claim to
// bootstrap is not mirrored: nothing would remove it when its session ends.
func (b *Bridge) mirrorConfig(ctx context.Context, s state, dropInitialize bool) error {
	for {
		changes := api.Changes{}
		if b.isCurrent(s) {
			changes = historyLayout.encode(b.value(s, keyHistory))
		}
		switch e, exists := b.key(s, keyInitialize); {
		case exists && e.Session == "" && b.hasNewInitialize(s), !exists && dropInitialize:
			maps.Copy(changes, initializeLayout.encode(e.Value))
			changes.Set(ourAnnotation, b.initializeStamp(s))
		}
		if s.record.UID == "" || !changes.Alter(s.config.Annotations()) {
			return nil
		}
		_, err := b.put(ctx, b.names.config, s.config, changes, nil)
		if !errors.Is(err, errOutdated) {
			return err
		}
		if s, _, err = b.list(ctx); err != nil {
			return err
		}
	}
}
