//go:build linux

package accidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/tanist-ha/tanist/internal/testing/harness"
	"github.com/tanist-ha/tanist/internal/testing/testcluster"
)

var generatedSecret = regexp.MustCompile(`(?m)^  secret: "?([^"\s]+)`)

// embeddedEtcd returns a client of the etcd that the agents run with their generated files.
func (s *scenario) embeddedEtcd() (*testcluster.EmbedEtcd, error) {
	file, err := os.ReadFile(filepath.Join(s.primary.Dir, generatedFile))
	if err != nil {
		return nil, err
	}
	etcd, isEmbedded := s.Store.(*testcluster.EmbedEtcd)
	secret := generatedSecret.FindSubmatch(file)
	if !isEmbedded || secret == nil {
		return nil, errors.New("the cluster has no embedded etcd with a tls.secret")
	}
	return etcd, etcd.UseSecret(string(secret[1]))
}

// placeEtcdLeader moves etcd's leader into the site that will be lost, which is the worst place for
// it. If the primary is in that site too, its agent has to move the leader out again.
func (s *scenario) placeEtcdLeader(ctx context.Context) error {
	etcd, err := s.embeddedEtcd()
	if err != nil {
		return err
	}
	inside, _ := s.split()
	to := inside[len(inside)-1] // not the primary, unless that is alone in its site
	if err := testcluster.Await(ctx, "etcd's leader on "+to.Name, func(ctx context.Context) error {
		return etcd.MoveLeader(ctx, etcd.Addresses()[slices.Index(s.Nodes, to)])
	}); err != nil || s.cell.target == hasStandbys {
		return err
	}
	// The agent may have made a transfer during the set-up, and then pauses for two ttls or four.
	limited, cancel := harness.WithTimeout(ctx, 5*s.ttl())
	defer cancel()
	err = testcluster.Await(limited, "etcd's leader outside the primary's site", func(ctx context.Context) error {
		i, err := etcd.Leader(ctx)
		if err == nil && slices.Contains(inside, s.Nodes[i]) {
			return fmt.Errorf("it is %s", s.Nodes[i].Name)
		}
		return err
	})
	if err != nil {
		s.fail("%v", err) // the cell goes on, and shows what that costs
	}
	return nil
}

// noteEtcdLeader records where etcd's leader is just before the accident. A cell that keeps its
// primary is there to lose etcd's leader, so the leader must have stayed in the site.
func (s *scenario) noteEtcdLeader(ctx context.Context) error {
	leader, err := s.checkEtcd(ctx)
	i := slices.IndexFunc(s.Nodes, func(n *testcluster.Node) bool { return n.Name == leader })
	if i < 0 {
		return errors.Join(errors.New("etcd has no leader"), err)
	}
	site := s.siteOf(s.Nodes[i])
	s.note("etcd's leader in %s", site)
	if s.cell.target == hasStandbys && site != s.cell.lostSite {
		return fmt.Errorf("etcd's leader has left %s, although the primary is not there", s.cell.lostSite)
	}
	return nil
}

// checkNotDemoted fails if the primary has been stopped or demoted since the accident began, even
// if it has become the primary again.
func (s *scenario) checkNotDemoted() error {
	if pid, _ := s.primary.Postmaster(); pid != s.postmaster {
		return fmt.Errorf("the primary's postmaster was %d, and is %d", s.postmaster, pid)
	}
	return nil
}
