package hatest

import (
	"context"
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/memory"
	"github.com/tanist-ha/tanist/ha"
)

// Members delete the keys of a leader whose recorded lease has expired (safety 3.14).

// delayExpiry is how much later than usual such a deletion reaches the store. Sometimes the
// leader's link returns first.
func (w *World) delayExpiry(r ha.Request) time.Duration {
	x, ok := r.Action.(ha.ExpireKey)
	if !ok || !w.faultsActive || w.rng.IntN(3) != 0 {
		return 0
	}
	l := w.node(x.Request.Name)
	w.logf("the deletion of the keys of %s is late, and %[1]s reaches the store again", l.name)
	l.storeCut, l.lastFaultAt, l.storeCutEndedAt = false, w.clock.Now, w.clock.Now
	return w.randDuration(0, 4*time.Second)
}

// serveExpiry carries out a deletion, and checks that it has hit no leader that may still write.
// The gate has other reasons to wait for one, so this would seldom show as two primaries.
func (w *World) serveExpiry(a *agent, r ha.Request, x ha.ExpireKey) ha.Event {
	before, err := w.cluster()
	if err == nil && w.opts.defect == expiresAnyRenewal && before.Member(x.Request.Name) != nil {
		x.Request.Member, x.Request.Renewal = before.Member(x.Request.Name).Meta.Version, before.Renewal.Version
		r.Action = x
	}
	e := a.lane.Do(context.Background(), r)
	if after, err := w.cluster(); err != nil || before.Leader == nil || after.Leader != nil {
		return e
	}
	switch l := w.node(before.Leader.Name); {
	case !slices.Contains(w.store.Sessions(), before.Leader.Meta.Session): // the store was first
	case l.isPatroni:
		w.violate("%s has deleted the leader key of %s, which runs Patroni", a.n.name, l.name)
	case l.server.Writable() || l.agent != nil && l.agent.machine.View().Lease.Auth.Holds(l.agent.now()):
		w.violate("%s has deleted the leader key of %s, which may still write", a.n.name, l.name)
	}
	return e
}

// clientBackend is what the client of a new agent on n uses. Patroni records no renewals.
func (n *node) clientBackend(b *memory.Backend) dcs.Backend {
	if n.isPatroni && n.w.recordsRenewals() {
		return unrecordedBackend{b}
	}
	return b
}

type unrecordedBackend struct{ *memory.Backend }

type unrecordedSession struct{ dcs.Session }

func (b unrecordedBackend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	x, err := b.Backend.OpenSession(ctx, ttl)
	if err != nil {
		return nil, err
	}
	return unrecordedSession{x}, nil
}

func (b unrecordedBackend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return b.Backend.Apply(ctx, withStoreSessions(tx))
}

func (x unrecordedSession) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return x.Session.Confirm(ctx, withStoreSessions(tx))
}

func (x unrecordedSession) Pace() dcs.Pace { return dcs.Pace{Every: x.TTL() / 4} }

// withStoreSessions replaces each wrapped session of tx by the store's own.
func withStoreSessions(tx dcs.Txn) dcs.Txn {
	tx.Do = slices.Clone(tx.Do)
	for i, write := range tx.Do {
		if x, ok := write.Session.(unrecordedSession); ok {
			tx.Do[i].Session = x.Session
		}
	}
	return tx
}
