package ha_test

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/ha"
)

// TestOutdated says which running standbys show readers something else than what the leader has.
func TestOutdated(t *testing.T) {
	const follows = "me a\nupstream b\nleader b\nmember b primary running\n"
	const diverged = "rejoin lineage tl 2 lsn 0/200 switches 1@0/90\ntask lineage\n"
	for name, tc := range map[string]struct{ situation, want string }{
		"it streams":                      {follows + "local standby lsn 0/100 streaming", ""},
		"it waits for a restart":          {follows + "local standby lsn 0/100 streaming lacks -1s", "its replay is paused until a restart: max_connections is 100 here and 200 on the primary"},
		"somebody has paused it":          {follows + "local standby lsn 0/100 streaming paused", ""},
		"no stream for a moment":          {follows + "local standby lsn 0/100 not-streaming -29s", ""},
		"no stream for long":              {follows + "local standby lsn 0/100 not-streaming -30s", "it does not stream"},
		"the leader is down, too":         {"me a\nupstream b\nleader b\nmember b primary crashed\nlocal standby lsn 0/100 not-streaming -1h", ""},
		"nobody leads":                    {"me a\nupstream b\nmember b replica running\nvacant since -1h last b\nlocal standby lsn 0/100 not-streaming -1h", ""},
		"of nobody":                       {"me a\nupstream none\nleader b\nmember b primary running\nlocal standby lsn 0/100 not-streaming -1s", "it runs without an upstream"},
		"it reads the archive":            {follows + "local standby lsn 0/100 restores not-streaming -1h", ""},
		"the archive alone, by its tag":   {"me a\ntags nostream\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -1h", ""},
		"of nobody, with an archive":      {"me a\nupstream none\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -1s", "it runs without an upstream"},
		"adopted, with an archive":        {"me a\nleader b\nmember b primary running\nlocal standby lsn 0/100 restores not-streaming -30s", "it does not stream"},
		"on a branch that was left":       {follows + diverged + "local standby lsn 0/100 not-streaming -4s", "it has diverged from the leader: the upstream left timeline 1 at 0/90"},
		"on a timeline of its own":        {follows + "rejoin lineage tl 1 lsn 0/200\ntask lineage\nlocal standby tl 3 lsn 0/100 not-streaming -4s", "it has diverged from the leader: "},
		"on a branch, and it streams now": {follows + diverged + "local standby lsn 0/100 streaming", ""},
	} {
		s := situation(t, tc.situation, nil)
		v := &s.View
		if l := v.Rejoin.Lineage; l != nil { // as it was told
			out := ha.TaskDone{ID: v.Task.ID}
			out.Outcome.Lineage = l
			s.View = ha.Fold(s.Now, s.View, out)
		}
		for range 2 { // it stays so when the leader does not answer the next time
			s.View = ha.Fold(s.Now, s.View, ha.Observed{Sent: s.Now, Observation: v.Local.Obs})
			if got := s.View.Local.Outdated; !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("%s: %q, want %q", name, got, tc.want)
			}
			if got := ha.Member(&s.View).TanistOutdated; got != s.View.Local.Outdated { // /replica and list read it there
				t.Errorf("%s: the member key says %q", name, got)
			}
			s.View.Rejoin.Lineage = nil
		}
	}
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
