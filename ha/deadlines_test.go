package ha_test

import (
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// In each situation of testdata/rules, the same view must request nothing before the decision's
// Next. A rule that became due earlier would be evaluated only at the next heartbeat.
func TestNothingIsLate(t *testing.T) {
	rules := ha.StandardRules()
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		decision := rules.Decide(s.Now, &s.View)
		if late, due := hatest.Overdue(rules, s.Now, decision, &s.View); late.Reason.Rule != "" {
			t.Errorf("%s: at rest by %s until %+.2fs; %s is due at %+.2fs: %s",
				d.Pos, decision.Reason.Rule, decision.Next.Sub(s.Now).Seconds(),
				late.Reason.Rule, due.Sub(s.Now).Seconds(), late.Reason.Text)
		}
		return d.Expected
	})
}

// A comparison with a past time must not cause a busy loop of decisions.
func TestNothingIsDueInThePast(t *testing.T) {
	const text = "me a\nlocal standby\nleader b\nmember b primary running\nwatchdog required"
	s := situation(t, text, func(now time.Time, v *ha.View) {
		v.Watchdog.Failed, v.Watchdog.Problem = now.Add(-2*v.Settings.TTL), "no such device"
	})
	if next := ha.Decide(s.Now, &s.View).Next; !next.After(s.Now) {
		t.Errorf("the next look is due %s ago", s.Now.Sub(next))
	}
}
