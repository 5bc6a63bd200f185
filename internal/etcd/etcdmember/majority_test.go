package etcdmember

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
	"github.com/tanist-ha/tanist/ha"
)

func TestMajorityWithoutTheLeader(t *testing.T) {
	up, down := members.Member{Healthy: true}, members.Member{Name: "witness"}
	learner := members.Member{Healthy: true, Learner: true}
	for name, tc := range map[string]struct {
		others []members.Member
		want   string // a part of the finding; empty: none
	}{
		"three":                {[]members.Member{up, up}, ""},
		"three, one down":      {[]members.Member{up, down}, "of its 3 members, these are down: witness"},
		"five, one down":       {[]members.Member{up, up, up, down}, ""},
		"four, one down":       {[]members.Member{up, up, down}, "of its 4 members"},
		"two":                  {[]members.Member{up}, "add a member, or a witness"},
		"a learner has no say": {[]members.Member{up, learner}, "a new member has no vote"},
	} {
		found := judgeMajority("n1", tc.others)
		if (len(found) == 0) != (tc.want == "") || !strings.Contains(fmt.Sprint(found), tc.want) {
			t.Errorf("%s: %v, want %q", name, found, tc.want)
		}
	}
}

func TestElectionTooSlowForTTL(t *testing.T) {
	for _, tc := range []struct {
		ttl, election time.Duration
		want          int
	}{
		{3 * time.Second, 0, 1},
		{3 * time.Second, 500 * time.Millisecond, 0},
		{5 * time.Second, 0, 0},
		{5 * time.Second, 2 * time.Second, 1},
	} {
		if found := judgeElection(&ha.Status{Settings: ha.Settings{TTL: tc.ttl}}, tc.election); len(found) != tc.want {
			t.Errorf("ttl %s, election timeout %s: %v", tc.ttl, tc.election, found)
		}
	}
}

func TestLearnerReportsItsLostVoter(t *testing.T) {
	voter := members.Member{Name: "n1", ClientURLs: []string{"http://other"}}
	found := judgeOutage("n2", true, []members.Member{voter})
	if !strings.Contains(fmt.Sprint(found), "its only voting member does not answer: n1") {
		t.Errorf("without the voter: %v", found)
	}
	voter.Version = "3"
	if found := judgeOutage("n2", true, []members.Member{voter}); len(found) > 0 {
		t.Errorf("while the voter elects itself: %v", found)
	}
}

//evidence:wrong-setting
func TestLostMajority(t *testing.T) {
	urls := []string{"http://other"}
	silent, leaderless := members.Member{Name: "n2", ClientURLs: urls}, members.Member{Version: "3", ClientURLs: urls}
	healthy, learner := leaderless, leaderless
	healthy.Healthy, learner.Learner = true, true
	for name, tc := range map[string]struct {
		others []members.Member
		want   string // a part of the finding; empty: none
	}{
		"two of three are lost":   {[]members.Member{silent, silent}, "of its 3 members, these do not answer: n2, n2"},
		"an election":             {[]members.Member{silent, leaderless}, ""},
		"half is no majority":     {[]members.Member{silent, silent, leaderless}, "of its 4 members"},
		"another knows a leader":  {[]members.Member{silent, silent, silent, healthy}, ""},
		"a learner has no say":    {[]members.Member{silent, learner}, "of its 2 members"},
		"the others are not up":   {[]members.Member{{Name: "n2"}, {Name: "n3"}}, ""},
		"one member has no peers": {nil, ""},
	} {
		found := judgeOutage("n1", false, tc.others)
		if (len(found) == 0) != (tc.want == "") || !strings.Contains(fmt.Sprint(found), tc.want) {
			t.Errorf("%s: %v, want %q", name, found, tc.want)
		}
	}
}
