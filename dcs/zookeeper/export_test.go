package zookeeper

import "net"

// SetResolver must be called before the first request.
func (b *Backend) SetResolver(r *net.Resolver) { b.pool.dialer.Net.Resolver = r }
