package memory

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// Session is a lease of the store, held by one handle.
type Session struct {
	backend *Backend
	id      string
	ttl     time.Duration
	storeID string // identity of the store that granted it
}

var _ dcs.Session = (*Session)(nil)

// ID is the session's number, in hex.
func (x *Session) ID() string { return x.id }

// TTL returns the granted TTL: the requested one, but at least Options.MinTTL. With
// Options.HalfTTL it is half of that.
func (x *Session) TTL() time.Duration { return x.ttl }

// KeepAlive restarts the TTL, from the store's present time.
func (x *Session) KeepAlive(ctx context.Context) (dcs.Version, error) {
	var v dcs.Version
	err := x.backend.requestWithFate(ctx, Op{Kind: "keepalive", Session: x.id}, func(s *Store, fate Fate) error {
		if fate == Deposed {
			return nil
		}
		if x.storeID != s.id {
			return fmt.Errorf("session %s of %s: %w (%w)", x.id, x.storeID, dcs.ErrSessionLost, errOtherStore)
		}
		if err := s.keepAlive(x.id); err != nil {
			return err
		}
		v = s.version
		return nil
	})
	return v, err
}

// Confirm keeps alive and applies tx under one lock. A store other than the one that granted the
// session can confirm neither.
func (x *Session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	var a dcs.Applied
	op := Op{Kind: "confirm", Session: x.id, Txn: &tx}
	err := x.backend.requestWithFate(ctx, op, func(s *Store, fate Fate) error {
		if x.storeID != s.id {
			return fmt.Errorf("session %s of %s: %w (%w)", x.id, x.storeID, dcs.ErrUnknown, errOtherStore)
		}
		var err error
		switch {
		case fate == Deposed && !s.opts.AnyTerm:
			return fmt.Errorf("two leaders have answered: %w (injected)", dcs.ErrUnknown)
		case fate != Deposed:
			err = s.keepAlive(x.id)
		}
		if err == nil {
			a, err = s.apply(tx)
		}
		return err
	})
	return a, err
}

// datedSession is a session that behaves as in ZooKeeper (see Options.Tick).
type datedSession struct{ *Session }

var (
	_ dcs.Dated = datedSession{}
	_ dcs.Paced = (*Session)(nil)
)

// Proven returns the age of the last request that is known to have prolonged the session.
func (x datedSession) Proven() time.Duration {
	return x.backend.store.now().Sub(x.backend.store.Proven(x.id))
}

// Pace reports that a proof takes one tick, if the store has one. The caller must let that time
// pass, because nothing here waits (see Options.Tick).
func (x *Session) Pace() dcs.Pace {
	o := &x.backend.store.opts
	p := dcs.Pace{Takes: o.Tick, Recorded: o.RecordRenewals}
	if o.HalfTTL {
		p.Every = x.ttl / 4
	}
	return p
}

// unwrapSession returns the Session behind x, if x belongs to this package.
func unwrapSession(x dcs.Session) (*Session, bool) {
	switch x := x.(type) {
	case *Session:
		return x, true
	case datedSession:
		return x.Session, true
	}
	return nil, false
}

// Close ends the session. Closing one that has ended already is no error.
func (x *Session) Close(ctx context.Context) error {
	return x.backend.request(ctx, Op{Kind: "close", Session: x.id}, func(s *Store) error {
		if l := s.sessions[x.id]; l != nil && x.storeID == s.id {
			s.endLease(l)
		}
		return nil
	})
}

// openLease starts a session. The lock is held, here and below.
func (s *Store) openLease(ttl time.Duration) (*lease, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("ttl %s is not positive", ttl)
	}
	ttl = max(ttl, s.opts.MinTTL)
	s.openedCount++
	l := &lease{
		id:         strconv.FormatInt(int64(0x1000+s.openedCount), 16),
		seq:        s.openedCount,
		ttl:        ttl,
		deadline:   s.now().Add(ttl),
		lastProven: s.now(),
	}
	s.sessions[l.id] = l
	if s.nextExpiry.IsZero() || l.deadline.Before(s.nextExpiry) {
		s.nextExpiry = l.deadline
		s.scheduleExpiry()
	}
	return l, nil
}

func (s *Store) keepAlive(id string) error {
	l := s.sessions[id]
	if l == nil {
		return fmt.Errorf("session %s: %w", id, dcs.ErrSessionLost)
	}
	if s.opts.Tick > 0 {
		s.ackByFollower(l)
		return nil
	}
	l.deadline = s.now().Add(l.ttl)
	return nil
}

// ackByFollower records a follower's reply to a keepalive. The leader learns of it later. The reply
// also proves that the leader has received the keepalives that are at least a tick old.
func (s *Store) ackByFollower(l *lease) {
	now := s.now()
	if l.reachesLeaderAt.IsZero() {
		l.reachesLeaderAt = now.Add(s.opts.Tick / 2)
	}
	n := 0
	for n < len(l.acked) && !l.acked[n].Add(s.opts.Tick).After(now) {
		l.lastProven = l.acked[n]
		n++
	}
	l.acked = append(l.acked[n:], now)
}

// deliverKeepAlives passes keepalives that followers have acknowledged on to the store's leader.
func (s *Store) deliverKeepAlives() {
	now := s.now()
	for _, l := range s.sessions {
		if !l.reachesLeaderAt.IsZero() && !now.Before(l.reachesLeaderAt) {
			l.deadline, l.reachesLeaderAt = l.reachesLeaderAt.Add(l.ttl), time.Time{}
		}
	}
}

// expireSessions ends overdue sessions, in the order of their deadlines.
func (s *Store) expireSessions() {
	if s.opts.Tick > 0 {
		s.deliverKeepAlives()
	}
	if s.nextExpiry.IsZero() {
		return
	}
	now := s.now()
	if now.Before(s.nextExpiry) {
		return
	}
	var over []*lease
	for _, l := range s.sessions {
		if !now.Before(l.deadline) {
			over = append(over, l)
		}
	}
	slices.SortFunc(over, func(a, b *lease) int {
		if c := a.deadline.Compare(b.deadline); c != 0 {
			return c
		}
		return a.seq - b.seq
	})
	for _, l := range over {
		s.endLease(l)
	}
	s.nextExpiry = s.earliestDeadline()
	s.scheduleExpiry()
}

// endLease ends a session and deletes its keys, all at one version.
func (s *Store) endLease(l *lease) {
	delete(s.sessions, l.id)
	if len(l.keys) == 0 {
		return
	}
	s.version++
	slices.Sort(l.keys)
	for _, key := range l.keys {
		s.remove(key)
	}
}

func (s *Store) earliestDeadline() time.Time {
	var first time.Time
	for _, l := range s.sessions {
		if first.IsZero() || l.deadline.Before(first) {
			first = l.deadline
		}
	}
	return first
}

// scheduleExpiry sets the timer that ends sessions in real time. A caller with its own clock calls
// Tick instead.
func (s *Store) scheduleExpiry() {
	if s.opts.Now != nil || s.nextExpiry.IsZero() {
		return
	}
	wait := time.Until(s.nextExpiry)
	if s.timer == nil {
		s.timer = time.AfterFunc(wait, func() { s.Tick() })
		return
	}
	s.timer.Reset(wait)
}
