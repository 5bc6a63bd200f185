package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/consul/api"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// Backend is a dcs.Backend on Consul. It is safe for concurrent use.
type Backend struct {
	cfg     Config
	token   atomic.Pointer[string]
	base    *url.URL
	dialer  *adapter.Dialer
	http    *http.Transport
	api     *api.Client
	tracker *storeTracker
	cache   *keyCache

	life *adapter.Lifecycle
}

var _ dcs.Backend = (*Backend)(nil)

var errClosed = errors.New("consul: the backend is closed")

// New prepares a backend. It sends nothing: an unreachable store, or a wrong token, shows with the
// first request.
func New(cfg Config) (*Backend, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	base, err := parseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	cfg.Logger = logqueue.Wrap(cfg.Logger)
	dialer := newDialer()
	b := &Backend{
		cfg:    cfg,
		base:   base,
		dialer: dialer,
		http:   newTransport(base, cfg.TLS, dialer),
		cache:  newKeyCache(),
		life:   adapter.NewLifecycle(storeName, errClosed),
	}
	b.tracker = &storeTracker{logger: cfg.Logger}
	b.SetToken(cfg.Token)
	b.api, err = api.NewClient(&api.Config{
		Scheme: base.Scheme, Address: base.Host, Datacenter: cfg.Datacenter, Token: placeholderToken,
		HttpClient: &http.Client{Transport: &strictTransport{http: b.http, token: &b.token}},
	})
	if err != nil {
		return nil, fmt.Errorf("consul: make a client: %w", err)
	}
	return b, nil
}

// DeleteCommand implements dcs.Operable.
func (b *Backend) DeleteCommand(key string) string {
	return "consul kv delete " + strings.TrimPrefix(key, "/")
}

// SetToken changes the token for all requests that begin from now on.
func (b *Backend) SetToken(token string) { b.token.Store(&token) }

// Close ends all requests and watches and closes the connections. Sessions are left to expire.
func (b *Backend) Close() error {
	if !b.life.End() {
		return nil
	}
	b.life.Wait()
	b.http.CloseIdleConnections()
	return nil
}

// Read returns every key below prefix as of one moment, from a leader that has just verified its
// leadership with the other servers.
func (b *Backend) Read(ctx context.Context, prefix string) (dcs.Snapshot, error) {
	ctx, end, err := b.life.Begin(ctx, "read")
	if err != nil {
		return dcs.Snapshot{}, err
	}
	defer end()
	from := b.tracker.position()
	entries, index, err := b.list(ctx, request{op: "read"}, prefix, api.QueryOptions{RequireConsistent: true})
	if err != nil {
		return dcs.Snapshot{}, err
	}
	b.tracker.follow(prefix)
	if err := b.checkKeys(ctx, from, prefix, entries); err != nil {
		return dcs.Snapshot{}, err
	}
	version, err := b.snapshotVersion(ctx, prefix, from, index)
	if err != nil {
		return dcs.Snapshot{}, err
	}
	return dcs.Snapshot{Entries: entries, Version: version, StoreID: b.tracker.storeID()}, nil
}

// Apply carries out tx.
func (b *Backend) Apply(ctx context.Context, tx dcs.Txn) (dcs.Applied, error) {
	ctx, end, err := b.life.Begin(ctx, "apply")
	if err != nil {
		return dcs.Applied{}, err
	}
	defer end()
	a, err := b.apply(ctx, "apply", tx)
	if errors.Is(err, dcs.ErrSessionLost) {
		err = b.verifySessionLost(ctx, tx, err)
	}
	return a, err
}

// verifySessionLost is called when a write's session is gone. It checks that this is the store that
// granted the session. A wiped or different Consul knows none of our sessions, so its error proves
// nothing.
func (b *Backend) verifySessionLost(ctx context.Context, tx dcs.Txn, lost error) error {
	for _, w := range tx.Do {
		if x, ok := w.Session.(*session); ok {
			return x.verifyRefusal(ctx, "apply", w.Key, lost)
		}
	}
	return lost
}
