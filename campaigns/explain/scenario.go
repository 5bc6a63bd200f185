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
)

// scenario is the cluster, and the roles of its nodes in the current fault.
type scenario struct {
	*testcluster.Cluster
	leader      *testcluster.Node // when the fault began
	target      *testcluster.Node
	unavailable []*testcluster.Node // nodes that cannot lead and are not queried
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
	play, ok := actionsByFault[f.Name]
	if !ok {
		return explanation, nil, errors.New("nobody knows how to play it")
	}
	faultCtx, cancel := harness.WithTimeout(ctx, faultTimeout)
	defer cancel()
	if s.leader, err = s.WaitHealthy(faultCtx); err != nil {
		return explanation, nil, err
	}
	s.target, s.unavailable = s.leader, nil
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

// restore undoes every possible fault.
func (s *scenario) restore(ctx context.Context) error {
	errs := []error{s.Store.Thaw()}
	for _, n := range s.Nodes {
		errs = append(errs, n.Heal())
		_ = n.ThawHost()  // it may not be frozen
		_ = n.ThawAgent() // it may not run
		if !n.Running() {
			errs = append(errs, n.Start())
		}
	}
	return errors.Join(errs...)
}
