package ha_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// waiverCases have, for each waiver, a situation in which its reason is true, and edits of that
// text which make the reason false: "OLD => NEW", or a line to add.
var waiverCases = []struct {
	waiver    string
	rule      ha.RuleID
	situation string
	edits     []string
}{
	{"handover", "vacant.handed-to-us", `me a
		local standby lsn 0/100
		vacant since -0.01s last b
		optime 0/100
		failover leader b candidate a
		member b demoted stopping
		member c replica running`,
		[]string{"candidate a => candidate c", "demoted stopping => primary running", "optime 0/100 => optime 0/200",
			"changed -1s leader b knew b"}},
	{"failover", "vacant.acquire", `me a
		local standby lsn 0/100
		vacant since -1m last b
		optime 0/9000000
		failover candidate a seen -1s`,
		[]string{"candidate a => candidate c", "seen -1s => seen -1h", "candidate a => leader b candidate a"}},
	{"running primary", "vacant.acquire", `me a started -20s
		tags nofailover
		local primary lsn 0/100
		adopted`,
		[]string{"local primary => local standby", "0/100 => 0/100 closed"}},
	{"new standby cluster", "vacant.acquire", `me a
		settings standby-cluster
		local standby lsn 0/100
		initialize absent
		vacant since -10s
		# nothing is cached`,
		[]string{"settings standby-cluster => ", "# nothing is cached => ", "initialize absent => initialize empty"}},
	{"restart", "vacant.resume", `me a
		local down tl 2 control shut-down lsn 0/90
		vacant since -1m
		reserved 2
		optime 0/90
		led a`,
		[]string{"led a => led b", "reserved 2 => reserved 3", "optime 0/90 => optime 0/200",
			"shut-down => in-production", "member b replica running"}},
	{"upgrade", "vacant.upgraded", `me a
		local down tl 1 control shut-down lsn 0/90
		vacant since -0.1s
		upgrade a from 7999999999999999999 at 0/90`,
		[]string{"upgrade a => upgrade b", "upgrade a => # a", "shut-down => in-production", "at 0/90 => at 0/200"}},
	{"bootstrap", "found.acquire", `me a can-found
		local primary lsn 0/10 closed
		initialize empty session s1
		claim mine founded
		last bootstrap`,
		[]string{"claim mine founded => claim founded", "member b replica running", "leader b",
			"problem initdb failed", "primary lsn 0/10 closed => empty"}},
	{"agent restart", "start.take-over", `me a started -1s
		local primary lsn 0/100
		adopted
		leader a session old
		member a primary running session old
		peer a silent`,
		[]string{"leader a => leader b", "running session old => running session other", "initialize absent",
			"changed -1s leader a knew a"}},
	{"running lease", "failsafe.acquire", `me a
		local primary lsn 0/100
		lease promised
		vacant since -0.1s last a
		fence armed
		failsafe on key a,b,c`,
		[]string{"lease promised => lease promised sent -1m", "lease promised => ", "local primary => local standby"}},
	{"running lease", "wiped.acquire", `me a
		local primary
		lease held sent -5s
		fence armed
		initialize absent
		session kept -1s
		changed -2s leader a knew a knew b
		member b replica running`,
		[]string{"sent -5s => sent -1m", "lease held sent -5s => ", "local primary => local standby",
			"member b replica running => ", "changed -2s => # -2s", "absent => 7999999999999999999"}},
	{"maintenance mode", "paused.acquire", `me a
		local primary tl 2
		vacant since -1m last b
		pause`,
		[]string{"pause => ", "local primary => local standby", "tl 2 => tl 2 closed",
			"initialize 7999999999999999999"}},
}

// No rule gets the leader key through a waiver whose reason is false, although no rule precedes it.
// That also holds if the rule has lost its own conditions.
func TestWaiversNeedTheirReason(t *testing.T) {
	for _, tc := range waiverCases {
		parse := func(text string) (time.Time, *ha.View) {
			s := situation(t, text, nil)
			s.View.Internal.CacheWasEmpty = strings.Contains(text, "# nothing is cached")
			return s.Now, &s.View
		}
		own := standardCheck(tc.rule)
		request := own(parse(tc.situation))
		reckless := func(time.Time, *ha.View) ha.Verdict { return request }
		for kind, check := range map[string]func(time.Time, *ha.View) ha.Verdict{"own": own, "reckless": reckless} {
			book := withFirstRule(ha.Rule{ID: tc.rule, Check: check})
			if d := book.Decide(parse(tc.situation)); !acquiresBy(d, tc.rule) {
				t.Errorf("%s, %s check: refused although the reason is true: %v", tc.waiver, kind, d.Reason)
			}
			for _, edit := range tc.edits {
				if d := book.Decide(parse(edited(t, tc.situation, edit))); acquiresBy(d, tc.rule) {
					t.Errorf("%s, %s check: %s gets the key after %q", tc.waiver, kind, tc.rule, edit)
				}
			}
		}
	}
}

// withFirstRule returns a book in which r is evaluated first, and in any situation.
func withFirstRule(r ha.Rule) *ha.Rulebook {
	first := ha.Section{
		Name:    "first",
		Applies: func(time.Time, *ha.View) (bool, string) { return true, "" },
		Paused:  func(ha.RuleID) bool { return true },
		Rules:   []ha.Rule{r},
	}
	return &ha.Rulebook{Sections: append([]ha.Section{first}, ha.StandardRules().Sections...)}
}

func acquiresBy(d ha.Decision, rule ha.RuleID) bool {
	return d.Reason.Rule == rule &&
		slices.ContainsFunc(d.Do, func(a ha.Action) bool { _, ok := a.(ha.AcquireKey); return ok })
}

func edited(t *testing.T, text, edit string) string {
	t.Helper()
	old, replacement, isReplacement := strings.Cut(edit, " => ")
	if !isReplacement {
		return text + "\n" + edit
	}
	if !strings.Contains(text, old) {
		t.Fatalf("there is no %q in %s", old, text)
	}
	return strings.Replace(text, old, replacement, 1)
}

func TestOnlyARemovedCheckPassesByItsAbsence(t *testing.T) {
	s := situation(t, "me a\nlocal standby lsn 0/100\nvacant since -1s last b\nmember b primary running", nil)
	book := ha.StandardRules()
	if book.PassesCheck("vacant.lease-alive", s.Now, &s.View) {
		t.Error("the check passes while the book has it")
	}
	book.Sections = slices.DeleteFunc(book.Sections, func(s ha.Section) bool { return s.Name == "vacant" })
	if !book.PassesCheck("vacant.lease-alive", s.Now, &s.View) {
		t.Error("a check that was removed refuses")
	}
	if book.PassesCheck("vacant.misspelt", s.Now, &s.View) {
		t.Error("a check that never existed passes")
	}
}
