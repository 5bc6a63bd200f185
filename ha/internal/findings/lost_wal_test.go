package findings

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/finding"
)

func TestLostWALFades(t *testing.T) {
	var lost LostWAL
	now := time.Unix(1e9, 0)
	for i, step := range []struct {
		after              time.Duration
		problem, keptAside string
		want               finding.Severity
	}{
		{0, "5 files", "", finding.Warning},
		{lostWALPeriod - time.Second, "5 files", "", finding.Warning},
		{time.Second, "5 files", "", finding.Info},
		{0, "5 files", "2 files wait", finding.Warning},
		{0, "7 files", "", finding.Warning}, // another gap
	} {
		now = now.Add(step.after)
		all := []finding.Finding{finding.New(finding.WALNotArchived, "a", step.problem)}
		got := lost.Fade(now, step.problem, step.keptAside != "", all)
		if got[0].Severity != step.want {
			t.Errorf("step %d: %s, want %s", i, got[0].Severity, step.want)
		}
	}
}
