package etcd3

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/tanist-ha/tanist/dcs"
)

// session is a lease of etcd.
type session struct {
	backend *Backend
	lease   clientv3.LeaseID
	ttl     time.Duration
	storeID string // that granted it

	directConns sync.Map    // the set of connections on which etcd itself answered the last keepalive
	isProxied   atomic.Bool // a keepalive was checked against the lease's remaining time
}

var _ dcs.Session = (*session)(nil)

var (
	errNoLease    = errors.New("the lease has expired or was revoked")
	errNotRenewed = errors.New("the keepalive was answered, but the lease was not renewed")
	errOtherStore = errors.New("the session was granted by a different DCS")
	// errChangedAfterWrite means that Confirm's writes were applied and then changed again.
	errChangedAfterWrite = errors.New("etcd's leader changed meanwhile, and so did the keys")
)

// ID is the lease id in hexadecimal.
func (s *session) ID() string { return formatSession(s.lease) }

// TTL is what etcd granted. Behind grpc-proxy, a renewal proves one second less.
func (s *session) TTL() time.Duration {
	if s.isProxied.Load() {
		return s.ttl - ttlResolution
	}
	return s.ttl
}

// KeepAlive prolongs the lease once. The version is the one of the member that was asked: a lower
// bound of the store's.
func (s *session) KeepAlive(ctx context.Context) (dcs.Version, error) {
	ctx, end, err := s.backend.life.Begin(ctx, "keepalive")
	if err != nil {
		return 0, err
	}
	defer end()
	h, err := s.keepAlive(ctx, "keepalive")
	if err != nil {
		return 0, err
	}
	return dcs.Version(h.Revision), nil
}

func (s *session) keepAlive(ctx context.Context, op string) (*pb.ResponseHeader, error) {
	renew := withTermCheck(s.backend, s.renewOn)
	r, err := sendWithRetry(ctx, s.backend, requestKind{op: op, mutates: true}, renew)
	switch {
	case err != nil:
		return nil, err
	case s.backend.tracker.storeID() != s.storeID:
		return nil, &dcs.StoreError{Store: storeName, Op: op, Class: dcs.ErrSessionLost, Err: errOtherStore}
	case r.TTL <= 0:
		return nil, &dcs.StoreError{Store: storeName, Op: op, Class: dcs.ErrSessionLost, Err: errNoLease}
	case !r.isProven || time.Duration(r.TTL)*time.Second < s.ttl: // safety 2.1
		return nil, &dcs.StoreError{
			Store: storeName, Op: op, Class: dcs.ErrUnknown, Err: errNotRenewed,
			Hint: "check that etcd's grpc-proxy reaches all members",
		}
	}
	s.backend.followMembers(s.ttl)
	return r.Header, nil
}

// Confirm prolongs the lease and then applies tx, and repeats both until they were answered in one
// raft term. A keepalive alone proves little: it succeeds after the leader key was deleted, and a
// deposed leader of etcd answers keepalives that its successor never hears of. But the header of a
// keepalive is filled before the lease is prolonged, and a transaction that goes through later in
// that same term shows that the leader of that term was still the real one.
//
// If tx was applied and only its term differed, the retry compares instead of writing. The keys
// that tx wrote must be as it left them, and the others as tx required. If they are not, the result
// is dcs.ErrUnknown, because a conflict would mean that nothing was written. The next confirmation
// settles it.
//
// If the store that responds did not grant the session, or was restored since, a missing key proves
// nothing. The result is dcs.ErrUnknown.
func (s *session) Confirm(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	ctx, end, err := s.backend.life.Begin(ctx, "confirm")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	var first *dcs.Applied
	for {
		alive, err := s.keepAlive(ctx, "confirm")
		if errors.Is(err, errNoLease) {
			err = s.verifyLost(ctx, tx, err)
		}
		if err != nil {
			return dcs.Applied{}, reclassifyAsUnknown(first != nil, err)
		}
		r, err := s.backend.apply(ctx, "confirm", tx)
		switch {
		case err != nil:
			return dcs.Applied{}, reclassifyAsUnknown(true, err) // the lease was prolonged
		case s.backend.tracker.storeID() != s.storeID:
			return dcs.Applied{}, confirmUnknownError(errOtherStore)
		case !r.Succeeded && first != nil:
			return dcs.Applied{}, confirmUnknownError(errChangedAfterWrite)
		case !r.Succeeded:
			return dcs.Applied{}, &dcs.StoreError{Store: storeName, Op: "confirm", Class: dcs.ErrConflict}
		}
		if first == nil {
			a := decodeApplied(tx, r)
			first, tx = &a, recheckTxn(tx, a.Version)
		}
		if r.Header.RaftTerm == alive.RaftTerm {
			return *first, nil
		}
	}
}

// confirmUnknownError is the error of a confirmation whose outcome is unknown because of cause.
func confirmUnknownError(cause error) error {
	return &dcs.StoreError{Store: storeName, Op: "confirm", Class: dcs.ErrUnknown, Err: cause}
}

// verifyLost is called when the lease is gone. It checks that this is the store that granted the
// lease, which a keepalive's response does not show. Any comparison will do, whatever its result,
// but the user may have no right to other keys than those of tx.
func (s *session) verifyLost(ctx context.Context, tx dcs.Txn, gone error) error {
	probe := dcs.Txn{If: tx.If}
	if len(tx.Do) > 0 {
		probe.If = []dcs.Cond{{Key: tx.Do[0].Key, Absent: true}}
	}
	if _, err := s.backend.apply(ctx, "compare", probe); err != nil {
		return reclassifyAsUnknown(true, err)
	}
	if s.backend.tracker.storeID() != s.storeID {
		return &dcs.StoreError{Store: storeName, Op: "compare", Class: dcs.ErrUnknown, Err: errOtherStore}
	}
	return gone
}

// reclassifyAsUnknown corrects the class of a confirmation's error. After its first step something
// has already happened, and a session lost in a different store proves nothing about the key.
func reclassifyAsUnknown(somethingHappened bool, err error) error {
	var e *dcs.StoreError
	if errors.As(err, &e) && (somethingHappened && e.Class == dcs.ErrUnavailable || errors.Is(e.Err, errOtherStore)) {
		e.Class = dcs.ErrUnknown
	}
	return err
}

// Close revokes the lease, and with it its keys. A lease that is already gone is not an error.
func (s *session) Close(ctx context.Context) error {
	ctx, end, err := s.backend.life.Begin(ctx, "close session")
	if err != nil {
		return err
	}
	defer end()
	revoke := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.LeaseRevokeResponse, error) {
		return conn.leases().Revoke(ctx, s.lease)
	})
	_, err = sendWithRetry(ctx, s.backend, requestKind{op: "close session", mutates: true}, revoke)
	if errors.Is(err, dcs.ErrSessionLost) {
		return nil
	}
	return err
}
