package rest

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// resolveTimeout bounds the look-up of names on the allow-list.
const resolveTimeout = 2 * time.Second

// names finds the addresses of hosts, anew for each request, so that a changed address counts. It
// remembers them for when the name servers are gone: that may be when the store is, too, and a
// leader asks for failsafe mode.
type names struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	mu     sync.Mutex
	known  map[string][]netip.Addr
}

func newNames() *names {
	return &names{lookup: (&net.Resolver{}).LookupNetIP, known: map[string][]netip.Addr{}}
}

// learn looks hosts up, all at once, for as long as resolveTimeout.
func (n *names) learn(hosts []string) {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, host := range hosts {
		all.Go(func() { n.of(ctx, host) })
	}
	all.Wait()
}

// of is where host is, or was when that could be told last.
func (n *names) of(ctx context.Context, host string) []netip.Addr {
	addresses, err := n.lookup(ctx, "ip", host)
	n.mu.Lock()
	defer n.mu.Unlock()
	if gone := (*net.DNSError)(nil); errors.As(err, &gone) && gone.IsNotFound {
		delete(n.known, host)
	}
	if err != nil {
		return n.known[host]
	}
	for i := range addresses {
		addresses[i] = addresses[i].Unmap()
	}
	n.known[host] = addresses
	return addresses
}

// had reports whether client was one of hosts when they were looked up last.
func (n *names) had(hosts []string, client netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(hosts, func(host string) bool { return slices.Contains(n.known[host], client) })
}

// have reports whether client is one of hosts.
func (n *names) have(ctx context.Context, hosts []string, client netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	return slices.ContainsFunc(hosts, func(host string) bool { return slices.Contains(n.of(ctx, host), client) })
}
