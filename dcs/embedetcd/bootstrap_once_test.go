package embedetcd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

func TestPermitIsUsedOnce(t *testing.T) {
	cfg := joinedConfigs(t, 1)[0]
	// A power cut has left a WAL without any member in it.
	stop(t, startOne(t, cfg))
	removeAll(t, filepath.Join(cfg.DataDir, "member"), cfg.MembersFile)
	if err := embedetcd.PermitBootstrap(cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(cfg.DataDir, "member"), 0o700); err != nil {
		t.Fatal(err)
	}
	w, err := wal.Create(nil, filepath.Join(cfg.DataDir, "member", "wal"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	stop(t, startOne(t, cfg))

	if err := embedetcd.PermitBootstrap(cfg.DataDir); !strings.Contains(fmt.Sprint(err), "has the data") {
		t.Errorf("a permit for a member with data: %v", err)
	}
	removeAll(t, filepath.Join(cfg.DataDir, "member"))
	mustHaveWaited(t, startUntilWaiting(t, cfg, "no member of a running cluster answers"))
}

// The host has lost everything but its file, which lists no other member.
func TestReinstalledFirstMemberFindsItsCluster(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 3)
	first := startOne(t, configs[0])
	put(t, client(t, first), "/k", "v")
	others := startAll(t, configs[1:])
	awaitMembers(t, first, are("m0 m1 m2"))
	stop(t, first)
	removeAll(t, configs[0].DataDir, configs[0].MembersFile)

	first = startOne(t, configs[0])
	awaitMembers(t, others[0], are("m0 m1 m2"))
	if got := get(t, client(t, first), "/k"); got != "v" {
		t.Errorf("it has %q", got)
	}
}

// All hosts are reinstalled, and begin again on one that the first member's file does not list.
func TestFirstMemberFollowsBootstrapElsewhere(t *testing.T) {
	configs := joinedConfigs(t, 2)
	removeAll(t, configs[0].DataDir)
	if err := embedetcd.PermitBootstrap(configs[1].DataDir); err != nil {
		t.Fatal(err)
	}
	second := startOne(t, configs[1])
	startOne(t, configs[0])
	awaitMembers(t, second, are("(m0) m1"))
}

// The first host is off during a recovery on a host that does not know which cluster it replaces.
// The recovered member is restarted, so the first host has only its saved member list to go by.
func TestFirstMemberReturnsAfterRecoveryWithoutSavedList(t *testing.T) {
	configs := joinedConfigs(t, 2)
	first, second := startOne(t, configs[0]), startOne(t, configs[1])
	awaitMembers(t, first, are("m0 (m1)"))
	stop(t, second)
	stop(t, first)
	removeAll(t, configs[0].DataDir, configs[1].DataDir, configs[1].MembersFile)
	if err := embedetcd.PermitBootstrap(configs[1].DataDir); err != nil {
		t.Fatal(err)
	}
	stop(t, startOne(t, configs[1]))
	second = startOne(t, configs[1])

	_, err := embedetcd.CheckBootstrap(within(t, testTimeout), configs[0])
	if !strings.Contains(fmt.Sprint(err), "m1 is running etcd") {
		t.Fatalf("a second recovery must be refused: %v", err)
	}
	startOne(t, configs[0])
	awaitMembers(t, second, are("(m0) m1"))
}

// Two members have lost their data, and the third returns with its own after they have begun again.
func TestBootstrapAfterLossOfData(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 3)
	servers := append(startAll(t, configs[:1]), startAll(t, configs[1:])...)
	awaitMembers(t, servers[0], are("m0 m1 m2"))
	stop(t, servers[1])
	removeAll(t, configs[1].DataDir)
	stop(t, servers[0])
	removeAll(t, configs[0].DataDir)
	ctx := within(t, testTimeout)
	if _, err := embedetcd.CheckBootstrap(ctx, configs[1]); !strings.Contains(fmt.Sprint(err), "m2 is running etcd") {
		t.Fatalf("beside a member with data: %v", err)
	}
	stop(t, servers[2])

	giveUp := startUntilWaiting(t, configs[0], "was a member too")
	silent, err := embedetcd.CheckBootstrap(ctx, configs[1])
	if err != nil || len(silent) != 1 || silent[0].Name != "m2" {
		t.Fatalf("these may have data: %v, %v", silent, err)
	}
	mustHaveWaited(t, giveUp)
	if err := embedetcd.PermitBootstrap(configs[1].DataDir); err != nil {
		t.Fatal(err)
	}
	second := startOne(t, configs[1])
	startOne(t, configs[0])
	startOne(t, configs[2])
	awaitMembers(t, second, are("m0 m1 m2"))
}
