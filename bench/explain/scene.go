//go:build linux

package explain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/bench/internal/harness"
	"github.com/tanist-ha/tanist/internal/testing/causes"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

// scene is the cluster that the faults are played on.
type scene struct {
	*testcluster.Cluster
	leader *testcluster.Node // when the fault began
	hit    *testcluster.Node
	away   []*testcluster.Node // who cannot lead, and is not asked
}

// How long things may take. These are safety nets for a loaded machine.
const (
	patience = 4 * time.Minute
	telling  = 90 * time.Second // until the cause is named
)

// build starts a cluster in which each member has a server of the store for itself, so that one
// alone can lose the store.
func build(ctx context.Context, env *harness.Env, keep bool) (*scene, error) {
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
	return &scene{Cluster: c}, nil
}

// play plays one fault on a healthy cluster, asks for the cause, and brings the cluster back. wrong
// says what was not named.
func (s *scene) play(ctx context.Context, f causes.Fault) (told causes.Told, wrong, err error) {
	play, ok := acts[f.Name]
	if !ok {
		return told, nil, errors.New("nobody knows how to play it")
	}
	healing, cancel := harness.WithTimeout(ctx, patience)
	defer cancel()
	if s.leader, err = s.WaitHealthy(healing); err != nil {
		return told, nil, err
	}
	s.hit, s.away = s.leader, nil
	if strings.HasPrefix(f.Name, "standby-") {
		s.hit = s.others()[0]
	}
	if err := play(healing, s); err != nil {
		return told, nil, errors.Join(err, s.restore(ctx))
	}
	asking, cancel := context.WithTimeout(ctx, telling)
	defer cancel()
	leader, err := s.WaitLeader(asking, s.away...)
	if err != nil {
		return told, nil, errors.Join(err, s.restore(ctx))
	}
	told, wrong = f.Check(asking, s.ask, s.hit.Name, leader.Name)
	return told, wrong, s.restore(ctx)
}

// ask runs tanistctl with the configuration of a member that is still there.
func (s *scene) ask(ctx context.Context, args ...string) (string, error) {
	survivor := s.others()[0]
	for _, n := range s.Nodes {
		if n != s.hit && !slices.Contains(s.away, n) {
			survivor = n
		}
	}
	out, code, err := s.Run(ctx, append([]string{s.Programs.Tanistctl(), "-c", survivor.ConfigFile}, args...)...)
	if err == nil && code != 0 {
		err = fmt.Errorf("tanistctl %v: exit status %d: %s", args, code, out)
	}
	return out, err
}

// others are the members that are neither hit nor lead.
func (s *scene) others() []*testcluster.Node {
	return slices.DeleteFunc(slices.Clone(s.Nodes), func(n *testcluster.Node) bool { return n == s.hit || n == s.leader })
}

// restore undoes whatever was done.
func (s *scene) restore(ctx context.Context) error {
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
