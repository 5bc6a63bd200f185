package ha_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// TestOutdated checks which running standbys count as outdated for readers.
//
//evidence:c11
func TestOutdated(t *testing.T) {
	const follows = "me a\nupstream b\nleader b\nmember b primary running\n"
	const diverged = "rejoin lineage tl 2 lsn 0/200 switches 1@0/90\ntask lineage\n"
	for name, tc := range map[string]struct{ situation, want string }{
		"it streams": {follows + "local standby lsn 0/100 streaming", ""},
		"it waits for a restart": {
			follows + "local standby lsn 0/100 streaming lacks -1s",
			"its replay is paused until a restart: max_connections is 100 here and 200 on the primary",
		},
		"somebody has paused it": {follows + "local standby lsn 0/100 streaming paused", ""},
		"no stream for a moment": {follows + "local standby lsn 0/100 not-streaming -29s", ""},
		"no stream for long": {
			follows + "local standby lsn 0/100 not-streaming -30s", "it does not stream",
		},
		"the leader is down, too": {
			"me a\nupstream b\nleader b\nmember b primary crashed\nlocal standby lsn 0/100 not-streaming -1h", "",
		},
		"nobody leads": {
			"me a\nupstream b\nmember b replica running\nvacant since -1h last b\nlocal standby lsn 0/100 not-streaming -1h",
			"",
		},
		"of nobody": {
			"me a\nupstream none\nleader b\nmember b primary running\nlocal standby lsn 0/100 not-streaming -1s",
			"it runs without an upstream",
		},
		"it reads the archive": {follows + "local standby lsn 0/100 restores not-streaming -1h", ""},
		"the archive has had nothing for long": {
			follows + "optime 0/200\nlocal standby lsn 0/100 restores stalled -2m",
			"it does not stream, and the WAL that it needs is not in the archive",
		},
		"the archive may still get it": {follows + "optime 0/200\nlocal standby lsn 0/100 restores stalled -1m", ""},
		"the archive alone, by its tag": {
			"me a\ntags nostream\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -1h",
			"",
		},
		"of nobody, with an archive": {
			"me a\nupstream none\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -1s",
			"it runs without an upstream",
		},
		"adopted, with an archive": {
			"me a\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -30s",
			"it does not stream",
		},
		"on a branch that was left": {
			follows + diverged + "local standby lsn 0/100 not-streaming -4s",
			"it has diverged from the leader: the upstream left timeline 1 at 0/90",
		},
		"on a timeline of its own": {
			follows + "rejoin lineage tl 1 lsn 0/200\ntask lineage\nlocal standby tl 3 lsn 0/100 not-streaming -4s",
			"it has diverged from the leader: ",
		},
		"on a branch, and it streams now": {follows + diverged + "local standby lsn 0/100 streaming", ""},
	} {
		s := situation(t, tc.situation, nil)
		v := &s.View
		if l := v.Rejoin.Lineage; l != nil { // as if the leader had responded
			out := ha.TaskDone{ID: v.Task.ID}
			out.Outcome.Lineage = l
			s.View = ha.Fold(s.Now, s.View, out)
		}
		for range 2 { // it stays so when the leader does not answer the next time
			s.View = ha.Fold(s.Now, s.View, ha.Observed{Sent: s.Now, Observation: v.Local.Obs})
			if got := s.View.Local.Outdated; !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("%s: %q, want %q", name, got, tc.want)
			}
			// /replica and list read it there
			if got := ha.Member(&s.View).TanistOutdated; got != s.View.Local.Outdated {
				t.Errorf("%s: the member key says %q", name, got)
			}
			s.View.Rejoin.Lineage = nil
		}
	}
}

// Reinit and maintenance mode do not wait for the archive. They say what they leave out.
func TestSkippedArchivingIsPublished(t *testing.T) {
	const cluster = "me a\nleader b\nmember b primary running\nrejoin lineage tl 2 lsn 0/200 switches 1@0/F4\n"
	const idle = "local standby lsn 0/90 not-streaming -1s unarchived 5\n"
	wipe := postgres.Task{Kind: postgres.TaskWipe}
	follow := postgres.Task{Kind: postgres.TaskFollow, Upstream: &postgres.Upstream{Name: "b"}}
	for name, tc := range map[string]struct {
		situation string
		task      postgres.Task
		named     bool
	}{
		"reinit":                        {"local down lsn 0/90 unarchived 5", wipe, true},
		"reinit, nothing is left":       {"local down lsn 0/90", wipe, false},
		"reinit, all members archive":   {"settings archive always\nlocal down lsn 0/90 unarchived 5", wipe, false},
		"a first upstream":              {idle + "upstream none", follow, true},
		"a first upstream, after a try": {idle + "upstream none\nlast archive at -2s", follow, false},
		"another upstream":              {idle + "upstream c", follow, false},
	} {
		s := situation(t, cluster+tc.situation, nil)
		v := ha.Fold(s.Now, s.View, ha.Begun{ID: 7, Sent: s.Now, Action: ha.RunTask{Task: tc.task}})
		if got := ha.Member(&v).TanistUnarchived; strings.HasPrefix(got, "5 WAL files") != tc.named {
			t.Errorf("%s: the member key says %q", name, got)
		}
	}
}

// After a restart of the agent, only the server can tell whether it has had an upstream.
func TestAdoptedStandbyArchives(t *testing.T) {
	const adopted = "me a\nlocal standby lsn 0/90 not-streaming -1s unarchived 5\n" +
		"leader b\nmember b primary running\n" +
		"rejoin lineage tl 2 lsn 0/200 switches 1@0/F4\n"
	neverStreamed := func(_ time.Time, v *ha.View) { v.Local.Obs.SQL.Received = 0 }
	assertDecision(t, situation(t, adopted, neverStreamed), "follow.archive: stopping")
	assertDecision(t, situation(t, adopted, nil), "follow.upstream")
	assertDecision(t, situation(t, adopted+"tags nostream", neverStreamed), "follow.upstream")
}

// Files that could not be archived are named in the member key, for list.
func TestHoleInTheArchiveIsPublished(t *testing.T) {
	const why = "5 WAL files, from A to E: archive_command is empty"
	s := situation(t, "me a\nlocal down unarchived 5\nleader b\nmember b primary running\ntask archive", nil)
	v := ha.Fold(s.Now, s.View, ha.TaskDone{ID: s.View.Task.ID, Fault: &ha.Fault{Kind: ha.FaultOther, Text: why}})
	if got := ha.Member(&v).TanistUnarchived; got != why {
		t.Errorf("the member key says %q, want %q", got, why)
	}
}
