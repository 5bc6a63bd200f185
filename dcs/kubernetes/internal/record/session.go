package record

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/kubernetes/internal/api"
)

// OpenSession returns the id of a new session.
func (r *Record) OpenSession(ctx context.Context, ttl time.Duration) (id string, err error) {
	r.mu.Lock()
	r.opened++
	suffix := fmt.Sprint(r.handle, "-", r.opened)
	r.mu.Unlock()
	_, err = r.commit(ctx, func(p *patch) error {
		id = p.on.sessionPrefix() + suffix
		p.set[entryTTL+id], p.stamped[entryBeat+id] = ttl.String(), true
		return nil
	})
	return id, err
}

// Opened reports whether this handle has opened the session, in this record or an earlier one.
func (r *Record) Opened(id string) bool { return strings.Contains(id, r.handle) }

// KeepAlive renews a session.
func (r *Record) KeepAlive(ctx context.Context, id string) (*State, error) {
	s, err := r.Apply(ctx, dcs.Txn{}, id)
	if errors.Is(err, errReplaced) {
		err = api.Failure("renew session "+id, dcs.ErrSessionLost, errReplaced, "")
	}
	return s, err
}

// CloseSession ends a session, and deletes its keys.
func (r *Record) CloseSession(ctx context.Context, id string) error {
	_, err := r.commit(ctx, func(p *patch) error {
		if p.on.TTLs[id] == 0 {
			return api.Failure("close session "+id, dcs.ErrSessionLost, nil, "")
		}
		p.endSession(id)
		return nil
	})
	return err
}
