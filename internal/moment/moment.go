// Package moment reads points in time as people type them.
package moment

import (
	"errors"
	"strings"
	"time"
)

// ErrUnreadable is the error of a text that is not a date with or without a time.
var ErrUnreadable = errors.New("not a date and time in the form of ISO 8601")

var (
	days  = []string{"2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02 15", "2006-01-02"} // fractions of seconds are read, too
	zones = []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07"}
)

// Parse reads ISO 8601 and its common spellings. Where text names no time zone, local is meant and zoned is false. Of the names of zones only
// UTC is read, as others are ambiguous.
func Parse(text string, local *time.Location) (t time.Time, zoned bool, err error) {
	plain := strings.ToUpper(strings.Join(strings.Fields(text), " "))
	if day, clock, ok := strings.Cut(plain, "T"); ok && len(day) == len("2006-01-02") {
		plain = day + " " + clock
	}
	if utc, ok := strings.CutSuffix(plain, "UTC"); ok {
		plain = strings.TrimSuffix(utc, " ") + "Z"
	}
	plain = strings.Replace(plain, " Z", "Z", 1)
	for _, day := range days {
		if t, err := time.ParseInLocation(day, plain, local); err == nil {
			return t, false, nil
		}
		for _, zone := range zones {
			if t, err := time.Parse(day+zone, plain); err == nil {
				return t, true, nil
			}
		}
	}
	return time.Time{}, false, ErrUnreadable
}
