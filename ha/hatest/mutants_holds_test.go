package hatest

import (
	"maps"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// holdMutants need a fault that lasts, or break what surrounds the rules: the REST API and
// tanistctl.
var holdMutants = []mutant{
	{"a marked member reports its position", func(*testing.T) Options {
		const config = `{"ttl":5,"loop_wait":1,"retry_timeout":2,"synchronous_mode":"quorum"}`
		return Options{Profile: lasting, Nodes: 3, Config: config, defect: reportsMarkedPosition}
	}},
	{"resume trusts the member key", func(*testing.T) Options {
		return Options{Profile: Operators, defect: resumesByMemberKey}
	}},
	{"a standby leader never changes its name", withoutRules(StandbyCluster, "remote.name")},
	{"a standby leads however far it lags", withoutRules(lasting, "vacant.lagging")},
	{"the candidate is not asked again after the checkpoint",
		withChangedView(lasting, renewAnswers, "leader.request-poll", "leader.request")},
}

// renewAnswers lets the answers from before a checkpoint pass for new ones.
func renewAnswers(now time.Time, v *ha.View) {
	if !v.Internal.Checkpoint.Action.BeforeStop {
		return
	}
	v.Peers = maps.Clone(v.Peers)
	for name, p := range v.Peers {
		p.At, p.AskedAt = now, now
		v.Peers[name] = p
	}
}
