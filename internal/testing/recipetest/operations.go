//go:build linux

package recipetest

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// Switchover hands over to the next member, and returns what that has cost each recipe.
func (l *Load) Switchover(ctx context.Context) ([]Cost, error) {
	return l.measure(ctx, fault.Switchover)
}

// LoseHost lets the leader's host vanish, so that no connection is reset, and returns what that has
// cost each recipe. The host comes back only when all clients write again.
func (l *Load) LoseHost(ctx context.Context) ([]Cost, error) {
	var lost *testcluster.Node
	costs, err := l.measure(ctx, func(ctx context.Context, leader *testcluster.Node) error {
		lost = leader
		return fault.Sequence(fault.HostLost.Begin, fault.AwaitSuccessor)(ctx, lost)
	})
	if err != nil {
		return nil, err
	}
	return costs, errors.Join(lost.RemoveAddress(testcluster.ServiceAddress), fault.HostLost.End(ctx, lost))
}

// measure plays an operation on the healthy cluster. Its cost counts until the running members are
// healthy, and all clients write again.
func (l *Load) measure(ctx context.Context, play fault.Step) (costs []Cost, err error) {
	leader, err := l.awaitCalm(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range l.all {
		c.update()
		c.cost = Cost{Recipe: c.cost.Recipe}
	}
	if err := play(ctx, leader); err != nil {
		return nil, err
	}
	if _, err := l.awaitCalm(ctx); err != nil {
		return nil, err
	}
	for _, c := range l.all {
		costs = append(costs, c.cost)
	}
	return costs, nil
}

func (l *Load) awaitCalm(ctx context.Context) (*testcluster.Node, error) {
	leader, err := l.cluster.WaitHealthy(ctx)
	if err != nil {
		return nil, err
	}
	return leader, l.awaitCommits(ctx)
}
