package hatest

import (
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

// stopMutants break what follows an orderly stop.
var stopMutants = []mutant{
	{"what is left to archive is forgotten", func(t *testing.T) Options {
		return Options{Profile: Lingering, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"follow.archive": alwaysPass,
		})}
	}},
	{"a leader does not try its previous settings", func(*testing.T) Options {
		return Options{Profile: Planned, Mutant: Mutant{View: func(v *ha.View) {
			if v.Local.StartFailures == 1 {
				v.Local.StartFailures = 2
			}
		}}}
	}},
	{"a drain waits for a router that never answers", func(t *testing.T) Options {
		return Options{Profile: routed, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"drain.late": alwaysPass})}
	}},
	{"an agent does not end while the store is away", func(t *testing.T) Options {
		return Options{Profile: Lingering, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"handover.expired": alwaysPass,
		})}
	}},
}
