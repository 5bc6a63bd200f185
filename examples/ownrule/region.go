// Package ownrule adds a custom rule to the standard ones: in a failover, the members of one region
// are preferred. The tag "region" says where a member is.
package ownrule

import (
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// headStart is how long the other members wait for one in the preferred region to take over.
const headStart = 5 * time.Second

// PreferRegion returns the standard rules plus the custom one, for agent.Config.Node.Rules.
func PreferRegion(region string) (*ha.Rulebook, error) {
	rule := ha.Rule{
		ID:    "own.region",
		Check: func(_ time.Time, v *ha.View) ha.Verdict { return waitForRegion(v, region) },
	}
	return ha.StandardRules().Insert(ha.Before("vacant.acquire"), rule)
}

// waitForRegion delays this member's attempt to take the leader key if another one should go first.
func waitForRegion(v *ha.View, region string) ha.Verdict {
	if v.Settings.Tags.All["region"] == region {
		return ha.Pass("this member is in " + region)
	}
	for _, m := range v.Store.Cluster.Members {
		isFormerLeader := m.Name == v.Vacancy.LastName
		if m.Data.Tags["region"] == region && !isFormerLeader {
			return ha.Wait(m.Name+" is in "+region+" and goes first", v.Vacancy.Since.Add(headStart))
		}
	}
	return ha.Pass("no other member is in " + region)
}
