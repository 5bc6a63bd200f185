package etcd3

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// all returns every endpoint, and a name with several addresses once.
func (p *pool) all(ctx context.Context) ([]*endpoint, error) {
	if err := p.awaitEndpoints(ctx); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.order), func(ep *endpoint) bool { return ep.ip.IsValid() }), nil
}

// awaitEndpoints waits until DNS has named endpoints, if none are configured.
func (p *pool) awaitEndpoints(ctx context.Context) error {
	if p.srv == nil || p.size() > 0 {
		return nil
	}
	select {
	case p.srv.lookupLock <- struct{}{}:
		defer func() { <-p.srv.lookupLock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for p.size() == 0 {
		found, err := p.srv.lookup(ctx)
		if err == nil {
			return p.setSeeds(found)
		}
		select {
		case <-time.After(redialInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// refreshFromDNS repeats the DNS lookup, unless one is running or finished a moment ago.
func (p *pool) refreshFromDNS(ctx context.Context) {
	if p.srv == nil {
		return
	}
	select {
	case p.srv.lookupLock <- struct{}{}:
		defer func() { <-p.srv.lookupLock }()
	default:
		return
	}
	if !p.srv.isLookupDue() {
		return
	}
	found, err := p.srv.lookup(ctx)
	if err == nil {
		err = p.setSeeds(found)
	}
	if err != nil {
		p.logger.Debug("could not discover etcd endpoints from DNS", "error", err)
	}
}

// setSeeds sets the endpoints that are kept even if etcd's member list lacks them.
func (p *pool) setSeeds(given []address) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var fresh []*endpoint
	for _, a := range given {
		if p.find(a) != nil || slices.ContainsFunc(fresh, func(ep *endpoint) bool { return ep.equal(a) }) {
			continue
		}
		ep, err := p.newEndpoint(a)
		if err != nil {
			return err
		}
		fresh = append(fresh, ep)
	}
	p.add(fresh)
	p.seeds = given
	return nil
}

// newEndpoint makes the connection to a, which sends nothing before it is used.
func (p *pool) newEndpoint(a address) (*endpoint, error) {
	ep := &endpoint{address: a, name: a.String()}
	if a.ip.IsValid() {
		ep.name += " (" + a.ip.String() + ")"
	}
	if p.client == nil {
		own, err := p.newClient(a)
		if err != nil {
			return nil, err
		}
		ep.conn, ep.close = own.ActiveConnection(), own.Close
		return ep, nil
	}
	var err error
	if ep.conn, err = p.client.Dial(ep.name); err != nil {
		return nil, err
	}
	ep.close = ep.conn.Close
	p.wg.Go(func() { capReconnectBackoff(ep.conn) })
	return ep, nil
}

// add and find are called with mu held.
func (p *pool) add(fresh []*endpoint) {
	for _, ep := range fresh {
		p.order = append(p.order, ep)
		p.unresponsive[ep] = make(chan struct{})
		close(p.grown)
		p.grown = make(chan struct{})
	}
}

func (p *pool) find(a address) *endpoint {
	if i := slices.IndexFunc(p.order, func(ep *endpoint) bool { return ep.equal(a) }); i >= 0 {
		return p.order[i]
	}
	return nil
}

// has reports whether a is an endpoint.
func (p *pool) has(a address) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.find(a) != nil
}

// update adds fresh and drops the endpoints that are neither listed nor seeds. Requests on a
// dropped endpoint continue.
func (p *pool) update(listed []address, fresh []*endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ep := range fresh {
		p.logger.Info("discovered a new etcd member", "endpoint", ep.name)
	}
	p.add(fresh)
	p.order = slices.DeleteFunc(p.order, func(ep *endpoint) bool {
		if slices.ContainsFunc(listed, ep.equal) || slices.ContainsFunc(p.seeds, ep.byName().equal) {
			return false
		}
		p.logger.Info("a member has left etcd", "endpoint", ep.name)
		p.retired = append(p.retired, ep)
		return true
	})
}

// memberRefresh schedules the requests for etcd's member list.
type memberRefresh struct {
	enabled bool

	mu      sync.Mutex
	running bool
	next    time.Time
}

const (
	// memberRefreshTTLs is the interval between refreshes of the member list, in session TTLs.
	memberRefreshTTLs = 10
	// memberRefreshTimeout bounds one refresh.
	memberRefreshTimeout = 10 * time.Second
)

// followMembers starts a refresh of the member list if one is due. It is called after each
// successful request of a session, and does not wait.
func (b *Backend) followMembers(ttl time.Duration) {
	m := &b.members
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.enabled || m.running || time.Now().Before(m.next) {
		return
	}
	m.running = true
	b.life.Go(func() {
		ctx, cancel := context.WithTimeout(b.life.Context(), memberRefreshTimeout)
		defer cancel()
		pause := memberRefreshTTLs * ttl
		if err := b.refreshMembers(ctx); err != nil {
			b.pool.logger.Debug("could not list the etcd members", "error", err)
			pause = ttl
		}
		b.checkVersion(ctx)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.running, m.next = false, time.Now().Add(pause)
	})
}

// refreshMembers gets the endpoints from DNS and etcd. A new member's advertised address is used
// only after that member has responded there. Members often advertise "localhost" or an address
// that leads elsewhere.
func (b *Backend) refreshMembers(ctx context.Context) error {
	b.pool.refreshFromDNS(ctx)
	r, err := sendWithRetry(ctx, b, requestKind{op: "list members"}, withTermCheck(b, unaryCall(listMembers)))
	if err != nil {
		return err
	}
	var listed []address
	var fresh []*endpoint
	for _, m := range r.Members {
		for _, text := range m.ClientURLs {
			a, err := parseEndpoint(text, b.pool.tlsFiles != nil)
			if err != nil || m.IsLearner {
				continue // it cannot be used, or serves no requests
			}
			if !a.secure && b.pool.has(address{hostport: a.hostport, secure: true}) {
				continue // a member that is changing to TLS, and will soon refuse plain text
			}
			listed = append(listed, a)
			if b.pool.has(a) || slices.ContainsFunc(fresh, func(ep *endpoint) bool { return ep.equal(a) }) {
				continue
			}
			ep, err := b.connectToMember(ctx, a, r.Header.ClusterId, m.ID)
			if err != nil {
				b.pool.logger.Debug("an etcd member was not found at its advertised address",
					"endpoint", a.String(), "error", err)
				continue // retried at the next refresh
			}
			fresh = append(fresh, ep)
		}
	}
	b.pool.update(listed, fresh)
	return nil
}

func listMembers(ctx context.Context, conn *singleShotConn) (*clientv3.MemberListResponse, error) {
	return conn.cluster().MemberList(ctx, clientv3.WithSerializable())
}

var errWrongMember = errors.New("another member, or another etcd, answers there")

// connectToMember connects to a, and makes sure that the member answers there.
func (b *Backend) connectToMember(ctx context.Context, a address, cluster, member uint64) (*endpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, thirdOfTimeLeft(ctx))
	defer cancel()
	ep, err := b.pool.newEndpoint(a)
	if err != nil {
		return nil, err
	}
	if !awaitConnected(ctx, ep.conn, 0) {
		return nil, errors.Join(context.Cause(ctx), ep.close())
	}
	got := tryEndpoint(ctx, b.auth, ep, unaryCall(listMembers))
	err = got.err
	if err == nil && (got.response.Header.ClusterId != cluster || got.response.Header.MemberId != member) {
		err = errWrongMember
	}
	if err != nil {
		return nil, errors.Join(err, ep.close())
	}
	return ep, nil
}
