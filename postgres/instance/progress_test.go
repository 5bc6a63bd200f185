package instance

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/postgres"
)

func TestSilentStepsAreRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		texts := make(chan string, 100)
		report, stop := repeatProgress(postgres.TaskClone, func(p postgres.Phase) { texts <- p.Text })
		time.Sleep(6 * time.Second)
		report(postgres.Phase{Name: postgres.PhaseProgress, Text: "removing the data"})
		time.Sleep(11 * time.Second)
		p := postgres.Progress{Done: 1 << 30, Total: 2 << 30, Rate: 1 << 27}
		report(postgres.Phase{Name: postgres.PhaseProgress, Text: "base backup: " + p.String(), Progress: &p})
		time.Sleep(11 * time.Second)
		stop()
		time.Sleep(time.Minute)
		var got []string
		for len(texts) > 0 {
			got = append(got, <-texts)
		}
		want := []string{
			"removing the data", "removing the data, for 5s", "removing the data, for 10s",
			"base backup: 1.0 of 2.0 GB, 128 MB/s, 8 s left", "base backup: 1.0 of 2.0 GB, and no new figure for 10s",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	})
}
