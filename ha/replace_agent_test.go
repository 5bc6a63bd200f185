package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/hatest"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

func TestWhyNotReplaceable(t *testing.T) {
	const (
		primary = "local primary; lease held; fence armed"
		standby = "local standby streaming; leader b; member b primary running"
	)
	for _, c := range []struct{ situation, want string }{
		{primary, ""},
		{standby, ""},
		{primary + "; busy observe", ""},
		{primary + "; watchdog required armed -0.5s", ""},
		{primary + "; watchdog required armed -0.5s endless", ""},
		{"local primary; lease held; pause", ""},
		{"local down; pause", ""},

		{standby + "; store problem no route", "the DCS does not answer: no route"},
		{standby + "; changed -1s", "the DCS was wiped"},
		{standby + "; session none", "no session"},
		{standby + "; session kept -28s", "too little of the session is left: 2.0 s"},
		{"local primary; lease held renew-failed -0.1s; fence armed", "has not confirmed the leader key"},
		{"local primary; lease promised; fence armed", "has not confirmed the leader key"},
		{"local primary; lease held sent -9s; fence armed", "too little of the leader lease is left: 16.6 s"},
		{"local primary; lease held; fence armed kill +10s", "too little of the leader lease is left"},
		{"local primary; lease held", "the guard is not armed"},

		{standby + "; task rewind", "the task rewind is running"},
		{standby + "; order restart", "the operation restart"},
		{standby + "; scheduled in +1h", "a restart is scheduled"},
		{standby + "; failover leader b candidate a", "a switchover"},
		{standby + "; shutdown -1s", "shutting down"},
		{primary + "; handover switchover", "a switchover"},
		{primary + "; busy store", "in progress"},

		{"local down; leader b", "the server is down"},
		{"local primary closed; lease held; fence armed", "does not accept connections"},
		{"local standby; vacant since -1s", "no leader"},
		{"local standby; lease held", "about to change its role"},

		{standby + "; watchdog automatic armed -1s endless", "would not keep it alive"},
		{"local primary; lease held; pause; watchdog automatic armed -1s endless", "would not keep it alive"},
		{"local primary; lease held sent -5s; fence armed; watchdog required armed -5s", "too old for the watchdog"},
	} {
		s, err := hatest.ParseSituation("me a\n" + strings.ReplaceAll(c.situation, ";", "\n"))
		if err != nil {
			t.Error(err)
			continue
		}
		if order := &s.View.Fence.Order; s.View.Fence.Armed { // the notation sets only the last deadline
			order.Fast = order.Kill.Add(-3 * time.Second)
		}
		got := rules.WhyNotReplaceable(s.Now, (*state.View)(&s.View), 3*time.Second)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.situation, got, c.want)
		}
	}
}
