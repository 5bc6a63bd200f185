package embedetcd_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd"
)

func mustNotStart(t *testing.T, cfg embedetcd.Config, why string) {
	t.Helper()
	s, err := embedetcd.Start(within(t, testTimeout), cfg)
	if err == nil {
		stop(t, s)
	}
	if !strings.Contains(fmt.Sprint(err), why) {
		t.Fatalf("want %q, got %v", why, err)
	}
}

// The member sees the winner's claim once, and does not find the winner again.
func TestEmptyMemberGivesWayPermanently(t *testing.T) {
	for name, claim := range map[string]string{
		"first by name": `{"Name":"a","StartID":"1","IsEmpty":true}`,
		"with data":     `{"Name":"z","StartID":"1"}`,
	} {
		t.Run(name, func(t *testing.T) {
			cfg := joinedConfigs(t, 1)[0]
			var wasSeen atomic.Bool
			winner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/tanist/recovering" || wasSeen.Swap(true) {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				fmt.Fprint(w, claim)
			}))
			defer winner.Close()
			cfg.InitialCluster = append(cfg.InitialCluster, embedetcd.Peer{Name: "winner", URL: winner.URL})
			mustNotStart(t, cfg, "is recovering the DCS too")
			mustHaveWaited(t, startUntilWaiting(t, cfg, "winner does not answer"))
		})
	}
}

// decideAfterMove returns two stopped members. The second has moved, and has decided to recover.
func decideAfterMove(t *testing.T) (first, moved embedetcd.Config) {
	t.Helper()
	configs := joinedConfigs(t, 3)
	voter, learner := startOne(t, configs[0]), startOne(t, configs[1])
	stop(t, learner)
	stop(t, voter)
	moved = configs[2]
	moved.Name, moved.DataDir, moved.MembersFile = "m1", configs[1].DataDir, configs[1].MembersFile
	moved.InitialCluster[1].Name = "m1"
	if err := (embedetcd.MovedMember{Config: moved}).Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	return configs[0], moved
}

// reinstall bootstraps a cluster that cannot name the one that it replaces.
func reinstall(t *testing.T, cfg embedetcd.Config, name string) *embedetcd.Server {
	t.Helper()
	removeAll(t, cfg.DataDir, cfg.MembersFile)
	if err := embedetcd.PermitBootstrap(cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	cfg.Name, cfg.InitialCluster = name, []embedetcd.Peer{{Name: name, URL: cfg.InitialCluster[0].URL}}
	return startOne(t, cfg)
}

func TestRecoveryGivesWayToReinstalledMember(t *testing.T) {
	first, moved := decideAfterMove(t)
	winner := reinstall(t, first, "m0")
	_, err := embedetcd.MovedMember{Config: moved}.CheckRecovery(t.Context())
	if !strings.Contains(fmt.Sprint(err), "may have replaced") {
		t.Errorf("a second recovery must be refused: %v", err)
	}
	startOne(t, moved)
	awaitMembers(t, winner, are("m0 (m1)"))
}

func TestRecoveryBesideAnotherCluster(t *testing.T) {
	first, moved := decideAfterMove(t)
	sameToken := reinstall(t, first, "stranger")
	mustNotStart(t, moved, "may have replaced")
	stop(t, sameToken)

	first.Token = "another"
	reinstall(t, first, "m0")
	awaitMembers(t, startOne(t, moved), are("m1"))
}
