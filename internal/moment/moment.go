// Package moment reads points in time and durations as people type them.
package moment

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrUnreadable is the error of a text that is not a date with or without a time.
var ErrUnreadable = errors.New("not an unambiguous date and time, as in ISO 8601")

// ErrZoneName is ErrUnreadable for a time that only has the wrong name of a time zone.
var ErrZoneName = fmt.Errorf("%w: the only names of time zones are UTC and that of this host", ErrUnreadable)

// The parts of the layouts. A date of numbers alone begins with its year: 03/05/2027 is ambiguous.
var (
	dateLayouts = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2 Jan 2006", "2 January 2006", "2-Jan-2006",
		"Jan 2 2006", "January 2 2006",
	}
	// Fractions of seconds are read, too.
	timeLayouts   = []string{" 15:04:05", " 15:04", " 15", " 150405", " 1504", " 3:04:05 PM", " 3:04 PM", " 3 PM", ""}
	offsetLayouts = []string{"", "-07:00", "-0700", "-07", " -07:00", " -0700", " -07"}
	utcNames      = []string{"UTC", "GMT", "Z"}
)

var (
	isoT             = regexp.MustCompile(`(\d)T(\d)`)
	letterAfterDigit = regexp.MustCompile(`(\d)([A-Z])`)
	comma            = regexp.MustCompile(`,(\s)`)
	zoneName         = regexp.MustCompile(`^[A-Z]+$`)
)

// Parse reads ISO 8601, its common spellings, and the output of date(1). If text names no time
// zone, local is used and zoned is false. Zone names are ambiguous, so only UTC, GMT and the name
// of local at that time are accepted. A weekday must match the date.
func Parse(text string, local *time.Location) (t time.Time, zoned bool, err error) {
	plain, weekday, zone := splitWeekdayAndZone(text)
	isUTC := slices.Contains(utcNames, zone)
	if isUTC {
		local = time.UTC
	}
	t, hasOffset, ok := tryLayouts(plain, local)
	name, offset := t.Zone()
	rightZone := zone == "" || zone == name || isUTC && offset == 0
	if ok && !rightZone {
		return time.Time{}, false, ErrZoneName
	}
	if !ok || weekday != "" && !matchesName(weekday, t.Weekday().String()) {
		return time.Time{}, false, ErrUnreadable
	}
	return t, hasOffset || zone != "", nil
}

// splitWeekdayAndZone removes the weekday and the zone name from text, and normalizes the rest.
func splitWeekdayAndZone(text string) (plain, weekday, zone string) {
	text = isoT.ReplaceAllString(strings.ToUpper(text), "$1 $2")
	text = comma.ReplaceAllString(letterAfterDigit.ReplaceAllString(text, "$1 $2"), "$1")
	var rest []string
	for word := range strings.FieldsSeq(text) {
		switch {
		case weekday == "" && isWeekday(word):
			weekday = word
		case zone == "" && zoneName.MatchString(word) && !isMonth(word) && word != "AM" && word != "PM":
			zone = word
		default:
			rest = append(rest, word)
		}
	}
	return strings.Join(rest, " "), weekday, zone
}

// matchesName reports whether word is name, or its first three letters.
func matchesName(word, name string) bool {
	return strings.EqualFold(word, name) || strings.EqualFold(word, name[:3])
}

func isWeekday(word string) bool {
	for day := time.Sunday; day <= time.Saturday; day++ {
		if matchesName(word, day.String()) {
			return true
		}
	}
	return false
}

func isMonth(word string) bool {
	for month := time.January; month <= time.December; month++ {
		if matchesName(word, month.String()) {
			return true
		}
	}
	return false
}

func tryLayouts(plain string, local *time.Location) (t time.Time, hasOffset, ok bool) {
	for _, offset := range offsetLayouts {
		for _, clock := range timeLayouts {
			layouts := []string{"Jan 2" + clock + offset + " 2006"} // of date(1)
			for _, date := range dateLayouts {
				layouts = append(layouts, date+clock+offset)
			}
			for _, layout := range layouts {
				if t, err := time.ParseInLocation(layout, plain, local); err == nil {
					return t, offset != "", offset == "" || isClearOffset(plain, clock, t)
				}
			}
		}
	}
	return time.Time{}, false, false
}

// hyphenated matches an ending that is either a negative offset or a part of the time.
var hyphenated = regexp.MustCompile(`\d-[\d:]+$`)

// isClearOffset refuses the times in file names, such as "2024-03-05 14-15" and 20240305-1415. A
// hyphen is a sign only after the minutes or a space, and only in the range of real time zones.
func isClearOffset(plain, clock string, t time.Time) bool {
	_, offset := t.Zone()
	hasMinutes := strings.Contains(clock, "04")
	return offset >= -12*3600 && (hasMinutes || !hyphenated.MatchString(plain))
}
