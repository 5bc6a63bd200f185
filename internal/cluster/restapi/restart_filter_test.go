package restapi

import (
	"testing"
	"time"
)

func TestParseTimeout(t *testing.T) {
	for in, want := range map[any]time.Duration{
		300.0:     5 * time.Minute,
		"300":     5 * time.Minute,
		"5min":    5 * time.Minute,
		" 5 min ": 5 * time.Minute,
		"1.5h":    90 * time.Minute,
		"10s":     10 * time.Second,
		"500ms":   500 * time.Millisecond,
		"1d":      24 * time.Hour,
		"":        0,
		"0":       0,
		"-1":      0,
		"5 weeks": 0,
		"NaN":     0,
		"1e300":   0,
		nil:       0,
		true:      0,
		"5m":      0,
	} {
		if got, err := ParseTimeout(in); got != want || (err == nil) != (want > 0) {
			t.Errorf("%v: %v, %v; want %v", in, got, err, want)
		}
	}
}

func TestParseRelease(t *testing.T) {
	for in, want := range map[string]int{
		"17.6":          170006,
		"9.5.2":         90502,
		"17":            0,
		"":              0,
		"17.6 (Debian)": 0,
		"170006":        0,
		"17.x":          0,
	} {
		if got, err := ParseRelease(in); int(got) != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %d, %v; want %d", in, got, err, want)
		}
	}
}
