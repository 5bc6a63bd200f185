package ha_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/postgres"
)

// TestRules decides in the situations of testdata/rules. Each block is a situation (see
// hatest.Situation) and what a node does in it:
//
//	decide
//	me a
//	local standby tl 2 lsn 0/90
//	----
//	vacant.behind: Wal position of c is ahead of my wal position: it has 0/95 on timeline 2, …
//	  next +1.51s
//
// With -rewrite the answers are written anew; the difference is for review.
//
//evidence:c6
//evidence:dcs-replaced
func TestRules(t *testing.T) {
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		return hatest.FormatDecision(s.Now, ha.Decide(s.Now, &s.View))
	})
}

// A sentence must not announce a cause and then give none.
func TestSentencesAreComplete(t *testing.T) {
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		text := ha.Decide(s.Now, &s.View).Reason.Text
		if strings.TrimRight(text, " :;,") != text || strings.Contains(text, ": ;") {
			t.Errorf("%s: %q", d.Pos, text)
		}
		return d.Expected
	})
}

// Every rule needs a situation that names it in the expected answer, and whose answer changes when
// the rule is removed (safety 14.5). So the tests notice a missing rule.
func TestRuleCoverage(t *testing.T) {
	covered := map[ha.RuleID]bool{}
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		decision := ha.Decide(s.Now, &s.View)
		id := decision.Reason.Rule
		if !strings.HasPrefix(d.Expected, string(id)+": ") {
			return d.Expected // TestRules says so
		}
		without, err := ha.StandardRules().Replace(id, removedRule)
		if err != nil {
			t.Fatalf("%s: %v", d.Pos, err)
		}
		answer := panicAsText(func() string { return hatest.FormatDecision(s.Now, without.Decide(s.Now, &s.View)) })
		if answer == d.Expected {
			t.Errorf("%s: the answer is the same without the rule %s", d.Pos, id)
			return d.Expected
		}
		covered[id] = true
		return d.Expected
	})
	for _, id := range ha.StandardRules().IDs() {
		if !covered[id] {
			t.Errorf("no situation in testdata/rules names the rule %s and needs it", id)
		}
	}
}

// A replication client or a backend that hangs must not hold up any clean stop.
func TestEachFastStopIsBounded(t *testing.T) {
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		for _, a := range ha.Decide(s.Now, &s.View).Do {
			if run, ok := a.(ha.RunTask); ok && run.Task.Stop == postgres.StopFast && run.Task.Patience == 0 {
				t.Errorf("%s: the stop waits for replication clients without a limit", d.Pos)
			}
			if run, ok := a.(ha.RunTask); ok && run.Task.Stop == postgres.StopFast && run.Task.By.IsZero() &&
				run.Task.StallTimeout+run.Task.StopTimeout == 0 {
				t.Errorf("%s: the stop waits for backends without a limit", d.Pos)
			}
		}
		return d.Expected
	})
}

// A decision that reports a failure is logged as a warning. One of normal operation is not.
func TestFailuresAreWarnings(t *testing.T) {
	failure := regexp.MustCompile(`failed (a moment ago|\d+ times): (could not start|pg_basebackup)` +
		`|the last clone failed|pg_rewind failed|the promotion failed`)
	normal := regexp.MustCompile(`^(no action\.|following \w+$|starting as a secondary$|trying to bootstrap from \w+$)`)
	seen := map[bool]int{}
	eachSituation(t, func(t *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		reason := ha.Decide(s.Now, &s.View).Reason
		if want := failure.MatchString(reason.Text); want || normal.MatchString(reason.Text) {
			if seen[want]++; ha.DecidesFailure(s.Now, &s.View) != want {
				t.Errorf("%s: %q is a warning: %t, want %t", d.Pos, reason.Text, !want, want)
			}
		}
		return d.Expected
	})
	if seen[true] == 0 || seen[false] == 0 {
		t.Errorf("the patterns match %d failures and %d normal decisions", seen[true], seen[false])
	}
}

// panicAsText returns a panic as text: a rule may panic without an earlier one that it relies on.
func panicAsText(answer func() string) (text string) {
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprint("panic: ", p)
		}
	}()
	return answer()
}

// removedRule replaces a rule that the test removes.
func removedRule(time.Time, *ha.View) ha.Verdict { return ha.Pass("removed") }

func eachSituation(t *testing.T, answer func(*testing.T, *datadriven.TestData, *hatest.Situation) string) {
	t.Helper()
	datadriven.Walk(t, "testdata/rules", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd != "decide" {
				t.Fatalf("%s: there is no command %q", d.Pos, d.Cmd)
			}
			s, err := hatest.ParseSituation(d.Input)
			if err != nil {
				return "error: " + err.Error()
			}
			return answer(t, d, s)
		})
	})
}
