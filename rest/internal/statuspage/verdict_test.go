package statuspage

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
)

func TestVerdictAdvisesNoRecoveryWhileAMemberHasTheStore(t *testing.T) {
	self := &ha.Status{Name: "a", Findings: []finding.Finding{finding.New(finding.StoreMajorityLost, "a", "lost")}}
	for name, tc := range map[string]struct {
		other ha.PeerAnswer
		want  bool
	}{
		"it is silent":       {ha.PeerAnswer{}, true},
		"it has no store":    {ha.PeerAnswer{Reachable: true, NoStore: true}, true},
		"it reads the store": {ha.PeerAnswer{Reachable: true}, false},
	} {
		s := Snapshot{Self: self, StoreProblem: "no leader", Answers: map[string]ha.PeerAnswer{"b": tc.other}}
		if v := verdictOf(s, nil, nil); strings.Contains(v.Remedy, "etcd recover") != tc.want {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
