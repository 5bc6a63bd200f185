package nodetest

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/tanist-ha/tanist/operate"
	"github.com/tanist-ha/tanist/rest/restclient"
)

// Operate returns the handle through which the code under test switches over, restarts, backs up
// and so on. Without [Options].REST it needs no socket, and works inside synctest.Test.
func (c *Cluster) Operate() *operate.Cluster { return Fleet(c).Cluster(c.options.Scope) }

// Fleet is like [Cluster.Operate], for clusters that share [Options].Store.
func Fleet(first *Cluster, others ...*Cluster) *operate.Fleet {
	dialer := apiDialer(append([]*Cluster{first}, others...))
	client, _ := restclient.New(restclient.Options{Dialer: &dialer}) // it fails only to read certificates
	return operate.New(first.backend, operate.Options{Client: client})
}

// apiDialer connects to the members of these clusters, and to nothing else.
type apiDialer []*Cluster

func (d *apiDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	for _, c := range *d {
		c.mu.Lock()
		api, isKnown := c.memoryAPIs[address]
		c.mu.Unlock()
		if isKnown {
			return api.dial(ctx)
		}
		if c.options.REST && strings.HasPrefix(address, "127.0.0.1:") {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	}
	return nil, errRefused
}

// memoryAddress is where a member serves its REST API without Options.REST.
func (c *Cluster) memoryAddress(name string) string {
	if c.options.Scope == defaultScope {
		return name + ":8008"
	}
	// The clusters of a fleet have members of the same names, and a scope may be no host name.
	return fmt.Sprintf("%s.%x:8008", name, c.options.Scope)
}
