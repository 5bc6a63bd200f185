package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
)

// session is a session of Consul, bound to the node of the agent that is asked.
type session struct {
	backend   *Backend
	id        string
	ttl       time.Duration
	grantedAt storePosition // the store's position when the session was opened

	mu             sync.Mutex
	trustedRenewal time.Time // taken before sending the newest trusted renewal, or the opening
}

var (
	_ dcs.Session = (*session)(nil)
	_ dcs.Paced   = (*session)(nil)
)

// OpenSession creates a session whose TTL is half of ttl: Consul ends a session between one and two
// TTLs after its last renewal, and counts from the start again when its servers elect another
// leader. What is promised (Session.TTL) is the lower bound. Servers refuse TTLs below their
// session_ttl_min, 10 s by default; then that minimum is requested, and this is logged.
func (b *Backend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("consul open session: invalid ttl %s", ttl)
	}
	ctx, end, err := b.life.Begin(ctx, "open session")
	if err != nil {
		return nil, err
	}
	defer end()
	if b.tracker.storeID() == "" {
		if err := b.readTrustDomain(ctx); err != nil {
			return nil, err
		}
	}
	s := &session{backend: b, ttl: ttl / 2, grantedAt: b.tracker.position()}
	least, err := s.open(ctx)
	if least > s.ttl {
		b.cfg.Logger.Warn(
			"raising the ttl: Consul does not grant a session that short (the ttl is twice the session TTL)",
			"ttl", ttl, "raised to", 2*least)
		s.ttl = least
		_, err = s.open(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// open creates the session. If its TTL is too short, least is the servers' minimum.
func (s *session) open(ctx context.Context) (least time.Duration, err error) {
	b := s.backend
	wanted := &api.SessionEntry{
		Name:       b.cfg.SessionName,
		TTL:        s.ttl.String(),
		Behavior:   api.SessionBehaviorDelete,
		LockDelay:  lockDelay,
		NodeChecks: b.cfg.Checks,
	}
	create := b.api.Session().Create
	if len(wanted.NodeChecks) == 0 {
		// Create would add serfHealth, which ends the session within seconds of a partition.
		create = b.api.Session().CreateNoChecks
	}
	began := time.Now()
	err = b.do(ctx, request{op: "open session", mutates: true, send: func(ctx context.Context) (err error) {
		s.id, _, err = create(wanted, writeOptions(ctx))
		return err
	}})
	switch {
	case err != nil:
		return minTTLFromError(err), err
	case s.id == "":
		return 0, b.storeError("open session", dcs.ErrUnknown, errNotConsul)
	}
	s.trustedRenewal = began
	return 0, nil
}

// minTTLFromError reads the lower bound out of a refusal: "Invalid Session TTL '5000000000', must
// be between [10s=24h0m0s]".
func minTTLFromError(err error) time.Duration {
	_, bounds, ok := strings.Cut(err.Error(), "must be between [")
	if !ok || !strings.Contains(err.Error(), "Invalid Session TTL") {
		return 0
	}
	lower, _, _ := strings.Cut(bounds, "=")
	least, err := time.ParseDuration(lower)
	if err != nil {
		return 0
	}
	return least
}

// ID is Consul's session id.
func (s *session) ID() string { return s.id }

// TTL is the time for which the session does not end by itself; it may take twice as long.
func (s *session) TTL() time.Duration { return s.ttl }

// Pace asks for a renewal every quarter of the TTL. The TTL is only half of the requested ttl, and
// what remains of it after a renewal is the outage that a leader survives (safety 2.3). Renewals
// are recorded, because autopilot removes a server that is cut off, and with it its sessions.
func (s *session) Pace() dcs.Pace { return dcs.Pace{Every: s.ttl / 4, Recorded: true} }

// KeepAlive prolongs the session once.
func (s *session) KeepAlive(ctx context.Context) (dcs.Version, error) {
	ctx, end, err := s.backend.life.Begin(ctx, "keepalive")
	if err != nil {
		return 0, err
	}
	defer end()
	if err := s.renew(ctx, "keepalive"); err != nil {
		return 0, err
	}
	return s.backend.tracker.position().index, nil
}

// renew restarts the session's timer at the leader. The renewal is trusted if it follows a trusted
// one within the TTL. See Confirm.
func (s *session) renew(ctx context.Context, op string) error {
	began := time.Now()
	if err := s.sendRenewal(ctx, op); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if elapsed(s.trustedRenewal, began) <= s.ttl {
		s.trustedRenewal = began
	}
	return nil
}

// sendRenewal renews the session, and verifies a "not found". A restarted Consul answers renewals
// before it has replayed its log, but a consistent read waits for that. The read may still hide the
// session, by the token's rights from before the replay, so a second renewal decides.
func (s *session) sendRenewal(ctx context.Context, op string) error {
	if err := s.renewOnce(ctx, op); !errors.Is(err, dcs.ErrSessionLost) {
		return err
	}
	var found *api.SessionEntry
	err := s.backend.do(ctx, request{op: op, send: func(ctx context.Context) (err error) {
		found, _, err = s.backend.api.Session().Info(s.id, consistentOptions(ctx))
		return err
	}})
	switch {
	case err != nil:
		return err
	case found != nil:
		return s.backend.storeError(op, dcs.ErrUnavailable, errNotLoaded)
	}
	return s.renewOnce(ctx, op)
}

func (s *session) renewOnce(ctx context.Context, op string) error {
	var renewed *api.SessionEntry
	err := s.backend.do(ctx, request{op: op, mutates: true, send: func(ctx context.Context) (err error) {
		renewed, _, err = s.backend.api.Session().Renew(s.id, writeOptions(ctx))
		return err
	}})
	switch {
	case isStatusError(err, "Session id", http.StatusNotFound): // a server of another kind says "not found", too
		return s.backend.storeError(op, dcs.ErrSessionLost, errNoSession)
	case err != nil:
		return err
	case renewed == nil || renewed.ID != s.id:
		return s.backend.storeError(op, dcs.ErrUnknown, errNotConsul)
	}
	return nil
}

// Confirm prolongs the session and then applies tx.
//
// A renewal only changes a timer in the memory of the server that considers itself the leader. A
// leader that was frozen and replaced may accept one when it resumes, before it notices. That is
// harmless while renewals are at most one TTL apart, because a session lasts two TTLs. The false
// renewal is then covered by the previous one, or by the new leader, which restarts all timers.
// After a longer gap a single renewal is not trusted. The session is renewed twice with tx in
// between, which a deposed leader cannot apply. By then the agent knows the new leader, so the
// second renewal is trusted.
//
// If the store that responds did not grant the session, or was restored since, a missing key proves
// nothing. The result is dcs.ErrUnknown.
func (s *session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	ctx, end, err := s.backend.life.Begin(ctx, "confirm")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	gap := s.sinceTrustedRenewal()
	if err := s.renew(ctx, "confirm"); err != nil {
		if errors.Is(err, dcs.ErrSessionLost) {
			err = s.verifyRefusal(ctx, "confirm", firstKey(tx), err)
		}
		return dcs.Applied{}, err
	}
	a, err := s.backend.apply(ctx, "confirm", tx)
	switch {
	case errors.Is(err, dcs.ErrConflict), errors.Is(err, dcs.ErrSessionLost):
		return a, s.verifyRefusal(ctx, "confirm", firstKey(tx), err)
	case err != nil:
		return a, reclassifyAsUnknown(err) // the session was prolonged
	case gap <= s.ttl:
		return a, nil
	}
	began := time.Now()
	if err := s.sendRenewal(ctx, "confirm"); err != nil {
		return dcs.Applied{}, reclassifyAsUnknown(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trustedRenewal = began
	return a, nil
}

// sinceTrustedRenewal returns the time since the newest trusted renewal was sent.
func (s *session) sinceTrustedRenewal() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return elapsed(s.trustedRenewal, time.Now())
}

// elapsed returns the time from a to b by the monotonic or the wall clock, whichever is longer.
// Only the wall clock counts a suspension of the machine.
func elapsed(a, b time.Time) time.Duration {
	return max(b.Sub(a), b.Round(0).Sub(a.Round(0)))
}

func firstKey(tx dcs.Txn) string {
	for _, c := range tx.If {
		return c.Key
	}
	for _, w := range tx.Do {
		return w.Key
	}
	return "/"
}

// verifyRefusal is called after a definite refusal. It returns the refusal if this is the store
// that granted the session. Otherwise, or if that cannot be checked, the outcome is unknown.
func (s *session) verifyRefusal(ctx context.Context, op, near string, refusal error) error {
	if err := s.backend.probeStore(ctx, op, near, s.backend.tracker.position()); err != nil {
		return reclassifyAsUnknown(err)
	}
	if err := s.backend.probeKeys(ctx, op, near); err != nil {
		return reclassifyAsUnknown(err)
	}
	if !s.grantedAt.sameStore(s.backend.tracker.position()) {
		return s.backend.storeError(op, dcs.ErrUnknown, errOtherStore)
	}
	return refusal
}

// reclassifyAsUnknown corrects the class of a confirmation's error. After its first step something
// has already happened.
func reclassifyAsUnknown(err error) error {
	var e *dcs.StoreError
	if errors.As(err, &e) && (e.Class == dcs.ErrUnavailable || e.Class == dcs.ErrSessionLost) {
		e.Class = dcs.ErrUnknown
	}
	return err
}

// Close ends the session now. A session that is already gone is not an error.
func (s *session) Close(ctx context.Context) error {
	ctx, end, err := s.backend.life.Begin(ctx, "close session")
	if err != nil {
		return err
	}
	defer end()
	return s.backend.do(ctx, request{op: "close session", mutates: true, send: func(ctx context.Context) error {
		_, err := s.backend.api.Session().Destroy(s.id, writeOptions(ctx))
		return err
	}})
}
