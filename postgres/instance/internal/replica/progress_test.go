package replica

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

func TestErrorQuotesNoProgress(t *testing.T) {
	const script = `echo "no space"; for n in $(seq 20); do echo " $n/100 kB ($n%), 0/1 tablespace"; done; exit 1`
	lines := 0
	err := program.Command{
		Path: "/bin/sh", Args: []string{"-c", script}, Line: func(string) { lines++ }, Progress: progressLine,
	}.Run(t.Context())
	if want := "sh: exit status 1: no space"; err == nil || err.Error() != want || lines != 21 {
		t.Errorf("got %v after %d lines, want %q after 21", err, lines, want)
	}
}

// Lines as pg_basebackup 14 to 19 writes them, once per second.
func TestProgress(t *testing.T) {
	var reported []string
	m := progressMeter{work: "base backup", phase: func(p postgres.Phase) {
		reported = append(reported, p.Text)
		if p.Name != postgres.PhaseProgress || (p.Progress == nil) != (len(reported) == 1) {
			t.Errorf("%+v", p)
		}
	}}
	began := time.Unix(1000, 0)
	for second, line := range []string{
		"waiting for checkpoint",
		"      0/1048576 kB (0%), 0/1 tablespace",
		" 102400/1048576 kB (9%), 0/1 tablespace",
		" 204800/1048576 kB (19%), 0/1 tablespace", // too soon to report again
		" 204800/1048576 kB (19%), 0/1 tablespace",
		" 204800/1048576 kB (19%), 0/1 tablespace",
		" 204800/1048576 kB (19%), 0/1 tablespace",
		" 204800/1048576 kB (19%), 0/1 tablespace", // no progress: the rate drops
		"1048576/1048576 kB (100%), 1/1 tablespace",
	} {
		m.read(line, began.Add(time.Duration(second)*time.Second))
	}
	want := []string{
		"base backup: waiting for a checkpoint of the source",
		"base backup: 0 of 1.0 GB",
		"base backup: 0.1 of 1.0 GB, 100 MB/s, 9 s left",
		"base backup: 0.2 of 1.0 GB, 33 MB/s, 25 s left",
		"base backup: 1.0 of 1.0 GB, 146 MB/s",
	}
	if diff := cmp.Diff(want, reported); diff != "" {
		t.Error(diff)
	}
}
