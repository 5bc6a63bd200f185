package bridge

import (
	"context"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

type session struct {
	bridge *Bridge
	id     string
	ttl    time.Duration
}

// OpenSession implements dcs.Backend. The session expires only while some member's Bridge is open.
func (b *Bridge) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("kubernetes: a session's ttl must be positive, not %s", ttl)
	}
	ctx, end, err := b.life.Begin(ctx, "open a session")
	if err != nil {
		return nil, err
	}
	defer end()
	id, err := b.record.OpenSession(ctx, ttl)
	if err != nil {
		return nil, err
	}
	return &session{b, id, ttl}, nil
}

func (x *session) ID() string { return x.id }

func (x *session) TTL() time.Duration { return x.ttl }

// KeepAlive does not renew the gate. Only Confirm grants authority (safety 2.1).
func (x *session) KeepAlive(ctx context.Context) (dcs.Version, error) {
	ctx, end, err := x.bridge.life.Begin(ctx, "keepalive")
	if err != nil {
		return 0, err
	}
	defer end()
	if b := x.bridge; b.writesBriefly() {
		switch done, err := b.record.KeepAliveBriefly(ctx, x.id, b.changesSeldom); {
		case err != nil:
			return 0, err
		case done:
			return b.record.Last().Changed, nil
		}
	}
	s, err := x.bridge.record.KeepAlive(ctx, x.id)
	if err != nil {
		return 0, err
	}
	return s.Changed, nil
}

func (x *session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	return x.bridge.apply(ctx, tx, x.id)
}

func (x *session) Close(ctx context.Context) error {
	b := x.bridge
	ctx, end, err := b.life.Begin(ctx, "close a session")
	if err != nil {
		return err
	}
	defer end()
	member, _ := b.key(b.cachedState(), keyMembers+b.Pod)
	if err := b.record.CloseSession(ctx, x.id); err != nil {
		return err
	}
	if member.Session == x.id { // now, as the process is about to end
		b.warn("cannot remove role and status from the pod", b.clearOwnPod(ctx))
	}
	return nil
}
