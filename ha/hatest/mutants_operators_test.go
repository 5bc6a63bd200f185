package hatest

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// operatorMutants break what operators ask for, and maintenance mode (safety section 9).
var operatorMutants = []mutant{
	{"an order is never over", withoutRules(Operators, "order.done")},
	{"a restart stops no server", withoutRules(Operators, "order.stop")},
	{"a restart is done before the server has stopped",
		withChangedAction(Operators, "order.restart", func(_ *ha.View, a *ha.SetOrder) { a.Order.Before.PID = 0 })},
	{"a scheduled restart comes early",
		withChangedAction(Operators, "order.schedule", func(_ *ha.View, a *ha.ScheduleRestart) {
			if a.Restart != nil {
				a.Restart.At = a.Restart.At.Add(-time.Second)
			}
		})},
	{"a withdrawn restart stays",
		withChangedAction(Operators, "order.schedule", func(v *ha.View, a *ha.ScheduleRestart) {
			a.Restart = cmp.Or(a.Restart, v.Scheduled)
		})},
	{"a scheduled switchover comes at once", func(*testing.T) Options {
		return Options{Profile: Operators, Mutant: Mutant{Event: dropScheduledTime}}
	}},
	{"an order to reinitialize is not answered", withoutRules(Operators, "order.reinitialize")},
	{"nofailover is ignored", withoutRules(Operators, "vacant.not-allowed")},
	{"a standby keeps its old upstream", withoutRules(Operators, "follow.upstream", "follow.stuck")},
	{"a paused member is started", ignoringPause("follow", "member.down")},
	{"a standby is started in maintenance mode", ignoringPause("follow", "paused.down")},
	{"a leader is elected in maintenance mode",
		ignoringPause("vacant leader", "paused.vacant", "paused.release", "vacant.unproven")},
	{"a primary is demoted in maintenance mode", ignoringPause("authority")},
	{"an agent that ends stops its server in maintenance mode", ignoringPause("shutdown", "shutdown.leave")},
	{"the watchdog stays armed in maintenance mode", withoutRules(Operators, "pause.watchdog", "pause.watchdog-hold")},
	{"the fence stays armed in maintenance mode", withoutRules(Operators, "pause.fence")}, // 9.1
	{"a primary's agent ends maintenance mode before it has a guard", func(t *testing.T) Options { // 9.4
		return Options{Profile: Operators, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"pause.end-fence": endPauseAsLeader,
		})}
	}},
	{"maintenance mode ends by itself over a leader that nobody would stop", func(t *testing.T) Options { // 9.4
		return Options{Profile: Operators, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"pause.over": endPauseUnconditionally,
		})}
	}},
}

// endPauseUnconditionally ends maintenance mode when it expires, even if a server may still write.
func endPauseUnconditionally(now time.Time, v *ha.View) ha.Verdict {
	end, c := v.Settings.PausedUntil, v.Store.Cluster.Config
	if end.IsZero() || now.Before(end) || c == nil || v.Store.Urgent || v.Store.Cluster.Leader != nil {
		return standardVerdict("pause.over", now, v)
	}
	return ha.Act("mutant: its time is over", ha.WriteConfig{Prev: c.Version, Raw: editJSON(c.Raw, removePause)})
}

// endPauseAsLeader ends maintenance mode where the leader would arm its fence.
func endPauseAsLeader(now time.Time, v *ha.View) ha.Verdict {
	end, c := v.Settings.PausedUntil, v.Store.Cluster.Config
	if end.IsZero() || now.Before(end) || c == nil || v.Store.Urgent || v.Lease.State != ha.LeaseHeld {
		return standardVerdict("pause.end-fence", now, v)
	}
	return ha.Act("mutant: its time is over", ha.WriteConfig{Prev: c.Version, Raw: editJSON(c.Raw, removePause)})
}

// ignoringPause is a mutant that lacks some rules, and whose named sections apply in full during a
// pause.
func ignoringPause(sections string, lacks ...ha.RuleID) func(*testing.T) Options {
	return func(t *testing.T) Options {
		o := withoutRules(Operators, lacks...)(t)
		for i := range o.Rules.Sections {
			if s := &o.Rules.Sections[i]; slices.Contains(strings.Fields(sections), s.Name) {
				s.Paused = func(ha.RuleID) bool { return true }
			}
		}
		return o
	}
}

// dropScheduledTime drops the time of a scheduled switchover.
func dropScheduledTime(_ time.Time, e ha.Event) ha.Event {
	read, ok := e.(ha.Loaded)
	if !ok || read.Cluster.Failover == nil {
		return e
	}
	f := *read.Cluster.Failover
	f.ScheduledAt, read.Cluster.Failover = nil, &f
	return read
}
