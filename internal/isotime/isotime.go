// Package isotime prints times as Patroni does.
package isotime

import "time"

// Format prints t in the form of Python's isoformat, which clients compare and parse: the offset is
// a number, never Z, and there are microseconds only if t has any.
func Format(t time.Time) string {
	if t.Nanosecond() < 1000 {
		return Seconds(t)
	}
	return t.Format("2006-01-02T15:04:05.000000-07:00")
}

// Seconds is Format without the fraction of a second.
func Seconds(t time.Time) string { return t.Format("2006-01-02T15:04:05-07:00") }

// ForPeople prints t to the minute, with the day of the week and the name of its zone.
func ForPeople(t time.Time) string { return t.Format("Mon 2006-01-02 15:04 MST") }
