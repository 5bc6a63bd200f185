package operate

import (
	"context"
	"slices"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/doctor"
	"github.com/tanist-ha/tanist/internal/pg/hba"
)

// copyByHand is the way out wherever the members' rules cannot be copied automatically.
const copyByHand = "store all rules that the cluster needs in postgresql.pg_hba with tanistctl edit-config; " +
	"that list replaces pg_hba.conf on every member"

// rulesInForce returns the lines of the members' pg_hba.conf, for a cluster whose dynamic
// configuration has none. That is so where the rules came from bootstrap.pg_hba. A first shared
// list replaces each member's file, so every running server must have the same rules as the leader.
func (c *Cluster) rulesInForce(ctx context.Context, keys dcs.Cluster, report reporter) ([]string, error) {
	replies := doctor.Ask(ctx, c.get, keys.Members, doctor.RulesFile)
	at := slices.IndexFunc(replies, func(r doctor.Reply) bool { return r.Member.Name == keys.LeaderName() })
	if at < 0 {
		return nil, c.noSharedRules("there is no leader whose rules could be copied")
	}
	leader := replies[at]
	if err := c.checkLeaderRules(leader); err != nil {
		return nil, err
	}
	for _, r := range replies {
		switch problem := rulesProblem(r); {
		case problem != "":
			return nil, c.noSharedRules("the rules of " + r.Member.Name + " cannot be copied: " + problem)
		case r.Rules.Setting != "":
			report.printf(Warning, r.Member.Name, "%s takes its rules from its own %s", r.Member.Name, r.Rules.Setting)
		case r.Rules.IsStopped:
			warnOfUncomparedRules(r.Member.Name, report)
		default:
			if difference := differenceOf(leader, r); difference != "" {
				return nil, c.noSharedRules("the members' pg_hba.conf files differ: " + difference)
			}
		}
	}
	for _, m := range keys.AllMembers() {
		if keys.Member(m.Name) == nil {
			warnOfUncomparedRules(m.Name, report)
		}
	}
	return leader.Rules.Lines, nil
}

func (c *Cluster) noSharedRules(reason string) *Refusal {
	return refuse(WrongState, "the dynamic configuration of %s has no valid postgresql.pg_hba, and %s", c.name, reason).
		hinted(copyByHand)
}

func (c *Cluster) checkLeaderRules(leader doctor.Reply) error {
	name := leader.Member.Name
	switch problem := rulesProblem(leader); {
	case problem != "":
		return c.noSharedRules("the rules of " + name + " cannot be copied: " + problem)
	case leader.Rules.IsStopped:
		return c.noSharedRules("the server of the leader " + name + " is not running")
	case leader.Rules.Setting != "":
		return c.noSharedRules("the leader " + name + " takes its rules from " + leader.Rules.Setting).
			hinted("add the rule there; to use this command, store the current rules in postgresql.pg_hba with " +
				"tanistctl edit-config, and then remove that setting from each member")
	}
	return nil
}

func rulesProblem(r doctor.Reply) string {
	switch {
	case r.Problem != "":
		return r.Problem
	case r.Rules == nil:
		return "its agent has not sent them"
	}
	return r.Rules.Problem
}

func warnOfUncomparedRules(member string, report reporter) {
	report.printf(Warning, member, "the server of %s is not running, so its pg_hba.conf was not compared with "+
		"the leader's; it gets the shared rules when it starts", member)
}

// differenceOf describes the first difference between the rules of two members, or returns "".
func differenceOf(a, b doctor.Reply) string {
	for _, pair := range [][2]doctor.Reply{{a, b}, {b, a}} {
		for _, line := range pair[0].Rules.Lines {
			if !slices.ContainsFunc(pair[1].Rules.Lines, hba.IsRule(line)) {
				return pair[0].Member.Name + ` has the rule "` + line + `", and ` + pair[1].Member.Name + " does not"
			}
		}
	}
	if !slices.EqualFunc(a.Rules.Lines, b.Rules.Lines, func(x, y string) bool { return hba.IsRule(x)(y) }) {
		return a.Member.Name + " and " + b.Member.Name + " have their rules in a different order"
	}
	return ""
}
