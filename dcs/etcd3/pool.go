package etcd3

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// endpoint is one member of etcd, or a proxy in front of it.
type endpoint struct {
	address
	name  string
	conn  *grpc.ClientConn
	close func() error
}

// pool holds the endpoints in the order in which they should be asked: the one in use first.
type pool struct {
	logger   *slog.Logger
	client   *clientv3.Client // supplied by the caller, or nil if each endpoint has its own
	tlsFiles *TLS
	dialer   *net.Dialer
	srv      *srvDiscovery   // nil: the endpoints are configured
	wg       sync.WaitGroup  // of the goroutines that wait for connections
	lookups  sync.WaitGroup  // of those that resolve names
	life     context.Context // ends at close
	end      context.CancelFunc

	mu           sync.Mutex
	seeds        []address // configured or named by DNS, kept even if etcd does not list them
	order        []*endpoint
	retired      []*endpoint                 // dropped from order, but requests may still use them
	inUse        *endpoint                   // the last that responded, nil if none has
	unresponsive map[*endpoint]chan struct{} // closed and replaced to end the endpoint's watches
	grown        chan struct{}               // closed and replaced when an endpoint is added
	resolving    map[address]bool            // the seeds whose addresses are being looked up
}

func newPool(cfg Config) (*pool, error) {
	p := &pool{
		logger:       cfg.Logger,
		client:       cfg.Client,
		tlsFiles:     cfg.TLS,
		dialer:       newDialer(cfg.Resolver),
		unresponsive: map[*endpoint]chan struct{}{},
		grown:        make(chan struct{}),
		resolving:    map[address]bool{},
	}
	p.life, p.end = context.WithCancel(context.Background())
	if cfg.SRV != "" {
		p.srv = newSRVDiscovery(cfg, p.clientAddrsFromPeers)
		return p, nil
	}
	given, err := parseEndpoints(cfg.Endpoints, cfg.TLS != nil)
	if err != nil {
		return nil, err
	}
	if cfg.Client != nil {
		given = addressesOf(cfg.Client)
	}
	if !cfg.InOrder {
		rand.Shuffle(len(given), func(i, j int) { given[i], given[j] = given[j], given[i] })
	}
	if err := p.setSeeds(given); err != nil {
		return nil, errors.Join(err, p.close())
	}
	return p, nil
}

func parseEndpoints(texts []string, hasTLS bool) (all []address, _ error) {
	for _, text := range texts {
		a, err := parseEndpoint(text, hasTLS)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

// size is how many endpoints there are.
func (p *pool) size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.order)
}

func (p *pool) close() error {
	p.mu.Lock() // so that no lookup starts afterwards
	p.end()
	p.mu.Unlock()
	p.lookups.Wait()
	var errs []error
	for _, ep := range slices.Concat(p.order, p.retired) {
		errs = append(errs, ep.close())
	}
	p.wg.Wait()
	return errors.Join(errs...)
}

// prefer makes ep the endpoint in use. The watches of the former one end: without requests, nobody
// would notice in time that it is lost.
func (p *pool) prefer(ep *endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if was := p.inUse; was != nil && was != ep {
		p.logger.Info("etcd endpoint changed", "from", was.name, "to", ep.name)
		p.endWatches(was)
	}
	p.inUse = ep
	if i := slices.Index(p.order, ep); i > 0 {
		p.order = slices.Insert(slices.Delete(p.order, i, i+1), 0, ep)
	}
}

// current is the endpoint that answered last, nil if none has.
func (p *pool) current() *endpoint {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inUse
}

// moveToBack makes ep the last to be asked.
func (p *pool) moveToBack(ep *endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.order, ep); i >= 0 {
		p.order = append(slices.Delete(p.order, i, i+1), ep)
	}
}

// markUnresponsive records that ep did not respond in time. Its watches end, as they are probably
// dead too.
func (p *pool) markUnresponsive(ep *endpoint) {
	p.moveToBack(ep)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endWatches(ep)
}

// endWatches ends the watches on ep. The caller holds mu.
func (p *pool) endWatches(ep *endpoint) {
	if signal, exists := p.unresponsive[ep]; exists {
		close(signal)
		p.unresponsive[ep] = make(chan struct{})
	}
}

// unresponsiveSignal returns a channel that is closed when the watches on ep must end.
func (p *pool) unresponsiveSignal(ep *endpoint) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unresponsive[ep]
}

// awaitReady returns the first connected endpoint for which use is true, connecting if there is
// none. With nothing to choose from it waits for ctx.
func (p *pool) awaitReady(ctx context.Context, use func(*endpoint) bool) (*endpoint, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	for {
		if err := p.awaitEndpoints(ctx); err != nil {
			return nil, err
		}
		p.mu.Lock()
		order, grown := slices.Clone(p.order), p.grown
		p.mu.Unlock()
		// Call use without mu: it takes locks whose holders call the pool.
		candidates := slices.DeleteFunc(order, func(ep *endpoint) bool { return !use(ep) })
		for _, ep := range candidates {
			if ep.conn.GetState() == connectivity.Ready {
				return ep, nil
			}
		}
		if p.srv == nil {
			if ep, err := p.connect(ctx, candidates, grown); !errors.Is(err, errMoreEndpoints) {
				return ep, err
			}
			continue
		}
		// The endpoints from DNS may all be gone, and DNS may name others by now.
		waiting, cancel := context.WithTimeout(ctx, srvLookupInterval)
		ep, err := p.connect(waiting, candidates, grown)
		cancel()
		if err == nil || ctx.Err() != nil {
			return ep, err
		}
		p.refreshFromDNS(ctx)
	}
}

// headStart is the delay between dialing the first and the second candidate, so that a healthy
// store gets only one connection.
const headStart = 30 * time.Millisecond

var errMoreEndpoints = errors.New("an endpoint was added")

// connect dials candidates two at a time and returns the first that connects. It fails with
// errMoreEndpoints when grown is closed.
func (p *pool) connect(ctx context.Context, candidates []*endpoint, grown <-chan struct{}) (*endpoint, error) {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	up := make(chan *endpoint, len(candidates))
	for i, ep := range candidates {
		p.wg.Go(func() {
			if awaitConnected(waiting, ep.conn, time.Duration(i/2)*redialInterval/2+time.Duration(i%2)*headStart) {
				up <- ep
			}
		})
	}
	select {
	case ep := <-up:
		return ep, nil
	case <-grown:
		return nil, errMoreEndpoints
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// awaitConnected waits until conn is up, beginning after a pause.
func awaitConnected(ctx context.Context, conn *grpc.ClientConn, pause time.Duration) bool {
	if pause > 0 {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pause):
		}
	}
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return true
		case connectivity.Shutdown:
			return false
		case connectivity.Idle:
			conn.Connect()
		}
		if !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
}

// firstEndpoint names the endpoint that would be asked next, "" if none is known, and reports
// whether one of them is connected.
func (p *pool) firstEndpoint() (name string, up bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ep := range p.order {
		name = cmp.Or(name, ep.name)
		up = up || ep.conn.GetState() == connectivity.Ready
	}
	return name, up
}

// connectError returns the first endpoint for which gRPC knows why it has no connection, and that
// error. A refused certificate goes first, as it may be why other members are down. It sends
// nothing to an endpoint that is down.
func (p *pool) connectError() (name string, err error) {
	p.mu.Lock()
	order := slices.Clone(p.order)
	p.mu.Unlock()
	if len(order) == 0 {
		return p.srv.lastError()
	}
	for _, ep := range order {
		switch failure := ep.connectError(); {
		case failure == nil:
		case strings.Contains(failure.Error(), "x509: "): // gRPC passes on only the text
			return ep.name, failure
		case err == nil:
			name, err = ep.name, failure
		}
	}
	return name, err
}

// connectError returns why the endpoint has no connection, or nil if that is unknown. gRPC reveals
// it only as the error of a request, which fails at once. If the connection comes up meanwhile, the
// request is cancelled, because the caller's deadline has passed.
func (ep *endpoint) connectError() error {
	if ep.conn.GetState() != connectivity.TransientFailure {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), hedgeDelay) // an embedder's interceptor may block
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		ep.conn.WaitForStateChange(ctx, connectivity.TransientFailure)
		cancel()
	})
	_, _, err := unaryCall(func(ctx context.Context, conn *singleShotConn) (*clientv3.AuthStatusResponse, error) {
		return conn.auth().AuthStatus(ctx)
	})(ctx, ep.conn)
	if ctx.Err() != nil {
		return nil
	}
	return err
}
