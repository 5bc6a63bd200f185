package table

import "github.com/tanist-ha/tanist/dcs"

// History is the table of a cluster's timelines.
func History(h dcs.History) Table {
	t := Table{
		columns:    []string{"TL", "LSN", "Reason", "Timestamp", "New Leader"},
		alignRight: map[string]bool{"TL": true, "LSN": true},
		keepEmpty:  true,
	}
	for _, line := range h {
		t.rows = append(t.rows, []any{line.Timeline, line.LSN, line.Reason, line.Timestamp, line.Leader})
	}
	return t
}
