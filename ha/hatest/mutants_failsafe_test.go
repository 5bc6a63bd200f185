package hatest

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// failsafeMutants are defects of failsafe mode (safety section 10).
var failsafeMutants = []mutant{
	{"failsafe accepts with a member missing", func(*testing.T) Options {
		return Options{Profile: Failsafe, Mutant: Mutant{Event: acceptAllFailsafeReplies}}
	}},
	{"failsafe promise forgotten at restart", func(t *testing.T) Options {
		return Options{Profile: Failsafe, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.failsafe-start": alwaysPass,
		})}
	}},
	{"failsafe promise not kept", func(t *testing.T) Options {
		return Options{Profile: Failsafe, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.promised": alwaysPass,
		})}
	}},
	// a ttl that leaves time for such answers
	{"failsafe authority dated from the last reply", func(*testing.T) Options {
		return Options{
			Profile:     Failsafe,
			SlowAnswers: true,
			Config:      failsafeConfig(0),
			Mutant:      Mutant{Event: failsafeFromReply},
		}
	}},
	{"failsafe believed after a no", func(*testing.T) Options {
		return Options{Profile: Failsafe, Mutant: Mutant{Believe: treatLostKeyAsUnknown}}
	}},
	{"a failover assumes that every member is stopped", func(*testing.T) Options { // 3.13
		return Options{Profile: unlisted, Mutant: Mutant{Event: assumeAllStopped}}
	}},
	{"failsafe never asked", func(t *testing.T) Options {
		return Options{Profile: Failsafe, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"pulse.failsafe": alwaysPass})}
	}},
}

// acceptAllFailsafeReplies treats a member that times out or refuses as one that accepts.
func acceptAllFailsafeReplies(_ time.Time, e ha.Event) ha.Event {
	x, ok := e.(ha.FailsafeAnswered)
	if !ok {
		return e
	}
	x.Answers = append([]ha.FailsafeAnswer(nil), x.Answers...)
	for i := range x.Answers {
		x.Answers[i].Accepted = true
	}
	return x
}

// failsafeFromReply dates authority by failsafe mode from the last answer.
func failsafeFromReply(now time.Time, e ha.Event) ha.Event {
	if x, ok := e.(ha.FailsafeAnswered); ok {
		x.Sent = now
		return x
	}
	return e
}

// treatLostKeyAsUnknown treats a reply that the leader key is gone, or held by another node, as a
// failure of the store. The node then falls back on failsafe mode.
func treatLostKeyAsUnknown(v *ha.View, e ha.Event) ha.Event {
	if v.Lease.State != ha.LeaseHeld {
		return e
	}
	unknown := &ha.Fault{Kind: ha.FaultUnknown, Text: "mutant: the answer was not understood"}
	switch x := e.(type) {
	case ha.Renewed:
		if x.Fault.Is(ha.FaultConflict) || x.Fault.Is(ha.FaultSessionLost) {
			x.Fault = unknown
		}
		return x
	case ha.Loaded:
		if l := x.Cluster.Leader; l == nil || l.Meta.Session != v.Session.ID {
			x.Fault = unknown
		}
		return x
	case ha.Wrote:
		if x.Fault.Is(ha.FaultSessionLost) {
			x.Fault = unknown
		}
		return x
	}
	return e
}

// assumeAllStopped extends each failover to all members of /failsafe, whichever it has named.
func assumeAllStopped(_ time.Time, e ha.Event) ha.Event {
	read, ok := e.(ha.Loaded)
	if !ok || read.Cluster.Failover == nil {
		return e
	}
	f := *read.Cluster.Failover
	f.AssumeStopped, f.AssumedAt = strings.Join(slices.Sorted(maps.Keys(read.Cluster.Failsafe)), ","), f.Version
	read.Cluster.Failover = &f
	return read
}
