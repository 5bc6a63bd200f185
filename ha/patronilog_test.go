package ha_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/hatest"
)

// Each of these lines of Patroni is the sentence of a rule in some situation, at INFO.
func TestRulesSayPatroniLines(t *testing.T) {
	var sentences []string
	eachSituation(t, func(_ *testing.T, d *datadriven.TestData, s *hatest.Situation) string {
		if reason := ha.Decide(s.Now, &s.View).Reason; !ha.DecidesFailure(s.Now, &s.View) {
			sentences = append(sentences, reason.Text)
		}
		return d.Expected
	})
	s, err := hatest.ParseSituation("me a\nsettings standby-cluster\nlocal standby streaming\nupstream b\n" +
		"leader b\nmember b standby_leader running")
	if err != nil {
		t.Fatal(err)
	}
	s.View.Local.Upstream.Primary = false // the notation knows only primaries as upstreams
	sentences = append(sentences, ha.Decide(s.Now, &s.View).Reason.Text)
	for _, line := range []string{
		`no action. I am \(\w\), the leader with the lock$`,
		`PAUSE: no action. I am \(\w\), the leader with the lock$`,
		`no action. I am \(\w\), a secondary, and following a leader \(\w\)$`,
		`no action. I am \(\w\), the standby leader with the lock$`,
		`no action. I am \(\w\), a secondary, and following a standby leader \(\w\)$`,
		`promoted self to leader by acquiring session lock$`,
		`following a different leader because I am not allowed to promote`,
		`demoted self because DCS is not accessible and I was a leader`,
		`continue to run as a leader because failsafe mode is enabled and all members are accessible$`,
		`trying to bootstrap a new cluster$`,
		`waiting for leader to bootstrap$`,
		`\w has equally tolerable WAL position and priority 2, while this node has priority 1$`,
		`Wal position of \w is ahead of my wal position`,
	} {
		if !slices.ContainsFunc(sentences, regexp.MustCompile("^"+line).MatchString) {
			t.Errorf("no rule says %s", line)
		}
	}
}

func TestPatroniLinesOfAChange(t *testing.T) {
	const (
		underB    = "local standby\nleader b\nmember b primary running\n"
		underC    = "local standby\nleader c\nmember c primary running tag failover_priority=3\n"
		ownerC    = "INFO Lock owner: c; I am a\n"
		unhealthy = "INFO following a different leader because i am not the healthiest node\n"
	)
	for name, tt := range map[string]struct {
		before, after string
		rule          ha.RuleID // that has decided before
		want          string
	}{
		"nothing changes": {before: underB, after: underB},
		"the key is gone": {
			before: underB, after: "local standby\nleader none", want: "INFO Lock owner: None; I am a\n",
		},
		"a hand-over by priority": {before: underB, after: underC, want: ownerC +
			"INFO c has equally tolerable WAL position and priority 3, while this node has priority 1\n" + unhealthy},
		"a named candidate": {
			before: underB + "failover leader b candidate c", after: underC, want: ownerC + unhealthy,
		},
		"behind": {before: underB, after: underC, rule: "vacant.behind", want: ownerC + unhealthy},
		"nofailover": {before: underB, after: underC + "tags nofailover",
			want: ownerC + "INFO following a different leader because I am not allowed to promote\n"},
		"a lost race": {before: underB, after: underC, rule: "vacant.acquire",
			want: ownerC + "INFO following new leader after trying and failing to obtain lock\n"},
		"a primary gets the key": {before: "local primary\nleader none", after: "local primary\nlease held",
			want: "INFO Lock owner: a; I am a\nINFO acquired session lock as a leader\n"},
		"a primary without the key": {before: underB, after: underB + "task stop why demote",
			rule: "authority.none",
			want: "INFO demoting self because I do not have the lock and I was a leader\n"},
		"a lost key": {before: underB, after: underB + "last stop why demote at -1s", rule: "authority.lost",
			want: "INFO demoted self because failed to update leader lock in DCS\n"},
		"one failed request": {before: underB, after: underB + "store failed -1s problem timeout"},
		"an outage": {before: underB, after: underB + "store failed -20s problem timeout",
			want: "ERROR Error communicating with DCS error=timeout\nINFO DCS is not accessible\n"},
	} {
		t.Run(name, func(t *testing.T) {
			step := ha.PatroniLog()
			view := func(text string) *ha.View {
				s, err := hatest.ParseSituation("me a\n" + text)
				if err != nil {
					t.Fatal(err)
				}
				s.View.Store.Refused = s.Now
				return &s.View
			}
			step(view(tt.before))
			step(view(tt.before), tt.rule)
			if got := step(view(tt.after)) + step(view(tt.after)); got != tt.want {
				t.Errorf("logged:\n%swant:\n%s", got, tt.want)
			}
		})
	}
}

func TestNodeLogsPatroniLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startNode(t, &fakeServer{}, nil)
		r.waitUntilLeading()
		r.shutDown()
		log := strings.Join(r.log.lines, "\n")
		for _, line := range []string{"initialized a new cluster", "Lock owner: a; I am a"} {
			if strings.Count(log, `level=INFO msg="`+line+`"`) != 1 {
				t.Errorf("%q is not logged once:\n%s", line, log)
			}
		}
	})
}
