package embedetcd_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/servertest"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// joinedConfigs are n members as tanist init and tanist join configure them, if all join the first.
// That one may bootstrap once.
func joinedConfigs(t *testing.T, n int) []embedetcd.Config {
	t.Helper()
	servertest.SkipIfShort(t)
	t.Parallel()
	configs, err := embedetcd.Local(n, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range configs {
		c := &configs[i]
		c.MembersFile, c.Existing, c.AvoidTwoVoters = c.DataDir+".members", true, true
		c.InitialCluster = slices.Compact([]embedetcd.Peer{c.InitialCluster[0], c.InitialCluster[i]})
	}
	if err := embedetcd.PermitBootstrap(configs[0].DataDir); err != nil {
		t.Fatal(err)
	}
	return configs
}

func startOne(t *testing.T, cfg embedetcd.Config) *embedetcd.Server {
	t.Helper()
	return startAll(t, []embedetcd.Config{cfg})[0]
}

func client(t *testing.T, servers ...*embedetcd.Server) *etcd3.Backend {
	t.Helper()
	cfg := etcd3.Config{InOrder: true}
	for _, s := range servers {
		cfg.Endpoints = append(cfg.Endpoints, s.Endpoints()...)
	}
	return open(t, cfg)
}

// are matches healthy members by their names, with a learner's in parentheses: "m0 (m1)".
func are(want string) func([]members.Member) bool {
	return func(all []members.Member) bool {
		var names []string
		for _, m := range all {
			switch {
			case !m.Healthy:
				return false
			case m.Learner:
				names = append(names, "("+m.Name+")")
			default:
				names = append(names, m.Name)
			}
		}
		return strings.Join(names, " ") == want
	}
}

func claim(t *testing.T, s *embedetcd.Server) {
	t.Helper()
	if err := s.ClaimVote(within(t, testTimeout)); err != nil {
		t.Fatal(err)
	}
}

// awaitRejoining waits until s gives up its vote, and starts it again.
func awaitRejoining(t *testing.T, s *embedetcd.Server, cfg embedetcd.Config) *embedetcd.Server {
	t.Helper()
	select {
	case <-s.Done():
	case <-within(t, testTimeout).Done():
	}
	if !errors.Is(s.Err(), embedetcd.ErrRejoining) {
		t.Fatalf("%s has ended with %v", cfg.Name, s.Err())
	}
	stop(t, s)
	return startOne(t, cfg)
}

//evidence:partition
func TestEitherOfTwoMembersMayBeLost(t *testing.T) {
	configs := joinedConfigs(t, 3)
	first := startOne(t, configs[0])
	second := startOne(t, configs[1])
	awaitMembers(t, first, are("m0 (m1)"))
	put(t, client(t, second, first), "/k", "the learner's refusal is no failure")
	awaitCheck(t, second, "has a majority")

	stop(t, second)
	put(t, client(t, first), "/k", "written without the second")

	second = startOne(t, configs[1])
	stop(t, first)
	decideRecovery(t, second)
	second = startOne(t, configs[1])
	if got := get(t, client(t, second), "/k"); got != "written without the second" {
		t.Fatalf("the recovered learner has %q", got)
	}

	// Each of these replays the log of the recovery. The first was a majority by itself.
	startOne(t, configs[0])
	awaitMembers(t, second, are("(m0) m1"))
	startOne(t, configs[2])
	awaitMembers(t, second, are("m0 m1 m2"))
}

// The learner has got its copy as a snapshot, and the recovery is repeated as after a crash.
func TestRecoveryOnLearnerWithSnapshot(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	first := startOne(t, configs[0])
	var writers sync.WaitGroup
	for w := range 100 {
		writers.Go(func() {
			for range 110 { // etcd takes a snapshot after 10,000 entries
				if err := first.RecordAgent(t.Context(), members.Agent{Name: fmt.Sprint(w)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	put(t, client(t, first), "/k", "v")
	second := startOne(t, configs[1])
	if got, _ := filepath.Glob(filepath.Join(configs[1].DataDir, "member", "snap", "*.snap")); len(got) == 0 {
		t.Fatal("the learner has received no snapshot")
	}
	stop(t, first)
	decideRecovery(t, second)
	file := filepath.Join(configs[1].DataDir, "member", "tanist.recovering")
	decision, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	stop(t, startOne(t, configs[1]))
	if err := os.WriteFile(file, decision, 0o600); err != nil {
		t.Fatal(err)
	}
	second = startOne(t, configs[1])
	if got := get(t, client(t, second), "/k"); got != "v" {
		t.Fatalf("the recovered learner has %q", got)
	}
	startOne(t, configs[0])
	awaitMembers(t, second, are("(m0) m1"))
}

// The first member's file lists only itself, so it finds the other by the saved list.
func TestVoteFollowsTheClaim(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	servers := []*embedetcd.Server{startOne(t, configs[0]), startOne(t, configs[1])}
	put(t, client(t, servers[0]), "/k", "v")
	for _, to := range []int{1, 0, 1} {
		claim(t, servers[to])
		servers[1-to] = awaitRejoining(t, servers[1-to], configs[1-to])
		awaitMembers(t, servers[to], are([]string{"m0 (m1)", "(m0) m1"}[to]))
	}
	stop(t, servers[0])
	if got := get(t, client(t, servers[1]), "/k"); got != "v" {
		t.Errorf("the voter has %q", got)
	}
	if old, _ := filepath.Glob(filepath.Join(configs[0].DataDir, "member.*")); len(old) != 1 {
		t.Errorf("former data pile up: %v", old)
	}
}

//evidence:partition may-skip
func TestConcurrentJoinsAndShrinking(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 4)
	first := startOne(t, configs[0])
	claim(t, first)
	others := startAll(t, configs[1:])
	all := awaitMembers(t, first, are("m0 m1 m2 m3"))

	cluster, err := members.Open(first.Endpoints(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	for _, i := range []int{3, 2} {
		stop(t, others[i-1])
		if _, err := cluster.RemoveIfMember(within(t, testTimeout), "", all[i].Name); err != nil {
			t.Fatal(err)
		}
	}
	second := awaitRejoining(t, others[0], configs[1])
	awaitMembers(t, first, are("m0 (m1)"))
	stop(t, second)
	put(t, client(t, first), "/k", "written without the second")
}

func TestSilentLearnerBlocksNobody(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 3)
	first := startOne(t, configs[0])
	stop(t, startOne(t, configs[1]))
	startOne(t, configs[2])
	awaitMembers(t, first, are("m0 (m2)"))
	startOne(t, configs[1]) // it was not removed by an operator
	awaitMembers(t, first, are("m0 m1 m2"))
}

// The third host fails just after it was added, when the second already has its vote.
func TestSecondVoterGivesUpOnLostJoiner(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	first, second := startOne(t, configs[0]), startOne(t, configs[1])
	cluster, err := members.Open(first.Endpoints(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	ctx := within(t, testTimeout)
	if err := cluster.Promote(ctx, awaitMembers(t, first, are("m0 (m1)"))[1].ID); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, first, func([]members.Member) bool { // etcd refuses during the first five seconds
		_, _, err := cluster.AddLearner(ctx, []string{"http://" + servertest.FreeAddress(t)})
		return err == nil
	})
	claim(t, first)
	awaitRejoining(t, second, configs[1])
	awaitMembers(t, first, are("m0 (m1)"))
}

func TestUnreachableJoinerGetsNobodyPromoted(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 3)
	first := startOne(t, configs[0])
	startOne(t, configs[1])
	third := configs[2]
	third.AdvertisePeerURLs = []string{"http://" + servertest.FreeAddress(t)}
	third.InitialCluster = []embedetcd.Peer{third.InitialCluster[0], {Name: "m2", URL: third.AdvertisePeerURLs[0]}}
	mustHaveWaited(t, startUntilWaiting(t, third, "m1 cannot reach this member"))
	awaitMembers(t, first, are("m0 (m1)"))
}

// An initial cluster of two has always meant two voters, also after one of them has joined again.
func TestBootstrappedPairKeepsBothVotes(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	configs, err := embedetcd.Local(2, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	configs[0].AvoidTwoVoters, configs[1].AvoidTwoVoters = true, true
	servers := startAll(t, configs)
	stop(t, servers[1])
	decideRecovery(t, servers[0])
	first := startOne(t, configs[0])
	claim(t, first)
	startOne(t, configs[1])
	awaitMembers(t, first, are("m0 m1"))
}
