package hatest

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
)

// lastingMutants are defects of what keeps a cluster working beside a fault that lasts.
var lastingMutants = []mutant{
	{"a former primary with a failover slot starts open",
		withChangedView(Synchronous, hideFailoverSlots, "start.read-only", "vacant.down")},
	{"a standby outside of the sync key leads without a hand-over",
		withChangedView(Synchronous, pretendHandover, "vacant.asynchronous")},
	{"an accepted leader is not followed", withoutRules(lasting, "vacant.accepted", "start.accepted")},
}

// TestLastingMutantsInStories catches the defects that few seeds show. Each story ends with another
// holder of the leader key if the rules have the defect.
func TestLastingMutantsInStories(t *testing.T) {
	for name, tc := range map[string]struct {
		mutant              func(*testing.T) Options
		config, script      string
		isFull              bool // the disk of b, after the start
		leader, wrongLeader string
	}{
		"a member without the store is waited for without a limit": {
			mutant: withChangedView(scripted, restartPrecedence, "vacant.priority"),
			script: "start c; tag c failover_priority 2; advance 20s; cut a store; cut c store; advance 3m",
			leader: "b", wrongLeader: "nobody",
		},
		"an accepted leader's position is not known": {
			mutant: withChangedAction(scripted, "pulse.failsafe", func(_ *ha.View, a *ha.AskFailsafe) {
				a.Ask.LSN = 0
			}),
			config: `{"failsafe_mode":true,"maximum_lag_on_failover":5000}`,
			script: "cut a store; advance 40s; slow b 60s; kill server b; advance 55s; kill host a; advance 90s",
			leader: "nobody", wrongLeader: "b",
		},
		"a restore in maintenance mode says who led last": {
			mutant: withChangedView(scripted,
				func(_ time.Time, v *ha.View) { v.Pause.Internal.Lost.Since = time.Time{} }, "vacant.pause-lost"),
			script: `config {"pause":true}; advance 15s; store backup; switchover a b; advance 15s; ` +
				`cut b store; cut b a; store restore; advance 1m; config {}; advance 2m`,
			leader: "nobody", wrongLeader: "a",
		},
		"a successor renews a proof that did not hold": {
			mutant: withChangedAction(scripted, "leader.promote-failed", func(v *ha.View, a *ha.ReleaseKey) {
				a.Request.Status = new(v.Store.Cluster.Status)
				a.Request.Status.UnusedReservation = v.Store.Cluster.Reserved.Version
			}),
			config: `{"synchronous_mode":"on"}`,
			script: "start c; advance 20s; fail pre_promotes b 100; kill host a; advance 50s",
			leader: "nobody", wrongLeader: "c",
		},
		"a promotion that died leaves its own sync key": {
			mutant: withChangedAction(scripted, "leader.start-failed", func(_ *ha.View, a *ha.ReleaseKey) {
				a.Request.Sync = nil
			}),
			config: `{"synchronous_mode":"on"}`, isFull: true,
			script: "kill host a; advance 2m; start a; advance 1m",
			leader: "a", wrongLeader: "nobody",
		},
	} {
		for want, rules := range map[string]*ha.Rulebook{tc.leader: nil, tc.wrongLeader: tc.mutant(t).Rules} {
			s := NewStory(Options{Config: tc.config, Rules: rules})
			playScript(t, s, "start a; advance 3s; start b; advance 60s")
			s.w.node("b").server.Faults.DiskFull = tc.isFull
			if log := playScript(t, s, tc.script); !strings.HasPrefix(s.status(), "leader key: "+want+"\n") {
				t.Errorf("%s (with the defect: %t): want %s to lead\n%s%s", name, rules != nil, want, log, s.status())
			}
		}
	}
}

// playScript carries out commands that are separated by semicolons, and returns what happened.
func playScript(t *testing.T, s *Story, script string) string {
	t.Helper()
	var log strings.Builder
	for line := range strings.SplitSeq(script, ";") {
		out, err := s.Do(line)
		if err != nil {
			t.Fatal(err)
		}
		log.WriteString(out)
	}
	return log.String()
}

// restartPrecedence lets each member seem to have just begun to answer.
func restartPrecedence(now time.Time, v *ha.View) {
	v.Peers = maps.Clone(v.Peers)
	for name, p := range v.Peers {
		p.Internal.Answering = now
		v.Peers[name] = p
	}
}

func hideFailoverSlots(_ time.Time, v *ha.View) { v.Local.Obs.FailoverSlots = false }

func pretendHandover(_ time.Time, v *ha.View) { v.Vacancy.Internal.HandedOver = true }
