package hatest

import (
	"slices"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// storeMutants break a node's handling of the store's replies, and the preconditions of an
// election.
var storeMutants = []mutant{
	{"keepalive and compare in two terms", func(*testing.T) Options { // safety 2.1
		return Options{Profile: Terms, Mutant: Mutant{Store: StoreMutant{AnyTerm: true}}}
	}},
	{"one ZooKeeper write counts", func(*testing.T) Options { // 2.4
		return Options{Profile: Touches, Mutant: Mutant{Store: StoreMutant{OneWrite: true}}}
	}},
	{"a ZooKeeper keepalive proves itself", func(*testing.T) Options { // 2.4
		return Options{Profile: Touches, Mutant: Mutant{Store: StoreMutant{Ageless: true}}}
	}},
	{"acquire on an old decision", func(t *testing.T) Options { // 3.6
		return Options{Profile: Stale, Mutant: Mutant{Store: StoreMutant{AnyGrounds: true}},
			Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"leader.late": alwaysPass})}
	}},
	// 2.2, where the store cannot compare the preconditions of an acquire
	{"cache believed for an acquire", func(*testing.T) Options {
		return Options{Profile: Cached, Mutant: Mutant{Store: StoreMutant{Cache: true, AnyGrounds: true}}}
	}},
	{"name taken for proof", func(*testing.T) Options { // 1.6
		return Options{Profile: Namesakes, Mutant: Mutant{Believe: takenOverByName}}
	}},
	{"an early end of the session is an expiry", withoutRules(evicted, "vacant.ended-early")}, // 3.9
	{"empty store is a vacancy", func(t *testing.T) Options { // 2.7
		return Options{Profile: Wiped, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.store-changed": alwaysPass,
			"vacant.not-founded":   alwaysPass,
		})}
	}},
	{"wiped store ends the authority", func(*testing.T) Options { // 2.7
		return Options{Profile: Wiped, Mutant: Mutant{View: forgetStoreChange}}
	}},
	{"own position read before the peers'", func(t *testing.T) Options { // 3.2
		return Options{Profile: Branches, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.own-position": alwaysPass,
		})}
	}},
}

// forgetStoreChange forgets that the store was replaced.
func forgetStoreChange(v *ha.View) { v.Changed = ha.StoreChange{} }

// takenOverByName assumes that a leader key with this node's name is from an earlier run of its
// agent, whatever its session and the address in the member key.
func takenOverByName(v *ha.View, e ha.Event) ha.Event {
	read, ok := e.(ha.Loaded)
	l := read.Cluster.Leader
	if !ok || l == nil || l.Name != v.Self.Name || v.Session.ID == "" || l.Meta.Session == v.Session.ID {
		return e
	}
	others := slices.DeleteFunc(slices.Clone(read.Cluster.Members), func(m dcs.Member) bool { return m.Name == l.Name })
	read.Cluster.Members = append(others, dcs.Member{Name: l.Name, Meta: l.Meta, Data: v.Store.Member})
	return read
}
