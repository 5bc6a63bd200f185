package ha_test

import (
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// TestNothingIsLate holds the situations of testdata/rules to their next look: until then the same
// view never asks for anything. A rule whose time comes earlier would be asked at the next
// heartbeat only.
func TestNothingIsLate(t *testing.T) {
	rules := ha.StandardRules()
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		decision := rules.Decide(s.Now, &s.View)
		if late, due := hatest.Overdue(rules, s.Now, decision, &s.View); late.Reason.Rule != "" {
			t.Errorf("%s: at rest by %s until %+.2fs; %s is due at %+.2fs: %s", d.Pos, decision.Reason.Rule, decision.Next.Sub(s.Now).Seconds(),
				late.Reason.Rule, due.Sub(s.Now).Seconds(), late.Reason.Text)
		}
		return d.Expected
	})
}

// A question about a time that has passed is no reason to look again at once, over and over.
func TestNothingIsDueInThePast(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nleader b\nmember b primary running\nwatchdog required", func(now time.Time, v *ha.View) {
		v.Watchdog.Failed, v.Watchdog.Problem = now.Add(-2*v.Settings.TTL), "no such device"
	})
	if next := ha.Decide(s.Now, &s.View).Next; !next.After(s.Now) {
		t.Errorf("the next look is due %s ago", s.Now.Sub(next))
	}
}
