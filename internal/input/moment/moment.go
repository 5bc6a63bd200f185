// Package moment reads points in time and durations as people type them.
package moment

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrUnreadable is the error of a text that is not a date with or without a time.
var ErrUnreadable = errors.New("not an unambiguous date and time, as in ISO 8601")

// The parts of the layouts. A date of numbers alone begins with its year: 03/05/2027 is ambiguous.
var (
	dates = []string{
		"2006-1-2", "2006/1/2", "2006.1.2", "20060102",
		"2 Jan 2006", "2 January 2006", "2-Jan-2006", "Jan 2 2006", "January 2 2006",
	}
	// Fractions of seconds are read, too.
	clocks  = []string{" 15:04:05", " 15:04", " 15", " 150405", " 1504", " 3:04:05 PM", " 3:04 PM", " 3 PM", ""}
	offsets = []string{"", "-07:00", "-0700", "-07", " -07:00", " -0700", " -07"}
	utc     = []string{"UTC", "GMT", "Z"}
)

var (
	isoT        = regexp.MustCompile(`(\d)T(\d)`)
	afterNumber = regexp.MustCompile(`(\d)([A-Z])`)
	comma       = regexp.MustCompile(`,(\s)`)
	zoneName    = regexp.MustCompile(`^[A-Z]+$`)
)

// Parse reads ISO 8601, its common spellings, and what date(1) prints. Where text names no time
// zone, local is meant and zoned is false. Names of zones are ambiguous: only UTC, GMT and the name
// that local has at that time are read. A weekday must fit the date.
func Parse(text string, local *time.Location) (t time.Time, zoned bool, err error) {
	plain, weekday, zone := split(text)
	isUTC := slices.Contains(utc, zone)
	if isUTC {
		local = time.UTC
	}
	t, hasOffset, ok := tryLayouts(plain, local)
	name, offset := t.Zone()
	rightZone := zone == "" || zone == name || isUTC && offset == 0
	if !ok || !rightZone || weekday != "" && !names(weekday, t.Weekday().String()) {
		return time.Time{}, false, ErrUnreadable
	}
	return t, hasOffset || zone != "", nil
}

// split takes the weekday and the name of a zone out of text, and makes the rest uniform.
func split(text string) (plain, weekday, zone string) {
	text = isoT.ReplaceAllString(strings.ToUpper(text), "$1 $2")
	text = comma.ReplaceAllString(afterNumber.ReplaceAllString(text, "$1 $2"), "$1")
	var rest []string
	for _, word := range strings.Fields(text) {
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

// names reports whether word is name, or its first three letters.
func names(word, name string) bool {
	return strings.EqualFold(word, name) || strings.EqualFold(word, name[:3])
}

func isWeekday(word string) bool {
	for day := time.Sunday; day <= time.Saturday; day++ {
		if names(word, day.String()) {
			return true
		}
	}
	return false
}

func isMonth(word string) bool {
	for month := time.January; month <= time.December; month++ {
		if names(word, month.String()) {
			return true
		}
	}
	return false
}

func tryLayouts(plain string, local *time.Location) (t time.Time, hasOffset, ok bool) {
	for _, offset := range offsets {
		for _, clock := range clocks {
			layouts := []string{"Jan 2" + clock + offset + " 2006"} // of date(1)
			for _, date := range dates {
				layouts = append(layouts, date+clock+offset)
			}
			for _, layout := range layouts {
				if t, err := time.ParseInLocation(layout, plain, local); err == nil {
					return t, offset != "", true
				}
			}
		}
	}
	return time.Time{}, false, false
}
