package pgxroute

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/tanist-ha/tanist/route"
)

// gate is the route.Pool for one pgx pool: it lets callers pass or wait, and knows all connections.
type gate struct {
	mu      sync.Mutex
	address string
	sockets *sockets // to address
	// opened is closed when the present hold ends. It is nil if there is none.
	opened     chan struct{}
	isRefusing bool // from Refuse until Use
	// generation counts holds and changes of the address. Older connections are not handed out, as
	// their server has probably stopped.
	generation int
	conns      map[*connection]bool // whether each is in use
	released   chan struct{}        // holds a signal if a connection was released during a hold
}

// connection is one connection of the pool, or an attempt at one.
type connection struct {
	address    string
	generation int
	sockets    *sockets
	closed     <-chan struct{} // nil while it is an attempt
}

// newGate returns a gate that holds, as the primary is not known yet.
func newGate() *gate {
	return &gate{
		sockets: newSockets(), opened: make(chan struct{}), conns: map[*connection]bool{},
		released: make(chan struct{}, 1),
	}
}

// Hold implements route.Pool.
func (g *gate) Hold(ctx context.Context) error {
	g.mu.Lock()
	if g.opened == nil {
		g.opened = make(chan struct{})
		g.generation++
	}
	g.mu.Unlock()
	for !g.isIdle() {
		select {
		case <-g.released:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (g *gate) isIdle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forgetClosed()
	for _, isInUse := range g.conns {
		if isInUse {
			return false
		}
	}
	return true
}

// forgetClosed is needed because the pool does not report the end of a hijacked connection. The
// caller holds mu.
func (g *gate) forgetClosed() {
	for c := range g.conns {
		select {
		case <-c.closed:
			delete(g.conns, c)
		default:
		}
	}
}

// Use implements route.Pool. It closes all connections to another address, also idle ones: the pool
// would wait for their ping.
func (g *gate) Use(_ context.Context, address string) error {
	g.mu.Lock()
	g.isRefusing = false
	if address != "" && address != g.address {
		g.address = address
		g.generation++
		g.sockets.closeAll()
		g.sockets = newSockets()
	}
	g.mu.Unlock()
	g.open()
	return nil
}

var _ route.Refuser = (*gate)(nil)

var errNoPrimary = errors.New("the cluster has no primary: the former one is a standby now")

// Refuse implements route.Refuser.
func (g *gate) Refuse(context.Context) error {
	g.mu.Lock()
	g.isRefusing = true
	g.generation++
	g.mu.Unlock()
	g.open()
	return nil
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// whenOpen waits for the end of a hold, and runs f before the next can begin.
func (g *gate) whenOpen(ctx context.Context, f func()) error {
	for {
		g.mu.Lock()
		opened := g.opened
		if g.isRefusing {
			g.mu.Unlock()
			return errNoPrimary
		}
		if opened == nil {
			f()
			g.mu.Unlock()
			return nil
		}
		g.mu.Unlock()
		select {
		case <-opened:
		case <-ctx.Done():
			return fmt.Errorf("wait for a primary: %w", ctx.Err())
		}
	}
}

// admit begins a new connection, which is in use.
func (g *gate) admit(ctx context.Context) (c *connection, err error) {
	err = g.whenOpen(ctx, func() {
		g.forgetClosed()
		c = &connection{address: g.address, generation: g.generation, sockets: g.sockets}
		g.conns[c] = true
	})
	return c, err
}

// acquire marks c as in use. keep is false if c is too old.
func (g *gate) acquire(ctx context.Context, c *connection) (keep bool, err error) {
	keep = true
	err = g.whenOpen(ctx, func() {
		if keep = c.generation == g.generation; keep {
			g.conns[c] = true
		}
	})
	return keep, err
}

// setClosed records how the end of c shows.
func (g *gate) setClosed(c *connection, closed <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c.closed = closed
}

func (g *gate) release(c *connection) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.conns[c] = false
	g.signalRelease()
}

func (g *gate) remove(c *connection) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.conns, c)
	g.signalRelease()
}

func (g *gate) signalRelease() {
	select {
	case g.released <- struct{}{}:
	default:
	}
}
