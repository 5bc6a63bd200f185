package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

// session is a ZooKeeper session that keys can be bound to.
type session struct {
	backend      *Backend
	link         *sessionLink
	requestedTTL time.Duration // the ttl of OpenSession
	ttl          time.Duration
	proof        renewalProof

	tickRefreshLock sync.Mutex // held while servers are asked for their ticks

	mu      sync.Mutex
	storeID string // of the store that granted the session, or last accepted it
}

var (
	_ dcs.Session = (*session)(nil)
	_ dcs.Dated   = (*session)(nil)
	_ dcs.Paced   = (*session)(nil)
)

// ID is the session's number in hexadecimal.
func (s *session) ID() string {
	s.link.mu.Lock()
	defer s.link.mu.Unlock()
	return formatSession(s.link.info.session)
}

// TTL is what ZooKeeper granted. If the session moves to a server with another tickTime that grants
// less, the shorter time applies from then on.
func (s *session) TTL() time.Duration { return min(s.ttl, s.link.grantedTimeout()) }

// Proven returns the time since the newest request that certainly prolonged the session was sent
// (see dcs.Dated).
func (s *session) Proven() time.Duration { return s.proof.age() }

// Pace says that a confirmation takes a tick.
func (s *session) Pace() dcs.Pace { return dcs.Pace{Takes: s.proof.currentTick()} }

// KeepAlive prolongs the session with one write that changes nothing. Proven reports how much of
// that is proven yet. The version is 0, because ZooKeeper's numbers grow with all its activity and
// say nothing about the cluster.
func (s *session) KeepAlive(ctx context.Context) (dcs.Version, error) {
	ctx, end, err := s.backend.life.Begin(ctx, "keepalive")
	if err != nil {
		return 0, err
	}
	defer end()
	s.refreshTick()
	emptyWrite := func(ctx context.Context, c *conn) (struct{}, error) {
		before := s.proof.now()
		err := c.do(ctx, c.barrier)
		if err == nil {
			s.proof.recordAck(c, before)
			err = s.proof.complete(ctx, c)
		}
		return struct{}{}, err
	}
	_, err = sendWithRetry(ctx, s.link, "keepalive", dcs.ErrUnknown, emptyWrite)
	return 0, err
}

// Confirm sends an empty write, waits for a tick, and then applies tx. Both use one connection, so
// success proves that the first write prolonged the session (see renewalProof). Conditions that do
// not hold at the start are a conflict at once. If ctx would end within the tick, the result is
// dcs.ErrUnknown at once, as the next attempt may have more time.
func (s *session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	x, err := s.backend.validateTxn(tx)
	if err != nil {
		return dcs.Applied{}, err
	}
	if x != nil && x != s {
		return dcs.Applied{}, errors.New("zookeeper: a confirmation writes a key of another session: " +
			"ZooKeeper creates nodes only for the requesting session")
	}
	ctx, end, err := s.backend.life.Begin(ctx, "confirm")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	s.refreshTick()
	firstWrite := func(ctx context.Context, c *conn) (*conn, error) {
		_, err := s.backend.tryTxn(ctx, c, dcs.Txn{If: tx.If}, &s.proof)
		return c, err
	}
	for {
		c, err := sendWithRetry(ctx, s.link, "confirm", dcs.ErrUnavailable, firstWrite)
		if err != nil {
			return dcs.Applied{}, s.verifyStore(ctx, err)
		}
		if end, ok := ctx.Deadline(); ok && time.Until(end) < s.proof.currentTick() {
			// The session may have been prolonged.
			cause := fmt.Errorf("%w: a tick is %s", errNoTimeForTick, s.proof.currentTick())
			return dcs.Applied{}, storeError("confirm", c.server, dcs.ErrUnknown, cause)
		}
		if !s.awaitTick(ctx, c) {
			if ctx.Err() != nil { // the session may have been prolonged
				return dcs.Applied{}, storeError("confirm", c.server, dcs.ErrUnknown, context.Cause(ctx))
			}
			continue
		}
		a, err := s.applyOnConn(ctx, c, tx)
		if errors.Is(err, errReplaced) {
			continue
		}
		return a, s.verifyStore(ctx, err)
	}
}

// applyOnConn is the second half of a confirmation, which must use c. It returns errReplaced if c
// has failed and there may be time for another pair of writes. If there would be no time for one, c
// gets nearly all the time that is left.
func (s *session) applyOnConn(ctx context.Context, c *conn, tx dcs.Txn) (dcs.Applied, error) {
	limit := attemptTimeout(ctx)
	if end, ok := ctx.Deadline(); ok && time.Until(end) < limit+s.proof.currentTick() {
		limit = time.Until(end) * 9 / 10
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		out, err := s.backend.tryTxn(limited, c, tx, &s.proof)
		if err == nil && len(tx.Do) == 0 { // otherwise its barrier and its write are two requests
			err = s.proof.complete(limited, c)
		}
		if err != nil {
			done, err := s.link.handleFailure(ctx, "confirm", dcs.ErrUnknown, c, err)
			if !done {
				err = errReplaced
			}
			return dcs.Applied{}, err
		}
		if !out.needsRetry {
			return dcs.Applied{Version: dcs.Version(out.zxid)}, nil
		}
	}
}

// awaitTick waits for a tick; it reports false if the connection or ctx ends first, or the tick has
// grown meanwhile.
func (s *session) awaitTick(ctx context.Context, c *conn) bool {
	tick := s.proof.currentTick()
	timer := time.NewTimer(tick)
	defer timer.Stop()
	select {
	case <-timer.C:
		return s.proof.currentTick() == tick
	case <-c.life.Done():
	case <-ctx.Done():
	}
	return false
}

// apply carries out a transaction that binds keys to the session.
func (s *session) apply(ctx context.Context, op string, tx dcs.Txn) (dcs.Applied, error) {
	a, err := s.backend.apply(ctx, s.link, op, tx, &s.proof)
	return a, s.verifyStore(ctx, err)
}

// verifyStore checks, if err is a lost session, that this is the store that granted the session. A
// wiped or different store knows none of our sessions, so its error proves nothing about the key.
// If err is nil, it records the current store.
func (s *session) verifyStore(ctx context.Context, err error) error {
	if !errors.Is(err, dcs.ErrSessionLost) {
		if err == nil {
			s.mu.Lock()
			s.storeID = s.backend.tracker.storeID()
			s.mu.Unlock()
		}
		return err
	}
	_, readErr := sendWithRetry(ctx, s.backend.baseLink, "compare", dcs.ErrUnavailable, s.backend.identifyStore)
	s.mu.Lock()
	same := s.storeID == s.backend.tracker.storeID()
	s.mu.Unlock()
	var e *dcs.StoreError
	if errors.As(err, &e) && (readErr != nil || !same) {
		e.Class, e.Err = dcs.ErrUnknown, errOtherStore
	}
	return err
}

// Close ends the session, and with it its keys. A session that has already ended is not an error.
func (s *session) Close(ctx context.Context) error {
	ctx, end, err := s.backend.life.Begin(ctx, "close session")
	if err != nil {
		return err
	}
	defer end()
	closeSession := func(ctx context.Context, c *conn) (struct{}, error) { return struct{}{}, c.closeSession(ctx) }
	_, err = sendWithRetry(ctx, s.link, "close session", dcs.ErrUnknown, closeSession)
	if err != nil && !errors.Is(err, dcs.ErrSessionLost) {
		return err
	}
	s.link.shutdown(errExpired)
	s.backend.removeLink(s.link)
	return nil
}
