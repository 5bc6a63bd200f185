package ha_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// alwaysRuns is a rulebook with one rule, which wants the task whenever none runs.
func alwaysRuns(task postgres.Task) *ha.Rulebook {
	return &ha.Rulebook{Sections: []ha.Section{{
		Name:    "own",
		Applies: func(_ time.Time, v *ha.View) (bool, string) { return v.Task == nil, "a task runs" },
		Paused:  func(ha.RuleID) bool { return true },
		Rules: []ha.Rule{{ID: "own.reckless", Check: func(time.Time, *ha.View) ha.Verdict {
			return ha.Act("because", ha.RunTask{Task: task})
		}}},
	}}}
}

func TestMachineRefusesWritesWithoutLeaseAndGuard(t *testing.T) {
	const standby, leader = "me a\nlocal standby\n", "me a\nlocal standby\nlease held\n"
	promote := postgres.Task{Kind: postgres.TaskPromote}
	expire := func(now time.Time, v *ha.View) { v.Lease.Auth.Sent = now.Add(-v.Lease.Auth.TTL) }
	unfence := func(_ time.Time, v *ha.View) { v.Self.Fenced = false }
	pause := func(now time.Time, v *ha.View) { v.Pause.Read, v.Pause.Since = now, now }
	for name, tc := range map[string]struct {
		situation string
		change    func(time.Time, *ha.View)
		task      postgres.Task
		refusal   string
	}{
		"with lease and guard": {leader + "fence armed", nil, promote, ""},
		"without the key":      {standby, nil, promote, "no valid leader lease"},
		"with an expired one":  {leader + "fence armed", expire, promote, "no valid leader lease"},
		"without a guard":      {leader, nil, promote, "the guard is not armed"},
		"unfenced":             {leader, unfence, promote, ""},
		"unfenced, no lease":   {standby, unfence, promote, "no valid leader lease"},
		"in maintenance mode":  {standby, pause, promote, ""},
		"opening":              {leader, nil, postgres.Task{Kind: postgres.TaskOpen}, "the guard is not armed"},
		"start as the primary": {leader, nil, postgres.Task{Kind: postgres.TaskStart, AsPrimary: true}, "not armed"},
		"a new kind of task":   {standby, nil, postgres.Task{Kind: "new"}, "no valid leader lease"},
		"a new kind, guarded":  {leader + "fence armed", nil, postgres.Task{Kind: "new"}, ""},
		"start as a standby":   {standby, nil, postgres.Task{Kind: postgres.TaskStart}, ""},
		"stop":                 {standby, nil, postgres.Task{Kind: postgres.TaskStop}, ""},
	} {
		s := situation(t, tc.situation, tc.change)
		m := ha.NewMachine(s.View.Self, s.View.Settings, nil, alwaysRuns(tc.task))
		*m.View() = s.View
		requests, _ := m.Step(s.Now, ha.Tick{})
		isRefused, text := tc.refusal != "", m.Decision().Reason.Text
		if isRefused != (len(requests) == 0) || isRefused != (m.Overruns() == 1) ||
			!strings.Contains(text, tc.refusal) {
			t.Errorf("%s: %d requests and %d overruns, with %q", name, len(requests), m.Overruns(), text)
		}
	}
}

func TestRefusalIsAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reckless := alwaysRuns(postgres.Task{Kind: postgres.TaskPromote}).Sections[0].Rules[0]
		book, err := ha.StandardRules().Insert(ha.Before("empty.claim"), reckless)
		if err != nil {
			t.Fatal(err)
		}
		r := startNode(t, &fakeServer{}, func(cfg *ha.Config) { cfg.Rules = book })
		r.waitFor("the finding", func(s *ha.Status) bool {
			return slices.ContainsFunc(s.Findings, func(f finding.Finding) bool {
				return f.Kind == finding.PromotionRefused && strings.Contains(f.Message, "own.reckless")
			})
		})
		r.shutDown()
	})
}

// An embedder's wrapper sees the request for the leader key, and may build its own verdict from it.
func TestWrappedRuleStillPassesTheGate(t *testing.T) {
	book, err := ha.StandardRules().Replace("vacant.down", func(now time.Time, v *ha.View) ha.Verdict {
		return ha.Act("wrapped", standardCheck("vacant.acquire")(now, v).Do...)
	})
	if err != nil {
		t.Fatal(err)
	}
	for more, acquires := range map[string]bool{"": true, "member b primary running": false} {
		s := situation(t, "me a\nlocal standby lsn 0/100\nvacant since -10s last b\n"+more, nil)
		d := book.Decide(s.Now, &s.View)
		if _, ok := d.Do[0].(ha.AcquireKey); ok != acquires {
			t.Errorf("%q: %s", more, d.Reason.Text)
		}
	}
}
