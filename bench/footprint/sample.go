//go:build linux

package footprint

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/usage"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// sample is one observation of the whole cluster.
type sample struct {
	at    time.Time
	nodes []nodeSample
}

// nodeSample is one observation of a node's agent.
type nodeSample struct {
	usage.Node
	served testcluster.Traffic // by the etcd member that serves this agent alone
}

func (m *meter) sample(ctx context.Context, c *testcluster.Cluster) (sample, error) {
	s := sample{at: time.Now()}
	for i, n := range c.Nodes {
		served, err := c.Store.Traffic(ctx, i)
		if err != nil {
			return s, err
		}
		used, err := usage.Read(n)
		if err != nil {
			return s, err
		}
		s.nodes = append(s.nodes, nodeSample{used, served})
	}
	return s, nil
}
