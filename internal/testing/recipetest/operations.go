//go:build linux

package recipetest

import (
	"context"
	"errors"

	"github.com/tanist-ha/tanist/internal/testing/routetest"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// Switchover hands over to the next member, and returns what that has cost each recipe.
func (l *Load) Switchover(ctx context.Context) ([]Cost, error) {
	return l.measure(ctx, func(leader *testcluster.Node) error { return routetest.Switchover(ctx, l.cluster, leader) })
}

// LoseHost lets the leader's host vanish, so that no connection is reset, and returns what that has
// cost each recipe. The host comes back only when all clients write again.
func (l *Load) LoseHost(ctx context.Context) ([]Cost, error) {
	var lost *testcluster.Node
	costs, err := l.measure(ctx, func(leader *testcluster.Node) error {
		lost = leader
		if err := errors.Join(lost.Partition(), lost.KillHost(ctx)); err != nil {
			return err
		}
		_, err := l.cluster.WaitLeader(ctx, lost)
		return err
	})
	if err != nil {
		return nil, err
	}
	return costs, errors.Join(lost.RemoveAddress(testcluster.ServiceAddress), lost.Heal(), lost.Start())
}

// measure plays an operation on the healthy cluster. Its cost counts until the running members are
// healthy, and all clients write again.
func (l *Load) measure(ctx context.Context, play func(leader *testcluster.Node) error) (costs []Cost, err error) {
	leader, err := l.awaitCalm(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range l.all {
		c.update()
		c.cost = Cost{Recipe: c.cost.Recipe}
	}
	if err := play(leader); err != nil {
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
