package embedetcd_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/dcs/etcd3"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// awaitCheck waits until CheckRecovery fails with want, or passes if that is empty. A member takes
// an election timeout to notice that its leader is gone.
func awaitCheck(t *testing.T, s *embedetcd.Server, want string) {
	t.Helper()
	ctx := within(t, testTimeout)
	for {
		_, err := s.CheckRecovery(ctx)
		if want == "" && err == nil || want != "" && err != nil && strings.Contains(err.Error(), want) {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("want %q, got %v", want, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// decideRecovery leaves s stopped, as after a crash that follows the decision.
func decideRecovery(t *testing.T, s *embedetcd.Server) {
	t.Helper()
	awaitCheck(t, s, "")
	if err := s.Recover(within(t, testTimeout)); err != nil || !errors.Is(s.Err(), embedetcd.ErrRecovering) {
		t.Fatalf("%v; it has ended with %v", err, s.Err())
	}
	stop(t, s)
}

// Two of five members survive. Two of the dropped ones return together.
//
//evidence:partition may-skip
func TestRecovery(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	configs, servers := bootstrapCluster(t, 5)
	store := open(t, etcd3.Config{Endpoints: servers[0].Endpoints()})
	put(t, store, "/service/a/tanist", `{"timeline":3}`)
	put(t, store, "/service/a/config", `{"timeline":3}`)
	get(t, store, "/service/a/config") // the survivor has it
	if err := servers[0].Recover(t.Context()); err == nil || !strings.Contains(err.Error(), "has a majority") {
		t.Fatalf("with a majority: %v", err)
	}
	for _, s := range servers[2:] {
		stop(t, s)
	}
	awaitCheck(t, servers[0], "still answer: m1")
	awaitCheck(t, servers[1], "still answer: m0")
	stop(t, servers[1])
	decideRecovery(t, servers[0])

	// A crash just before the end of the recovery repeats all of its steps.
	file := filepath.Join(configs[0].DataDir, "member", "tanist.recovering")
	decision, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	stop(t, startAll(t, configs[:1])[0])
	if err := os.WriteFile(file, decision, 0o600); err != nil {
		t.Fatal(err)
	}
	survivor := startAll(t, configs[:1])[0]
	awaitMembers(t, survivor, healthy(1))
	awaitCheck(t, survivor, "has a majority")

	returned := startAll(t, configs[1:3])
	awaitMembers(t, survivor, healthy(3))
	stop(t, survivor) // its next start must drop nobody
	survivor = startAll(t, configs[:1])[0]
	awaitMembers(t, survivor, healthy(3))
	store = open(t, etcd3.Config{Endpoints: returned[1].Endpoints()})
	if got := get(t, store, "/service/a/config"); got != `{"timeline":3}` {
		t.Errorf("another key is %s", got)
	}
	if got := get(t, store, "/service/a/tanist"); !strings.HasSuffix(got, "3}") || len(got) <= len(`{"timeline":3}`) {
		t.Errorf("the reservation is %s, want 3 and a multiple of ten", got)
	}
}

// Two members recover without a link, and reserve different timelines.
func TestRecoveryOnTwoSurvivors(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	configs, servers := bootstrapCluster(t, 2)
	const key = "/service/a/tanist"
	put(t, open(t, etcd3.Config{Endpoints: servers[0].Endpoints()}), key, `{"timeline":3}`)
	for _, s := range servers {
		get(t, open(t, etcd3.Config{Endpoints: s.Endpoints()}), key)
	}
	stop(t, servers[1])
	decideRecovery(t, servers[0])
	second, err := embedetcd.Start(within(t, testTimeout), configs[1])
	if err != nil {
		t.Fatal(err)
	}
	decideRecovery(t, second)

	reserved := map[string]bool{}
	for i := range configs {
		s := startAll(t, configs[i:i+1])[0]
		reserved[get(t, open(t, etcd3.Config{Endpoints: s.Endpoints()}), key)] = true
		stop(t, s)
	}
	if !reserved[`{"timeline":13}`] || !reserved[`{"timeline":23}`] {
		t.Errorf("they have reserved %v", reserved)
	}
}

// The survivor crashes after its decision, and the lost members are back before it.
//
//evidence:partition may-skip
func TestInterruptedRecoveryGivesWay(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	configs, servers := bootstrapCluster(t, 3)
	stop(t, servers[1])
	stop(t, servers[2])
	decideRecovery(t, servers[0])

	alone, err := embedetcd.Start(within(t, testTimeout), configs[1])
	if err != nil {
		t.Fatal(err)
	}
	stopAfter(t, alone)
	s, err := embedetcd.Start(within(t, testTimeout), configs[0])
	if err == nil {
		stop(t, s)
	}
	if err == nil || !strings.Contains(err.Error(), "without a majority: m1") {
		t.Fatalf("beside one of the lost members: %v", err)
	}

	const key = "/service/a/config"
	put(t, open(t, etcd3.Config{Endpoints: startAll(t, configs[2:])[0].Endpoints()}), key, "newer")
	survivor := startAll(t, configs[:1])[0]
	awaitMembers(t, survivor, healthy(3))
	if got := get(t, open(t, etcd3.Config{Endpoints: survivor.Endpoints()}), key); got != "newer" {
		t.Errorf("what the returned members have written is %q", got)
	}
}

// The lost members are a majority, and know the survivor's new address only from their files.
func TestDroppedMembersFindAMovedSurvivor(t *testing.T) {
	tier.NeedAll(t)
	t.Parallel()
	configs, servers := bootstrapCluster(t, 3)
	stop(t, servers[1])
	stop(t, servers[2])
	decideRecovery(t, servers[0])
	stop(t, startOne(t, configs[0]))

	elsewhere, err := embedetcd.Local(1, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	configs[0].PeerURLs, configs[0].ClientURLs = elsewhere[0].PeerURLs, elsewhere[0].ClientURLs
	for i := range configs {
		configs[i].InitialCluster[0].URL = elsewhere[0].PeerURLs[0]
	}
	survivor := startOne(t, configs[0])
	if err := survivor.UpdateAddress(within(t, testTimeout)); err != nil {
		t.Fatal(err)
	}
	stop(t, survivor)

	// They find it down at first, and run their old majority until it is back.
	returned := startAll(t, configs[1:])
	survivor = startOne(t, configs[0])
	for _, s := range returned {
		select {
		case <-s.Done():
			stop(t, s)
		case <-within(t, testTimeout).Done():
			t.Fatal("a dropped member keeps running beside the survivor")
		}
	}
	startAll(t, configs[1:])
	awaitMembers(t, survivor, healthy(3))
}

// A clone of a silent member was recovered as a staging cluster, at an address that we still list.
func TestRecoveredCloneIsNoSurvivor(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	a, b := startOne(t, configs[0]), startOne(t, configs[1])
	put(t, client(t, a), "/k", "production")
	stop(t, b)
	stop(t, a)

	clone := configs[1]
	clone.DataDir, clone.MembersFile, clone.Token = filepath.Join(t.TempDir(), "clone"), "", "staging"
	elsewhere, err := embedetcd.Local(1, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	clone.PeerURLs, clone.ClientURLs = elsewhere[0].PeerURLs, elsewhere[0].ClientURLs
	clone.InitialCluster = []embedetcd.Peer{clone.InitialCluster[0], {Name: clone.Name, URL: clone.PeerURLs[0]}}
	if err := os.CopyFS(clone.DataDir, os.DirFS(configs[1].DataDir)); err != nil {
		t.Fatal(err)
	}
	if err := (embedetcd.MovedMember{Config: clone}).Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	put(t, client(t, startOne(t, clone)), "/k", "staging")
	configs[0].InitialCluster = clone.InitialCluster
	if got := get(t, client(t, startOne(t, configs[0])), "/k"); got != "production" {
		t.Errorf("production now has %q", got)
	}
}
