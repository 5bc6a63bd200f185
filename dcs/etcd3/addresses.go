package etcd3

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"google.golang.org/grpc/connectivity"
)

// A name may have the addresses of several members. Its endpoint stays with the first that accepts
// the connection, as a member that hangs or has lost its peers does. So each of these addresses
// gets an endpoint too.

// dialEndpoint makes the TCP connection of a. Its name is looked up beside that, so that a slow
// resolver delays nothing more.
func (p *pool) dialEndpoint(ctx context.Context, a address) (net.Conn, error) {
	host, port, err := net.SplitHostPort(a.hostport)
	if err != nil {
		return nil, err
	}
	p.startLookup(a.byName(), host)
	if a.ip.IsValid() {
		host = a.ip.String()
	}
	return dial(ctx, p.dialer, net.JoinHostPort(host, port))
}

// startLookup renews the endpoints for the addresses of a seed, unless that is under way. What a
// member advertises names that member alone.
func (p *pool) startLookup(name address, host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.life.Err() != nil || p.resolving[name] || !slices.Contains(p.seeds, name) {
		return
	}
	p.resolving[name] = true
	p.lookups.Go(func() {
		ctx, cancel := context.WithTimeout(p.life, dialTimeout)
		defer cancel()
		ips, err := p.dialer.Resolver.LookupNetIP(ctx, "ip", host)
		if err == nil {
			err = p.setAddresses(name, ofSeveralServers(ips))
		}
		if err != nil {
			p.logger.Debug("could not follow the addresses of a name", "endpoint", name.String(), "error", err)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.resolving, name)
	})
}

// ofSeveralServers returns nil for the addresses of one server, which has at most one of each
// family.
func ofSeveralServers(ips []netip.Addr) []netip.Addr {
	var distinct []netip.Addr
	for _, ip := range ips {
		if !slices.Contains(distinct, ip.Unmap()) {
			distinct = append(distinct, ip.Unmap())
		}
	}
	if len(distinct) < 2 || len(distinct) == 2 && distinct[0].Is4() != distinct[1].Is4() {
		return nil
	}
	return distinct
}

// setAddresses gives name an endpoint for each of ips. Those for other addresses are closed, unless
// they are connected: requests may use them.
func (p *pool) setAddresses(name address, ips []netip.Addr) error {
	for _, ep := range p.removeAddresses(name, ips) {
		if err := ep.close(); err != nil {
			p.logger.Debug("could not close an etcd endpoint", "endpoint", ep.name, "error", err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ip := range ips {
		a := name
		if a.ip = ip; p.find(a) != nil {
			continue
		}
		ep, err := p.newEndpoint(a)
		if err != nil {
			return err
		}
		p.add([]*endpoint{ep})
	}
	return nil
}

func (p *pool) removeAddresses(name address, keep []netip.Addr) (removed []*endpoint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.order = slices.DeleteFunc(p.order, func(ep *endpoint) bool {
		isGone := ep.ip.IsValid() && ep.byName() == name && !slices.Contains(keep, ep.ip) &&
			ep.conn.GetState() != connectivity.Ready
		if isGone {
			removed = append(removed, ep)
			delete(p.unresponsive, ep) // its watches have ended with the connection
		}
		return isGone
	})
	return removed
}
