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

func TestVerdictWarnsIfCommitsWouldWaitAfterAFailover(t *testing.T) {
	f := healthy("a", "b", "c").synchronous("on", "b", 0).
		config(`{"synchronous_mode":true,"synchronous_mode_strict":true}`)
	if v := f.report().Verdict; v.Level != OK {
		t.Errorf("with two standbys: %+v", v)
	}
	v := f.tag("c", "nosync", true).report().Verdict
	if v.Level != Warning || !strings.Contains(strings.Join(v.Reasons, " "), "all commits would wait") {
		t.Errorf("with one that can be synchronous: %+v", v)
	}
}

func TestVerdictKnowsStrictModeThatIsSetInGo(t *testing.T) {
	f := healthy("a", "b").synchronous("on", "b", 0)
	f.key("a").TanistSettings = `{"synchronous_mode_strict":true}`
	if v := f.report().Verdict; !strings.Contains(strings.Join(v.Reasons, " "), "all commits would wait") {
		t.Errorf("with one standby: %+v", v)
	}
}
