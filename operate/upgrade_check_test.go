package operate

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/upgrade"
)

// The leader is a, and d cascades from c.
func TestChoiceOfTheKeeper(t *testing.T) {
	const strict = `{"synchronous_mode": true, "synchronous_mode_strict": true}`
	for name, c := range map[string]struct{ config, noSync, want string }{
		"d keeps its upstream":             {`{}`, "", "b"},
		"c can be the synchronous standby": {strict, "", "b"},
		"d cannot take the place of b":     {strict, "c", "c"},
	} {
		members := make([]switchMember, 4)
		for i := range members {
			m := &members[i]
			m.Name = string(rune('a' + i))
			m.answer.Tags.NoSync, m.answer.Tags.NoFailover = m.Name == c.noSync, m.Name == "d"
		}
		members[3].Data.Tags = map[string]any{"replicatefrom": "c"}
		k := upgradeCheck{keys: dcs.Cluster{Leader: &dcs.Leader{Name: "a"}, Config: &dcs.Config{Raw: []byte(c.config)}}}
		if k.assignParts(members); k.plan.Keeper != c.want {
			t.Errorf("%s: the keeper is %q, want %s", name, k.plan.Keeper, c.want)
		}
	}
}

func TestChecksumsCountOnlyIfTheyWereRead(t *testing.T) {
	for want, problems := range map[string][]upgrade.Problem{
		"b has none": nil, "b: no binaries": {{Text: "no binaries"}},
	} {
		k := upgradeCheck{plan: UpgradePlan{Leader: "a"}, asked: []dcs.Member{{Name: "a"}, {Name: "b"}}}
		k.completePlan(map[string]upgrade.Status{
			"a": {Report: upgrade.Report{From: 15, Checksums: true}},
			"b": {Report: upgrade.Report{From: 15, Problems: problems}},
		})
		if len(k.refusals) != 1 || !strings.Contains(k.refusals[0].Error(), want) {
			t.Errorf("got %v, want only %q", k.refusals, want)
		}
	}
}
