package table

import (
	"cmp"
	"time"

	"github.com/tanist-ha/tanist/internal/isotime"
	"github.com/tanist-ha/tanist/operate"
)

// Backups is the table of the last and the next runs. People get the times in zone, and the errors
// below the table.
func Backups(all []operate.BackupStatus, format string, zone *time.Location) Table {
	show := isotime.Seconds
	if ForPeople(format) {
		show = func(t time.Time) string { return isotime.ForPeople(t.In(zone)) }
	}
	t := Table{
		columns:    []string{"Job", "Schedule", "Last Success", "Took", "Label", "State", "Next", "Error", "Warnings"},
		alignRight: map[string]bool{"Took": true},
	}
	for _, s := range all {
		last, took, state, next := "", "", "", ""
		if !s.Success.Ended.IsZero() {
			last, took = show(s.Success.Ended), s.Success.Ended.Sub(s.Success.Began).String()
		}
		if s.Running.ID != "" {
			state = "running"
		} else if s.Failure.ID != "" {
			state = "failed"
		}
		if at := earliest(s.Next, s.RetryAt); !at.IsZero() {
			next = show(at)
		}
		t.rows = append(t.rows, []any{
			string(s.Kind), s.Schedule, last, took, s.Success.Label, state, next, s.Failure.Error, s.Success.Warnings,
		})
	}
	if ForPeople(format) {
		return t.Without("Error", "Warnings")
	}
	return t
}

// earliest ignores a time that is zero.
func earliest(a, b time.Time) time.Time {
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return cmp.Or(a, b)
}
