package zookeeper

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/dcs/internal/adapter"
	"github.com/tanist-ha/tanist/internal/log/logqueue"
)

// guardName is the node in the folder that transactions use to detect each other. Patroni ignores
// names that it does not know.
const guardName = "tanist-guard"

// isGuard reports whether p is the guard of any cluster.
func isGuard(p string) bool { return path.Base(p) == guardName }

// baseSessionTimeout is requested for the backend's own session. That session carries reads,
// watches, and writes that name no session.
const baseSessionTimeout = 30 * time.Second

// Backend is a dcs.Backend on ZooKeeper. It is safe for concurrent use.
type Backend struct {
	cfg      Config
	pool     *pool
	tracker  *storeTracker
	baseLink *sessionLink
	root     string // topmost node of the folder

	life *adapter.Lifecycle // of requests, watches and pings

	mu    sync.Mutex
	links map[*sessionLink]struct{}
	ticks map[string]tickRange // by server, once known for good

	provisionalTicks map[string]tickRange // estimates for servers that left `conf` unanswered
	confAttempts     map[string]int       // how many estimates were made for each
	warnedOfEstimate bool                 // the warning about an estimated tick was logged
}

var _ dcs.Backend = (*Backend)(nil)

// New prepares a backend. It sends nothing: an unreachable store, or a wrong password, shows with
// the first request.
func New(cfg Config) (*Backend, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = logqueue.Wrap(cfg.Logger)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if len(cfg.ACL) == 0 {
		cfg.ACL = openACL
	}
	folder := cfg.Folder
	if cfg.Namespace != "" {
		folder = dcs.Prefix(cfg.Namespace, "")
	}
	top, _, _ := strings.Cut(path.Clean(folder)[1:], "/")
	b := &Backend{
		cfg:              cfg,
		pool:             newPool(cfg),
		tracker:          &storeTracker{logger: cfg.Logger},
		root:             "/" + top,
		life:             adapter.NewLifecycle(storeName, errClosed),
		links:            map[*sessionLink]struct{}{},
		ticks:            map[string]tickRange{},
		provisionalTicks: map[string]tickRange{},
		confAttempts:     map[string]int{},
	}
	b.baseLink = b.addLink(baseSessionTimeout, true)
	return b, nil
}

// addLink makes a sessionLink that ends with the backend.
func (b *Backend) addLink(ask time.Duration, keyless bool) *sessionLink {
	l := newSessionLink(b, ask, keyless)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.links[l] = struct{}{}
	return l
}

func (b *Backend) removeLink(l *sessionLink) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.links, l)
}

// disconnectFrom closes all connections to the server that has left a request on silent unanswered.
func (b *Backend) disconnectFrom(silent *conn) {
	address := silent.net.RemoteAddr().String()
	b.mu.Lock()
	defer b.mu.Unlock()
	for l := range b.links {
		if c, _ := l.current(); c != nil && c.server == silent.server && c.net.RemoteAddr().String() == address {
			_ = c.net.Close() // its reader notices
		}
	}
}

// DeleteCommand implements dcs.Operable.
func (b *Backend) DeleteCommand(key string) string { return "zkCli.sh deleteall " + key }

// Close ends all requests and watches and closes the connections. Sessions are left to expire.
func (b *Backend) Close() error {
	if !b.life.End() {
		return nil
	}
	if c, _ := b.baseLink.current(); c != nil { // the session owns no keys, so end it now
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_ = c.closeSession(ctx)
		cancel()
	}
	b.mu.Lock()
	links := b.links
	b.links = map[*sessionLink]struct{}{}
	b.mu.Unlock()
	for l := range links {
		l.shutdown(errClosed)
	}
	b.life.Wait()
	return nil
}

// dirOf is the node below which all keys with prefix lie.
func dirOf(prefix string) (string, error) {
	i := strings.LastIndexByte(prefix, '/')
	if i < 0 || prefix[0] != '/' {
		return "", fmt.Errorf("zookeeper: prefix %q does not begin with a slash", prefix)
	}
	return path.Clean(prefix[:i+1]), nil
}

// OpenSession opens a session. By default ZooKeeper grants between 2 and 20 ticks. A ttl below 5
// ticks is raised to 5, because proving that the session is alive takes more than one (see the
// package comment).
func (b *Backend) OpenSession(ctx context.Context, ttl time.Duration) (dcs.Session, error) {
	if ttl <= 0 {
		return nil, fmt.Errorf("zookeeper open session: invalid ttl %s", ttl)
	}
	ctx, end, err := b.life.Begin(ctx, "open session")
	if err != nil {
		return nil, err
	}
	defer end()
	tick, err := b.tickTime(ctx, ttl)
	if err != nil {
		return nil, storeError("open session", "", dcs.ErrUnavailable, err)
	}
	s := &session{
		backend:      b,
		requestedTTL: ttl,
		link:         b.addLink(max(ttl, minSessionTicks*tick), false),
		proof:        renewalProof{clock: b.cfg.Now, tick: tick},
	}
	opening := b.cfg.Now()
	_, err = sendWithRetry(ctx, s.link, "open session", dcs.ErrUnavailable, b.identifyStore)
	if err != nil {
		b.removeLink(s.link)
		s.link.shutdown(errClosed)
		return nil, err
	}
	s.ttl, s.proof.proven = s.link.grantedTimeout(), opening
	s.storeID = b.tracker.storeID()
	if s.ttl != ttl {
		b.cfg.Logger.Warn("ZooKeeper grants a session timeout that differs from the ttl",
			"ttl", ttl, "granted", s.ttl, "tick", tick)
	}
	return s, nil
}

// minSessionTicks is the shortest session timeout that is requested, in ticks.
const minSessionTicks = 5
