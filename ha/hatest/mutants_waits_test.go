package hatest

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// waitMutants let members wait for each other, or leave the operator without a command that works.
var waitMutants = []mutant{
	{"a standby waits for a primary that was lost before its shutdown", func(*testing.T) Options {
		return Options{Profile: embedded, Mutant: Mutant{Event: forgetLostPrimary}}
	}},
	{"a standby that is about to start is passed over", func(t *testing.T) Options {
		return Options{Profile: embedded, Mutant: Mutant{Event: doubtStoppedMembers},
			Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"task.pointless": keepComparing})}
	}},
	{"a former leader stays out for five seconds", func(t *testing.T) Options {
		return Options{Profile: embedded, Config: embeddedConfig(0),
			Rules: replaceRules(t, map[ha.RuleID]ruleCheck{"vacant.handed-over": stayOutForFiveSeconds})}
	}},
	{"no member says whom it waits for", func(*testing.T) Options {
		return Options{Profile: Freezes, Mutant: Mutant{Event: hideAwaited}}
	}},
	{"fitness counts beside a release that does not know it", func(*testing.T) Options {
		return Options{Mutant: Mutant{Event: hideOlderRelease}}
	}},
	{"a finding names a switchover in place of a failover", withChangedAdvice("failover", "switchover")},
	{"a finding names a candidate that does not exist", withChangedAdvice("--candidate ", "--candidate x")},
}

func forgetLostPrimary(_ time.Time, e ha.Event) ha.Event {
	if x, ok := e.(ha.Observed); ok {
		x.Observation.PrimaryLost = false
		return x
	}
	return e
}

func hideOlderRelease(_ time.Time, e ha.Event) ha.Event {
	return withMembers(e, func(m *dcs.MemberData) { m.Tanist = "sim" })
}

func hideAwaited(_ time.Time, e ha.Event) ha.Event {
	if x, ok := e.(ha.PeerAnswered); ok {
		x.Answer.Awaits = ""
		return x
	}
	return e
}

// doubtStoppedMembers gives a stopped server only two seconds to begin its start.
func doubtStoppedMembers(_ time.Time, e ha.Event) ha.Event {
	if x, ok := e.(ha.PeerAnswered); ok && x.Answer.State == dcs.StateStopped {
		x.Answer.NoStore = true
		return x
	}
	return e
}

// keepComparing lets a comparison with a lost leader run into its timeout.
func keepComparing(now time.Time, v *ha.View) ha.Verdict {
	if v.Task.Task.Kind == postgres.TaskLineage {
		return ha.Pass("mutant")
	}
	return standardVerdict("task.pointless", now, v)
}

func stayOutForFiveSeconds(now time.Time, v *ha.View) ha.Verdict {
	end := v.Vacancy.Since.Add(5 * time.Second)
	if v.Lease.Internal.Released && v.Vacancy.LastName == v.Self.Name && now.Before(end) {
		return ha.Wait("mutant: waiting for the new leader", end)
	}
	return standardVerdict("vacant.handed-over", now, v)
}

// withChangedAdvice is a mutant whose elections give the operator a wrong command.
func withChangedAdvice(right, wrong string) func(*testing.T) Options {
	return func(t *testing.T) Options {
		checks := map[ha.RuleID]ruleCheck{}
		for _, id := range []ha.RuleID{"vacant.stopped-first", "vacant.asynchronous", "vacant.lagging"} {
			checks[id] = func(now time.Time, v *ha.View) ha.Verdict {
				d := standardVerdict(id, now, v)
				d.Text = strings.Replace(d.Text, right, wrong, 1)
				return d
			}
		}
		return Options{Profile: embedded, Rules: replaceRules(t, checks)}
	}
}
