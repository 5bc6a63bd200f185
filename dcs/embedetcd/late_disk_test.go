package embedetcd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
	"github.com/tanist-ha/tanist/internal/testing/tier"
)

// unmount hides a stopped member's data, and returns a function that brings it back.
func unmount(t *testing.T, cfg embedetcd.Config) (mount func()) {
	t.Helper()
	disk := cfg.DataDir + ".disk"
	if err := os.Rename(cfg.DataDir, disk); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		removeAll(t, cfg.DataDir)
		if err := os.Rename(disk, cfg.DataDir); err != nil {
			t.Fatal(err)
		}
	}
}

// replaceVoter lets the only voter of two members boot without its disk, and join the other one
// after recovery has run on that. It returns with the disk back, and the former voter stopped.
func replaceVoter(t *testing.T, configs []embedetcd.Config, recovery func(*embedetcd.Server)) *embedetcd.Server {
	t.Helper()
	first, second := startOne(t, configs[0]), startOne(t, configs[1])
	put(t, client(t, first), "/k", "former")
	stop(t, first)
	mount := unmount(t, configs[0])
	recovery(second)
	second = startOne(t, configs[1])
	put(t, client(t, second), "/k", "current")
	stop(t, startOne(t, configs[0]))
	mount()
	return second
}

func TestLateDiskOfRejoinedMember(t *testing.T) {
	configs := joinedConfigs(t, 2)
	first := startOne(t, configs[0])
	stop(t, startOne(t, configs[1]))
	mount := unmount(t, configs[1])
	stop(t, startOne(t, configs[1]))
	mount()
	startOne(t, configs[1])
	awaitMembers(t, first, are("m0 (m1)"))
}

// The voter's former data is a majority by itself, and must never run again.
func TestLateDiskOfReplacedVoter(t *testing.T) {
	for _, isAllLost := range []bool{false, true} {
		t.Run(fmt.Sprint("all data lost=", isAllLost), func(t *testing.T) {
			configs := joinedConfigs(t, 2)
			second := replaceVoter(t, configs, func(s *embedetcd.Server) {
				if !isAllLost {
					decideRecovery(t, s)
					return
				}
				stop(t, s)
				permitAfterLoss(t, configs[1])
			})
			earlier := filepath.Join(configs[0].DataDir, "member.dropped-1")
			if err := os.Mkdir(earlier, 0o700); err != nil {
				t.Fatal(err)
			}
			first := startOne(t, configs[0])
			if got := get(t, client(t, first, second), "/k"); got != "current" {
				t.Fatalf("there is a second DCS, which has %q", got)
			}
			awaitMembers(t, second, are("(m0) m1"))
			if kept, _ := filepath.Glob(filepath.Join(configs[0].DataDir, "member.dropped-*")); len(kept) != 2 {
				t.Errorf("data that the cluster may lack was deleted: only %v is left", kept)
			}
		})
	}
}

// The new cluster does not know which one it has replaced, so the operator has to choose.
func TestLateDiskOfForgottenCluster(t *testing.T) {
	tier.NeedAll(t)
	configs := joinedConfigs(t, 2)
	configs[0].InitialCluster = configs[1].InitialCluster // its saved list is about the former cluster
	replaceVoter(t, configs, func(s *embedetcd.Server) {
		stop(t, s)
		removeAll(t, configs[1].MembersFile)
		permitAfterLoss(t, configs[1])
	})
	if err := embedetcd.CheckNotRemoved(within(t, testTimeout), configs[0]); err != nil {
		t.Errorf("its agent would exit: %v", err)
	}
	s, err := embedetcd.Start(within(t, testTimeout), configs[0])
	if err == nil {
		stopAfter(t, s)
	}
	if !strings.Contains(fmt.Sprint(err), "another member at this address") {
		t.Errorf("the start of a second DCS has returned %v", err)
	}
}

func permitAfterLoss(t *testing.T, cfg embedetcd.Config) {
	t.Helper()
	removeAll(t, cfg.DataDir)
	if err := embedetcd.PermitBootstrap(cfg.DataDir); err != nil {
		t.Fatal(err)
	}
}
