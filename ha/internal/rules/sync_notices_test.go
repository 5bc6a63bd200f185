package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

func TestBlockedCommitsAreReported(t *testing.T) {
	strict := settings.SyncSettings{Mode: synchronous.Priority, Strict: true}
	for name, tt := range map[string]struct {
		settings settings.SyncSettings
		fault    func(*fakeSyncPrimary)
	}{
		"strict, the standby is gone": {strict, func(p *fakeSyncPrimary) { p.disconnect("b") }},
		"the only standby stalls": {
			settings.SyncSettings{Mode: synchronous.Quorum},
			func(p *fakeSyncPrimary) { p.stalled = []string{"b"} },
		},
		"the user's own list": {settings.SyncSettings{}, func(p *fakeSyncPrimary) {
			p.names, p.writes = "b", true
			p.v.Settings.Postgres.Parameters = map[string]string{"synchronous_standby_names": "b"}
			p.disconnect("b")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newFakePrimary(tt.settings, "b")
			reported := func(want bool) {
				t.Helper()
				findings := strings.Join(report.Sentences(report.Findings(p.now, &p.v)), "\n")
				for _, text := range []string{Member(&p.v).TanistAils, findings} {
					if strings.Contains(text, "commits are blocked") != want {
						t.Fatalf("want a report: %t; got %q", want, text)
					}
				}
			}
			p.run(time.Second)
			tt.fault(p)
			p.run(report.BlockedCommitsGrace / 2)
			reported(false)
			p.run(report.BlockedCommitsGrace)
			reported(true)
			slow := postgres.Observation{Postmaster: p.v.Local.Obs.Postmaster, SQLError: "no answer yet"}
			p.v = state.Fold(p.now, p.v, state.Observed{Sent: p.now, Observation: slow})
			reported(true)
			if cause := report.CommitsBlocked(&p.v); !strings.Contains(cause, "(hint: look again") {
				t.Errorf("the agent cannot know the cause now, but says: %s", cause)
			}
			p.run(time.Second)
			reported(true)
			p.disconnect("b")
			p.connect("b")
			p.stalled = nil
			p.run(time.Second)
			reported(false)
		})
	}
}

// The standby may have returned meanwhile, and the finding can cost its sessions their queries.
func TestSlowAnswerDoesNotBeginReportOfBlockedCommits(t *testing.T) {
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority, Strict: true}, "b")
	p.run(time.Second)
	p.disconnect("b")
	p.run(report.BlockedCommitsGrace / 2)
	p.now = p.now.Add(report.BlockedCommitsGrace)
	slow := postgres.Observation{Postmaster: p.v.Local.Obs.Postmaster, SQLError: "no answer yet"}
	p.v = state.Fold(p.now, p.v, state.Observed{Sent: p.now, Observation: slow})
	if cause := report.CommitsBlocked(&p.v); cause != "" {
		t.Errorf("without an answer of the server, the agent reports: %s", cause)
	}
}

// PostgreSQL prefers a WAL sender that has not read the new list, if it comes first in its array.
// The matrix has shown that in state/frozen-wal-sender/agent-restart/strict.
func TestHungSenderIsReported(t *testing.T) {
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority, Strict: true}, "b", "c")
	p.v.Self.Scope, p.senders[0].PID, p.writes = "demo", 77, true
	p.run(time.Second)
	p.want(t, "b", "b")
	p.stalled, p.frozen = []string{"b"}, "b"
	p.run(2*state.StallTimeout + report.BlockedCommitsGrace)
	const want = "the WAL sender of b hangs, and still counts as synchronous " +
		"(hint: find out what process 77 on a is waiting for, or run: tanistctl restart demo a)"
	if got := report.CommitsBlocked(&p.v); p.names != "c" || !strings.HasSuffix(got, want) {
		t.Errorf("with the list %q, the report is %q", p.names, got)
	}
	p.stalled, p.frozen = nil, ""
	p.run(time.Second)
	if got := report.CommitsBlocked(&p.v); got != "" {
		t.Errorf("the report outlasts the hang: %q", got)
	}
}

// TestFallBackIsLogged checks that it is a warning, unless the standby has asked to be released.
func TestFallBackIsLogged(t *testing.T) {
	for _, asked := range []bool{false, true} {
		p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b")
		p.run(time.Second)
		if !slices.ContainsFunc(p.steps, func(r Verdict) bool { return strings.HasSuffix(r.Text, "wait for 1 of b") }) {
			t.Errorf("the new synchronous standby is not logged: %v", p.steps)
		}
		p.v.Store.Cluster.Members[0].Data.Tags = map[string]any{"nosync": asked}
		p.disconnect("b")
		p.run(time.Second)
		last := p.steps[len(p.steps)-1]
		if !strings.Contains(last.Text, "commits are asynchronous") || IsFailure(last) == asked {
			t.Errorf("asked %t: logged %q, as a warning: %t", asked, last.Text, IsFailure(last))
		}
	}
}

func TestStrictModeWarnsOnce(t *testing.T) {
	const warning = "WARN No active replication connections from Patroni members " +
		"and synchronous_mode_strict is requested"
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority, Strict: true}, "b")
	lines, log := report.PatroniLog{}, ""
	for second := range 20 {
		if second == 2 {
			p.disconnect("b")
		}
		p.run(time.Second)
		for _, line := range lines.Next(&p.v, nil) {
			log += line.Level.String() + " " + line.Text + "\n"
		}
	}
	if strings.Count(log, warning) != 1 {
		t.Errorf("logged:\n%s", log)
	}
}
