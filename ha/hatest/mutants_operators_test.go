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
	{"an order is never over", without(Operators, "order.done")},
	{"a restart stops no server", without(Operators, "order.stop")},
	{"a restart is done before the server has stopped", altered(Operators, "order.restart", func(_ *ha.View, a *ha.SetOrder) { a.Order.Before.PID = 0 })},
	{"a scheduled restart comes early", altered(Operators, "order.schedule", func(_ *ha.View, a *ha.ScheduleRestart) {
		if a.Restart != nil {
			a.Restart.At = a.Restart.At.Add(-time.Second)
		}
	})},
	{"a withdrawn restart stays", altered(Operators, "order.schedule", func(v *ha.View, a *ha.ScheduleRestart) { a.Restart = cmp.Or(a.Restart, v.Scheduled) })},
	{"a scheduled switchover comes at once", func(*testing.T) Options { return Options{Profile: Operators, Mutant: Mutant{Event: unscheduled}} }},
	{"an order to reinitialize is not answered", without(Operators, "order.reinitialize")},
	{"nofailover is ignored", without(Operators, "vacant.not-allowed")},
	{"a standby keeps its old upstream", without(Operators, "follow.upstream", "follow.stuck")},
	{"a paused member is started", ignoringPause("follow", "member.down")},
	{"a standby is started in maintenance mode", ignoringPause("follow", "paused.down")},
	{"a leader is elected in maintenance mode", ignoringPause("vacant leader", "paused.vacant", "paused.release", "vacant.unproven")},
	{"a primary is demoted in maintenance mode", ignoringPause("authority")},
	{"an agent that ends stops its server in maintenance mode", ignoringPause("shutdown", "shutdown.leave")},
	{"the watchdog stays armed in maintenance mode", without(Operators, "pause.watchdog", "pause.watchdog-hold")},
	{"the fence stays armed in maintenance mode", without(Operators, "pause.fence")}, // 9.1
	{"maintenance mode ends by itself over a leader that nobody would stop", func(t *testing.T) Options { // 9.4
		return Options{Profile: Operators, Rules: replaced(t, map[ha.RuleID]check{"pause.over": overForEverybody})}
	}},
}

// overForEverybody ends maintenance mode when its time is over, whoever may still write.
func overForEverybody(now time.Time, v *ha.View) ha.Verdict {
	end, c := v.Settings.PausedUntil, v.Store.Cluster.Config
	if end.IsZero() || now.Before(end) || c == nil || v.Store.Urgent || v.Store.Cluster.Leader != nil {
		return standard("pause.over", now, v)
	}
	return ha.Act("mutant: its time is over", ha.WriteConfig{Prev: c.Version, Raw: edited(c.Raw, unpaused)})
}

// ignoringPause is a mutant that lacks some rules, and whose named sections apply in full during a
// pause.
func ignoringPause(sections string, lacks ...ha.RuleID) func(*testing.T) Options {
	return func(t *testing.T) Options {
		o := without(Operators, lacks...)(t)
		for i := range o.Rules.Sections {
			if s := &o.Rules.Sections[i]; slices.Contains(strings.Fields(sections), s.Name) {
				s.Paused = func(ha.RuleID) bool { return true }
			}
		}
		return o
	}
}

// unscheduled drops the time of a scheduled switchover.
func unscheduled(_ time.Time, e ha.Event) ha.Event {
	read, ok := e.(ha.Loaded)
	if !ok || read.Cluster.Failover == nil {
		return e
	}
	f := *read.Cluster.Failover
	f.ScheduledAt, read.Cluster.Failover = nil, &f
	return read
}
