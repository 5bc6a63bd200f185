package ha_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

// Each situation has lasted for a ttl.
//
//evidence:c12
func TestWhoReportsNoWrites(t *testing.T) {
	const (
		leader   = "me a\nlease held\n"
		standby  = "me a\nlocal standby lsn 0/100 streaming\n"
		stopped  = "me a\nlocal down\n"
		stuck    = "leader b\nmember b promoted running\n"
		sound    = "leader b\nmember b primary running\n"
		nobody   = "no member accepts writes; a says"
		nobodyIn = "no member that a can see"
	)
	withoutStore := func(_ time.Time, v *ha.View) { v.Store.Problem = "timeout" }
	for name, c := range map[string]struct {
		text   string
		change func(time.Time, *ha.View)
		want   string
	}{
		"a sound leader":         {text: leader + "local primary"},
		"a promotion":            {text: leader + "local standby\ntask promote", want: nobody},
		"a stop":                 {text: leader + "local primary\ntask stop", want: nobody},
		"a leader that is down":  {text: leader + "local down", want: nobody},
		"closed after a crash":   {text: leader + "local primary held -1m", want: nobody},
		"sessions fail":          {text: leader + "local primary ails no-new-sessions -1m", want: "no new client"},
		"the postmaster hangs":   {text: leader + "local primary ails server-hangs -1m", want: "no new client"},
		"the archive fails":      {text: leader + "local primary ails archive-fails -1m"},
		"nobody leads":           {text: standby + "vacant since -1m last b", want: nobody},
		"a standby":              {text: standby + sound},
		"a stopped standby":      {text: stopped + sound},
		"beside a stuck leader":  {text: standby + stuck, want: nobody},
		"streams without store":  {text: standby + sound, change: withoutStore},
		"down and without store": {text: stopped + sound, change: withoutStore, want: nobodyIn},
		"beside its keys from before a crash": {
			text: stopped + "leader a\nmember a primary running\n", want: nobody,
			change: func(_ time.Time, v *ha.View) { v.Self.APIURL = v.Store.Cluster.Member("a").Data.APIURL },
		},
		"beside a leader with its name": {
			text:   stopped + "leader a\nmember a primary running\n",
			change: func(_ time.Time, v *ha.View) { v.Self.APIURL = "http://elsewhere/patroni" },
		},
		"has accepted a leader": {text: stopped + sound, change: func(now time.Time, v *ha.View) {
			v.Store.Problem, v.Failsafe.Promise.Until = "timeout", now.Add(time.Second)
		}},
		"the leader's key has changed": {text: standby + stuck, change: func(now time.Time, v *ha.View) {
			v.Store.Stale, v.Store.Sent = true, now.Add(-time.Second)
		}},
		"it changes after the report": {text: standby + stuck, want: nobody, change: func(now time.Time, v *ha.View) {
			v.Store.Stale, v.Store.Sent = true, now.Add(-time.Second)
			v.Findings = []finding.Finding{{Kind: finding.NoWrites}}
		}},
		"maintenance mode": {
			text: leader + "local down", change: func(_ time.Time, v *ha.View) { v.Settings.Paused = true },
		},
		"a standby cluster": {
			text: leader + "local standby", change: func(_ time.Time, v *ha.View) { v.Settings.StandbyCluster = true },
		},
		"before the bootstrap": {
			text: "me a\nlocal empty", change: func(_ time.Time, v *ha.View) { v.Store.Cluster.Initialize = nil },
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := situation(t, c.text, c.change)
			v, last := (*state.View)(&s.View), ha.Reason{Rule: "some.rule", Text: "it waits"}
			v.Internal.Unwritable = rules.UnwritableSince(s.Now.Add(-v.Settings.TTL), v)
			if early := noWrites(s.Now.Add(-time.Millisecond), v, last); len(early) > 0 {
				t.Errorf("before a ttl has passed: %v", early)
			}
			got := findKind(noWrites(s.Now, v, last), finding.NoWrites).Message
			quotes := strings.HasSuffix(got, `"it waits" (rule some.rule)`)
			if !strings.HasPrefix(got, c.want) || quotes != (c.want != "") {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestNoWritesNamesTheLastFailure(t *testing.T) {
	s := situation(t, "me a\nlocal standby\nvacant since -1s last a\nlast promote at -5s refused it has failed", nil)
	v := (*state.View)(&s.View)
	v.Internal.Unwritable = s.Now.Add(-time.Minute)
	got := findKind(noWrites(s.Now, v, ha.Reason{Rule: "some.rule"}), finding.NoWrites).Message
	if !strings.HasSuffix(got, `(rule some.rule); its last failure: "it has failed"`) {
		t.Errorf("got %q", got)
	}
}

// The finding reaches the key and the log once, and ends with its cause.
//
//evidence:c12
func TestNoWritesFromBeginToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		n := startNode(t, server, nil)
		n.waitUntilLeading()
		server.setUnresponsive(true)
		began := n.waitFor("no writes", func(s *ha.Status) bool { return !s.Accepting }).At
		st := n.waitFor("the finding", func(s *ha.Status) bool {
			return findKind(s.Member.TanistFindings, finding.NoWrites).Kind != ""
		})
		f, took := findKind(st.Findings, finding.NoWrites), st.At.Sub(began)
		early := st.Settings.TTL - time.Microsecond // began may be a few events, so nanoseconds, late
		if took < early || took > st.Settings.TTL+st.Settings.LoopWait || f.Severity != finding.Critical ||
			f.Since.Sub(began).Abs() > time.Second || !strings.Contains(f.Message, "(rule leader.not-ready)") {
			t.Errorf("after %v: %+v", took, f)
		}
		time.Sleep(10 * time.Minute)
		server.setUnresponsive(false)
		n.waitUntilLeading()
		synctest.Wait()
		if f := findKind(n.Status().Member.TanistFindings, finding.NoWrites); f.Kind != "" {
			t.Errorf("it has not ended: %+v", f)
		}
		begun, ended := n.countLogged("=notice kind=no-writes"), n.countLogged("-ended kind=no-writes")
		if begun*ended != 1 {
			t.Errorf("its begin was logged %d times, and its end %d times", begun, ended)
		}
		n.shutDown()
	})
}

func noWrites(now time.Time, v *state.View, last ha.Reason) []finding.Finding {
	return report.NoWrites(now, v, last, rules.IsAcceptingWrites(v))
}
