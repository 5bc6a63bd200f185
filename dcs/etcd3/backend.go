package etcd3

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
)

// Backend is a dcs.Backend on etcd v3. It is safe for concurrent use.
type Backend struct {
	pool  *pool
	login *login
	era   *era

	members  members
	versions versions

	life *adapter.Life
}

var _ dcs.Backend = (*Backend)(nil)

var errClosed = errors.New("etcd: the backend is closed")

// New prepares a backend. It sends nothing: an unreachable store, or a wrong password, shows with
// the first request.
func New(cfg Config) (*Backend, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := newPool(cfg)
	if err != nil {
		return nil, fmt.Errorf("etcd: prepare connections: %w", err)
	}
	b := &Backend{pool: p, login: newLogin(cfg.Username, cfg.Password), era: &era{logger: cfg.Logger}, life: adapter.NewLife(storeName, errClosed)}
	b.members.follow = cfg.FollowMembers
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
		b.login.change(user, password)
	}
}

// Read returns every key below prefix as of one moment.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return dcs.Snapshot{}, err
	}
	defer end()
	r, err := repeat(ctx, b, kind{op: "read", linearizable: true}, seen(b, unary(func(ctx context.Context, over *line) (*clientv3.GetResponse, error) {
		return over.kv().Get(ctx, prefix, clientv3.WithPrefix())
	})))
	if err != nil {
		return dcs.Snapshot{}, err
	}
	return dcs.Snapshot{Entries: decodeEntries(r.Kvs), Version: dcs.Version(r.Header.Revision), StoreID: b.era.store()}, nil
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
		err = b.lostHere(ctx, tx, err)
	}
	if err != nil {
		return dcs.Applied{}, err
	}
	if !r.Succeeded {
		return dcs.Applied{}, &dcs.StoreError{Store: storeName, Op: "apply", Class: dcs.ErrConflict}
	}
	return applied(tx, r), nil
}

// lostHere looks, when a write's lease is gone, whether the store is the one that granted it: an
// etcd that was wiped, or another one, knows no lease of ours, and that says nothing.
func (b *Backend) lostHere(ctx context.Context, tx dcs.Txn, lost error) error {
	for _, w := range tx.Do {
		if x, ok := w.Session.(*session); ok {
			return x.stillThere(ctx, lost)
		}
	}
	return lost
}

// apply is Apply inside a request, without a judgement of the answer.
func (b *Backend) apply(ctx context.Context, op string, tx dcs.Txn) (*clientv3.TxnResponse, error) {
	conds, ops, err := encodeTxn(tx)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: %w", op, err)
	}
	send := unary(func(ctx context.Context, over *line) (*clientv3.TxnResponse, error) {
		return over.kv().Txn(ctx).If(conds...).Then(ops...).Commit()
	})
	if len(tx.Do) == 0 {
		return repeat(ctx, b, kind{op: op, linearizable: true}, seen(b, send))
	}
	from := b.era.now()
	r, err := once(ctx, b, kind{op: op, changes: true}, send)
	if err != nil {
		return nil, err
	}
	_ = b.era.see(r.Header, from) // what is applied is applied, whoever tells it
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
	grant := seen(b, unary(func(ctx context.Context, over *line) (*clientv3.LeaseGrantResponse, error) {
		return over.leases().Grant(ctx, seconds)
	}))
	r, err := repeat(ctx, b, kind{op: "open session", changes: true, linearizable: true}, grant)
	if err != nil {
		return nil, err
	}
	if r.Error != "" {
		return nil, &dcs.StoreError{Store: storeName, Op: "open session", Class: dcs.ErrUnavailable, Err: errors.New(r.Error)}
	}
	x := &session{backend: b, lease: r.ID, ttl: time.Duration(r.TTL) * time.Second, store: b.era.store()}
	b.followMembers(x.ttl)
	return x, nil
}

// heard makes an answer from a member that is behind an error.
func heard[T any](b *Backend, c call[T]) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, told, error) {
		answer, about, err := c(ctx, conn)
		if err == nil {
			err = b.era.hear(about.header)
		}
		return answer, about, err
	}
}

// seen is heard for linearizable requests.
func seen[T any](b *Backend, c call[T]) call[T] {
	return func(ctx context.Context, conn *grpc.ClientConn) (T, told, error) {
		from := b.era.now()
		answer, about, err := c(ctx, conn)
		if err == nil {
			err = b.era.see(about.header, from)
		}
		return answer, about, err
	}
}
