package nodetest_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/nodetest"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/operate"
)

// Strict mode is set in Go, so /config does not show it.
func TestDryRunWarnsIfCommitsWouldWait(t *testing.T) {
	const wait = " to b, all commits would wait for a synchronous standby, because synchronous_mode_strict is on and a "
	for name, test := range map[string]struct {
		isFailover, isLeaderNoSync, isLeaderLost bool
		want                                     string
	}{
		"switchover":                  {},
		"failover":                    {isFailover: true},
		"switchover of a nosync node": {isLeaderNoSync: true, want: "switchover" + wait + "is tagged as nosync"},
		"failover of a lost leader": {
			isFailover: true, isLeaderLost: true, want: "failover" + wait + "does not answer",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, nodetest.Options{Members: []string{"a", "b"}, Adjust: func(cfg *ha.Config) {
					s := ha.DefaultSettings()
					s.Sync.Mode, s.Sync.Strict = synchronous.Priority, true
					s.Tags.NoSync = test.isLeaderNoSync && cfg.Name == "a"
					cfg.Parse = func(raw []byte) (ha.Settings, error) { return ha.Merge(s, raw) }
				}})
				if test.isLeaderLost {
					must(t, c.PowerOff("a"))
				}
				plan, warnings := c.Operate().PlanSwitchover, ""
				if test.isFailover {
					plan = c.Operate().PlanFailover
				}
				collect := func(p operate.Progress) {
					if p.Kind == operate.Warning && strings.Contains(p.Message, "commits would wait") {
						warnings += p.Message
					}
				}
				got, err := plan(t.Context(), operate.HandoverOptions{Candidate: "b", Progress: collect})
				must(t, err)
				isAsWanted := (warnings == "") == (test.want == "") && strings.Contains(warnings, test.want)
				if got.Refusal != nil || !isAsWanted {
					t.Errorf("refusal %v, warnings %q, want %q", got.Refusal, warnings, test.want)
				}
			})
		})
	}
}
