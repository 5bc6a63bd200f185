package hatest

import "testing"

// TestFailedStartLosesNoWAL crashes a primary that has WAL which it has not sent, and keeps it from
// starting again. The next primary must have that WAL.
//
//evidence:c8
func TestFailedStartLosesNoWAL(t *testing.T) {
	for name, tt := range map[string]struct{ config, fault string }{
		"a full disk":             {"", "fill a"},
		"failing starts":          {"", "fail starts a 5"},
		"strict mode":             {`,"synchronous_mode":"on","synchronous_mode_strict":true`, "fill a"},
		"primary_start_timeout 0": {`,"primary_start_timeout":0`, ""},
		"a slow start":            {`,"primary_start_timeout":5`, "slow a 60s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := `{"ttl":20,"loop_wait":5,"retry_timeout":5` + tt.config + `}`
			s := switchoverStory{NewStory(Options{Config: config}), t}
			s.mustDo("start a", "advance 3s", "start b", "start c", "advance 10s", tt.fault, "kill busy-server a")
			wal := s.w.node("a").server.Log()
			s.mustDo("advance 40s")
			next := s.writableName()
			if next == "" || next == "a" || !s.w.node(next).server.Has(wal[len(wal)-1]) || s.w.violation != "" {
				t.Fatalf("%q takes writes, and must have the last record of a; %s\n%s", next, s.w.violation,
					lastLines(s.w.log.String()))
			}
		})
	}
}
