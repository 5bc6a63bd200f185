package table

import (
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/output/isotime"
)

// Events is the table of a cluster's changes of leader.
func Events(events []dcs.Event) Table {
	t := Table{
		columns: []string{
			"Time", "TL", "New Leader", "Before", "Without Writes", "Without Leader", "Promotion", "Rule", "Cause",
		},
		alignRight: map[string]bool{"TL": true, "Without Writes": true, "Without Leader": true, "Promotion": true},
	}
	for _, e := range events {
		t.rows = append(t.rows, []any{
			isotime.Seconds(e.At), e.Timeline, e.Leader, e.Former, overview.OutageOf(e).String(),
			formatDuration(e.Vacant), formatDuration(e.Promoted), e.Rule, e.Cause,
		})
	}
	return t
}

func formatDuration(d time.Duration) string { return d.Round(10 * time.Millisecond).String() }
