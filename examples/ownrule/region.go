// Package ownrule has a rule that the standard ones lack: members of one region lead where they
// can. Tags say where a member is.
package ownrule

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// patience is how much longer a failover may take so that the right region leads.
const patience = 5 * time.Second

// PreferRegion returns the standard rules and one more, for agent.Config.Node.Rules.
func PreferRegion(region string) (*ha.Rulebook, error) {
	return ha.StandardRules().Insert(ha.Before("vacant.acquire"), ha.Rule{ID: "own.region", Check: func(_ time.Time, v *ha.View) ha.Verdict {
		if v.Settings.Tags.All["region"] == region {
			return ha.Pass("this member is in " + region)
		}
		for _, m := range v.Store.Cluster.Members {
			if m.Data.Tags["region"] == region && m.Name != v.Vacancy.LastName {
				return ha.Wait(m.Name+" is in "+region+" and goes first", v.Vacancy.Since.Add(patience))
			}
		}
		return ha.Pass("no other member is in " + region)
	}})
}
