package ownrule

import (
	"slices"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// play runs commands on a simulated cluster, and returns the output of the last one.
func play(t *testing.T, rules *ha.Rulebook, lines ...string) (out string) {
	t.Helper()
	story := hatest.NewStory(hatest.Options{Nodes: 3, Rules: rules})
	for _, line := range lines {
		var err error
		if out, err = story.Do(line); err != nil {
			t.Fatal(err)
		}
		t.Logf("%s\n%s", line, out)
	}
	return out
}

func TestPreferRegion(t *testing.T) {
	seoul, err := PreferRegion("seoul")
	if err != nil {
		t.Fatal(err)
	}
	setup := []string{
		"tag b region busan",
		"tag c region seoul",
		"start a",
		"advance 10s",
		"start b",
		"start c",
		"advance 30s",
	}
	for _, c := range []struct {
		name   string
		rules  *ha.Rulebook
		faults []string
		leader string
	}{
		{"without the rule", nil, []string{"kill host a"}, "b"},
		{"the region leads", seoul, []string{"kill host a"}, "c"},
		{"the region is down, too", seoul, []string{"kill host c", "kill host a"}, "b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines := slices.Concat(setup, c.faults, []string{"advance 60s", "status"})
			if out := play(t, c.rules, lines...); !strings.HasPrefix(out, "leader key: "+c.leader+"\n") {
				t.Errorf("%s should lead:\n%s", c.leader, out)
			}
		})
	}
}
