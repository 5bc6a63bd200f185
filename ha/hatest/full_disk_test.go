package hatest

import "testing"

// A former primary cannot be rewound while its disk is full. However often it has tried, it must
// rejoin soon after the repair, but not while the first space is only just coming back.
func TestRejoinAfterAFullDisk(t *testing.T) {
	const config = `{"postgresql": {
		"remove_data_directory_on_diverged_timelines": false, "remove_data_directory_on_rewind_failure": false}}`
	s := switchoverStory{NewStory(Options{Config: config}), t}
	s.mustDo("start a", "advance 3s", "start b", "advance 30s", "fill a", "advance 600s")
	if s.writableName() != "b" {
		t.Fatalf("b has not taken over\n%s", lastLines(s.w.log.String()))
	}
	a, wal := s.w.node("a").server, s.w.node("b").server.Log()
	for range 2 {
		a.Faults.DiskFull = false
		s.mustDo("advance 25s")
		if a.Has(wal[len(wal)-1]) {
			t.Fatalf("a was rewound before its disk had stayed healthy\n%s", lastLines(s.w.log.String()))
		}
		a.Faults.DiskFull = true
		s.mustDo("advance 20s")
	}
	a.Faults.DiskFull = false
	s.mustDo("advance 60s")
	if !a.Has(wal[len(wal)-1]) || s.w.violation != "" {
		t.Fatalf("a lacks the WAL of b; %s\n%s", s.w.violation, lastLines(s.w.log.String()))
	}
}
