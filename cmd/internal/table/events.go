package table

import (
	"slices"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/isotime"
)

// Events is the table of a cluster's changes of leader, for the given format.
func Events(events []dcs.Event, format string) Table {
	t := Table{
		columns: []string{"Time", "TL", "New Leader", "Before", "Without Leader", "Promotion", "Rule", "Cause"},
		alignRight: map[string]bool{
			"TL": true, "Without Writes": true, "Stop": true, "Without Leader": true, "Promotion": true,
		},
	}
	at := len(t.columns) // programs count the columns, so new ones come last
	if ForPeople(format) {
		at = slices.Index(t.columns, "Without Leader")
	}
	t.columns = slices.Insert(t.columns, at, "Without Writes", "Stop")
	for _, e := range events {
		stop := ""
		if d, isKnown := overview.StopOf(e); isKnown {
			stop = formatDuration(d)
		}
		t.rows = append(t.rows, slices.Insert([]any{
			isotime.Seconds(e.At), e.Timeline, e.Leader, e.Former,
			formatDuration(e.Vacant), formatDuration(e.Promoted), e.Rule, e.Cause,
		}, at, any(overview.OutageOf(e).String()), any(stop)))
	}
	return t
}

func formatDuration(d time.Duration) string { return d.Round(10 * time.Millisecond).String() }
