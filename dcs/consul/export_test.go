package consul

import "net"

// SetResolver must be called before the first request.
func (b *Backend) SetResolver(r *net.Resolver) { b.dialer.Net.Resolver = r }
