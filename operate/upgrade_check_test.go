package operate

import (
	"testing"

	"github.com/tanist-ha/tanist/dcs"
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
