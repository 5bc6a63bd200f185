package setup

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs/embedetcd/members"
)

func TestNamesTheMemberThatBlocksAJoin(t *testing.T) {
	for name, c := range map[string]struct {
		other members.Member
		want  string
	}{
		"a voter is down":   {members.Member{Name: "node2"}, "remove-member node2"},
		"a learner is down": {members.Member{Name: "node2", Learner: true}, "node3 is joining"},
		"it is replaced":    {members.Member{Name: "node3"}, "node3 is joining"},
	} {
		all := []members.Member{{Name: "node1", Healthy: true}, c.other}
		if got := whyNotJoined("node3", all); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
