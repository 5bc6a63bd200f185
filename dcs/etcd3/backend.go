package etcd3

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Backend is a dcs.Backend on etcd v3. It is safe for concurrent use.
type Backend struct {
	pool    *pool
	auth    *authenticator
	tracker *storeTracker
	history atomic.Pointer[historyCopy] // the last long one that was read

	members  memberRefresh
	versions versionChecks

	life *adapter.Lifecycle
}

var _ dcs.Backend = (*Backend)(nil)

var errClosed = errors.New("etcd: the backend is closed")

// New prepares a backend. It sends nothing: an unreachable store, or a wrong password, shows with
// the first request.
func New(cfg Config) (*Backend, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = logqueue.Wrap(cfg.Logger)
	p, err := newPool(cfg)
	if err != nil {
		return nil, fmt.Errorf("etcd: prepare connections: %w", err)
	}
	b := &Backend{
		pool:    p,
		auth:    newAuthenticator(cfg.Username, cfg.Password),
		tracker: &storeTracker{logger: cfg.Logger},
		life:    adapter.NewLifecycle(storeName, errClosed),
	}
	b.members.enabled = cfg.FollowMembers
	return b, nil
}

// DeleteCommand implements dcs.Operable.
func (b *Backend) DeleteCommand(key string) string { return "etcdctl del " + key }

// Close ends all requests and watches and closes the connections. Sessions are left to expire.
func (b *Backend) Close() error {
	if !b.life.End() {
		return nil
	}
	b.life.Wait()
	return b.pool.close()
}

// SetCredentials changes user and password for all requests that begin from now on. A Config.Client
// keeps its own.
func (b *Backend) SetCredentials(user, password string) {
	if b.pool.client == nil {
		b.auth.setCredentials(user, password)
	}
}

// SetEndpoints replaces Config.Endpoints, for a program that learns of new members before
// Config.FollowMembers would. New ones are used at once. Former ones are dropped only by
// FollowMembers, when etcd does not list them either.
func (b *Backend) SetEndpoints(endpoints []string) error {
	if len(endpoints) == 0 || b.pool.client != nil || b.pool.srv != nil {
		return errors.New("etcd: only a list of endpoints can be replaced, and only by another")
	}
	_, end, err := b.life.Begin(context.Background(), "set endpoints")
	if err != nil {
		return err
	}
	defer end()
	given, err := parseEndpoints(endpoints, b.pool.tlsFiles != nil)
	if err != nil {
		return err
	}
	return b.pool.setSeeds(given)
}

// Apply carries out tx. With writes it is sent once.
func (b *Backend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	ctx, end, err := b.life.Begin(ctx, "apply")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	r, err := b.apply(ctx, "apply", tx)
	if errors.Is(err, dcs.ErrSessionLost) {
		err = b.verifySessionLost(ctx, tx, err)
	}
	if err != nil {
		return dcs.Applied{}, err
	}
	if !r.Succeeded {
		return dcs.Applied{}, &dcs.StoreError{Store: storeName, Op: "apply", Class: dcs.ErrConflict}
	}
	return decodeApplied(tx, r), nil
}

// verifySessionLost is called when a write's lease is gone. It checks that this is the store that
// granted the lease. A wiped or different etcd knows none of our leases, so its error proves
// nothing.
func (b *Backend) verifySessionLost(ctx context.Context, tx dcs.Txn, lost error) error {
	for _, w := range tx.Do {
		if x, ok := w.Session.(*session); ok {
			return x.verifyLost(ctx, tx, lost)
		}
	}
	return lost
}

// apply sends tx for a request that has already begun. It does not interpret the response.
func (b *Backend) apply(ctx context.Context, op string, tx dcs.Txn) (*clientv3.TxnResponse, error) {
	conds, ops, err := encodeTxn(tx)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: %w", op, err)
	}
	send := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.TxnResponse, error) {
		return conn.kv().Txn(ctx).If(conds...).Then(ops...).Commit()
	})
	if len(tx.Do) == 0 {
		return sendWithRetry(ctx, b, requestKind{op: op, linearizable: true}, withRevisionCheck(b, send))
	}
	from := b.tracker.position()
	r, err := sendOnce(ctx, b, requestKind{op: op, mutates: true}, send)
	if err != nil {
		return nil, err
	}
	_ = b.tracker.checkRevision(r.Header, from) // the write was applied, even if this member is stale
	return r, nil
}

// OpenSession grants a lease. etcd counts in whole seconds: a fraction is rounded up. It may grant
// more than asked for.
func (b *Backend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("etcd open session: invalid ttl %s", ttl)
	}
	ctx, end, err := b.life.Begin(ctx, "open session")
	if err != nil {
		return nil, err
	}
	defer end()
	seconds := int64((ttl + time.Second - 1) / time.Second)
	grant := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.LeaseGrantResponse, error) {
		return conn.leases().Grant(ctx, seconds)
	})
	kind := requestKind{op: "open session", mutates: true, linearizable: true}
	r, err := sendWithRetry(ctx, b, kind, withRevisionCheck(b, grant))
	if err != nil {
		return nil, err
	}
	if r.Error != "" {
		return nil, &dcs.StoreError{
			Store: storeName, Op: "open session", Class: dcs.ErrUnavailable, Err: errors.New(r.Error),
		}
	}
	x := &session{backend: b, lease: r.ID, ttl: time.Duration(r.TTL) * time.Second, storeID: b.tracker.storeID()}
	b.followMembers(x.ttl)
	return x, nil
}

// withTermCheck wraps c so that a response from a stale member becomes an error.
func withTermCheck[T any](b *Backend, c call[T]) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, callInfo, error) {
		response, info, err := c(ctx, conn)
		if err == nil {
			err = b.tracker.checkTerm(info.header)
		}
		return response, info, err
	}
}

// withRevisionCheck is withTermCheck for linearizable requests. It also detects a restored store.
func withRevisionCheck[T any](b *Backend, c call[T]) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, callInfo, error) {
		from := b.tracker.position()
		response, info, err := c(ctx, conn)
		if err == nil {
			err = b.tracker.checkRevision(info.header, from)
		}
		return response, info, err
	}
}
