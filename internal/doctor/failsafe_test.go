package doctor

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

func TestLeaderInFailsafeModeIsNotDenied(t *testing.T) {
	c := dcs.Cluster{Members: []dcs.Member{running("b")}}
	for isActive, want := range map[bool]string{true: "failsafe mode", false: "the cluster has no leader"} {
		answers := map[string]ha.PeerAnswer{"b": {Reachable: true, FailsafeActive: isActive}}
		check, _ := checkCandidates(c, ha.DefaultSettings(), answers)
		if got := check.Findings[0].Message; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
