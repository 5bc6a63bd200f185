package healthcheck

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

func TestArchiveNamesTheCause(t *testing.T) {
	const command = "archive_command"
	start, ready := time.Unix(1000, 0), []string{"000000010000000000000003"}
	running := func(since time.Duration) *Archiver {
		return &Archiver{Setting: command, Runs: true, Started: start.Add(since)}
	}
	for name, tt := range map[string]struct {
		waited   time.Duration
		archiver *Archiver
		failed   string
		want     string
	}{
		"a moment":               {time.Second, nil, "", ""},
		"an ordinary failure":    {time.Second, nil, ready[0], "the archiver fails with 0000"},
		"a failure that is over": {time.Second, nil, "000000010000000000000002", ""},
		"no archiver":            {20 * time.Second, &Archiver{Setting: command}, "", "is missing"},
		"a new archiver":         {20 * time.Second, running(19 * time.Second), "", "is missing"},
		"slow":                   {20 * time.Second, running(-time.Hour), "", ""},
		"hangs":                  {2 * time.Minute, running(-time.Hour), "", "archive_command hangs"},
		"hangs after promotion":  {2 * time.Minute, running(time.Second), "", "archive_command hangs"},
		"installed, and fails":   {2 * time.Minute, running(time.Minute), ready[0], "the archiver fails"},
		"empty":                  {2 * time.Minute, &Archiver{Runs: true}, "", "archive_command is empty"},
		"archive_mode is off":    {2 * time.Minute, &Archiver{Off: true, Setting: command}, "", ""},
		"not known":              {2 * time.Minute, nil, "", "for over a minute: WAL accumulates"},
	} {
		var c Checkup
		facts := &postgres.SQLFacts{Health: postgres.Health{ArchiveFailed: tt.failed}}
		c.Archive(start, ready, facts)
		now := start.Add(tt.waited)
		if tt.archiver != nil && c.ArchiveIsLate(now) {
			c.SetArchiver(*tt.archiver)
		}
		got := c.Archive(now, ready, facts)
		if (len(got) == 0) != (tt.want == "") || len(got) > 0 && !strings.Contains(got[0].Cause, tt.want) {
			t.Errorf("%s: got %v, want %q", name, got, tt.want)
		}
	}
}

// Time in which the server did not run as this primary is no evidence against its archiver.
func TestArchiveWaitBeginsAgain(t *testing.T) {
	start, ready := time.Unix(1000, 0), []string{"000000010000000000000003"}
	for name, later := range map[string][]postgres.SQLFacts{
		"restart":   {{StartedAt: start}},
		"promotion": {{InRecovery: true}, {}},
	} {
		var c Checkup
		c.Archive(start, ready, &postgres.SQLFacts{})
		for _, facts := range later {
			if got := c.Archive(start.Add(time.Hour), ready, &facts); got != nil {
				t.Errorf("after a %s: %v", name, got)
			}
		}
	}
}

// A standby archives only with archive_mode = always.
func TestArchiveOfAStandby(t *testing.T) {
	start, ready := time.Unix(1000, 0), []string{"000000010000000000000003"}
	facts := &postgres.SQLFacts{InRecovery: true, Health: postgres.Health{ArchiveFailed: ready[0]}}
	for _, always := range []bool{true, false} {
		var c Checkup
		c.Archive(start, ready, facts)
		now := start.Add(time.Hour)
		if got := c.Archive(now, ready, facts); got != nil {
			t.Errorf("before archive_mode is known: %v", got)
		}
		if c.ArchiveIsLate(now) {
			c.SetArchiver(Archiver{Off: !always, Setting: "archive_command", Runs: always})
		}
		if got := c.Archive(now, ready, facts); (got != nil) != always {
			t.Errorf("always is %v: got %v", always, got)
		}
		if c.ArchiveIsLate(now) != always {
			t.Errorf("always is %v, but looking at the archiver again is %v", always, !always)
		}
	}
}
