//go:build linux

package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/fault"
)

// scenario is the cluster, and the roles of its nodes in the current fault.
type scenario struct {
	*testcluster.Cluster
	leader      *testcluster.Node // when the fault began
	target      *testcluster.Node
	unavailable []*testcluster.Node // nodes that cannot lead and are not queried
	ends        []fault.Step        // of the fault that has hit each of them
}

// The timeouts are generous, for a loaded machine.
const (
	faultTimeout   = 4 * time.Minute
	explainTimeout = 90 * time.Second // until the cause is named
)

// startScenario starts a cluster in which each member has a store server of its own, so that a
// single member can lose the store.
func startScenario(ctx context.Context, env *harness.Env, keep bool) (*scenario, error) {
	c, err := env.NewCluster(ctx, testcluster.Options{
		Scope: "explain", Layout: testcluster.Namespaces, Keep: keep,
		Servers: 3, ServersOf: testcluster.OneEach,
		Dynamic: harness.ShortTimeouts(5),
	})
	if err != nil {
		return nil, err
	}
	if err := c.StartAll(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &scenario{Cluster: c}, nil
}

// play injects one fault into a healthy cluster, queries the cause, and restores the cluster. wrong
// describes what was not named.
func (s *scenario) play(ctx context.Context, f causes.Fault) (explanation causes.Output, wrong, err error) {
	play, ok := actionsByFault[strings.TrimPrefix(strings.TrimPrefix(f.Name, "leader-"), "standby-")]
	if !ok {
		return explanation, nil, errors.New("nobody knows how to play it")
	}
	faultCtx, cancel := harness.WithTimeout(ctx, faultTimeout)
	defer cancel()
	if s.leader, err = s.WaitHealthy(faultCtx); err != nil {
		return explanation, nil, err
	}
	s.target, s.unavailable, s.ends = s.leader, nil, nil
	if strings.HasPrefix(f.Name, "standby-") {
		s.target = s.others()[0]
	}
	if err := play(faultCtx, s); err != nil {
		return explanation, nil, errors.Join(err, s.restore(ctx))
	}
	explainCtx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	leader, err := s.WaitLeader(explainCtx, s.unavailable...)
	if err != nil {
		return explanation, nil, errors.Join(err, s.restore(ctx))
	}
	explanation, wrong = f.Check(explainCtx, s.tanistctl, s.target.Name, leader.Name)
	return explanation, wrong, s.restore(ctx)
}

// tanistctl runs that program with the configuration of a member that is still available.
func (s *scenario) tanistctl(ctx context.Context, args ...string) (string, error) {
	survivor := s.others()[0]
	for _, n := range s.Nodes {
		if n != s.target && !slices.Contains(s.unavailable, n) {
			survivor = n
		}
	}
	out, code, err := s.Run(ctx, append([]string{s.Programs.Tanistctl(), "-c", survivor.ConfigFile}, args...)...)
	if err == nil && code != 0 {
		err = fmt.Errorf("tanistctl %v: exit status %d: %s", args, code, out)
	}
	return out, err
}

// others returns the members that are neither the target nor the leader.
func (s *scenario) others() []*testcluster.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool {
		return n == s.target || n == s.leader
	})
}

// hit begins a fault that makes n unavailable until restore.
func (s *scenario) hit(ctx context.Context, n *testcluster.Node, f fault.Fault) error {
	s.unavailable, s.ends = append(s.unavailable, n), append(s.ends, fault.Sequence(f.End))
	return f.Begin(ctx, n)
}

// restore ends the faults.
func (s *scenario) restore(ctx context.Context) (err error) {
	for i, end := range slices.Backward(s.ends) {
		err = errors.Join(err, end(ctx, s.unavailable[i]))
	}
	return errors.Join(err, fault.StartAgents(s.Nodes...))
}
