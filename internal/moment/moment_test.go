package moment_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/moment"
)

func ExampleParse() {
	t, zoned, err := moment.Parse("2026-12-24 20:00 +09:00", time.UTC)
	fmt.Println(t.UTC(), zoned, err)
	// Output: 2026-12-24 11:00:00 +0000 UTC true <nil>
}

func TestParse(t *testing.T) {
	seoul := time.FixedZone("KST", 9*3600)
	want := time.Date(2026, 12, 24, 11, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2026-12-24T20:00:00+09:00", "2026-12-24T20:00:00.000+0900", "2026-12-24 20:00+09",
		"2026-12-24 20:00:00 +0900", "2026-12-24t11:00:00z", "2026-12-24 11:00 UTC", "2026-12-24T11:00:00 Z",
		"2026-12-24 11Z", "2026-12-24  11:00Z", "2026-12-24T11:00UTC", "2026-12-24 11:00 GMT",
		"20261224T110000Z", "20261224T2000+0900", "2026-12-24 11:00:00 +0000 UTC",
		"Thu Dec 24 11:00:00 UTC 2026", "Thu Dec 24 08:00:00 PM KST 2026", "Thu Dec 24 14:00:00 +03 2026",
		"Thu, 24 Dec 2026 12:00:00 +0100", "Thu 2026-12-24 20:00:00 KST", "2026-12-24T20:00:00,0+09:00",
		"2026-12-24 06:00-05", "20261224T0600-0500", "2026-12-24 06 -05", "2026-12-24 20+09",
	} {
		if got, zoned, err := moment.Parse(text, seoul); err != nil || !zoned || !got.Equal(want) {
			t.Errorf("%q: %v %v %v", text, got, zoned, err)
		}
	}
	for _, text := range []string{
		"2026-12-24T20:00", "2026-12-24 20:00:00.0", "2026-12-24 20", "2026/12/24 20:00",
		"December 24, 2026 8pm", "24-Dec-2026 20:00",
	} {
		if got, zoned, err := moment.Parse(text, seoul); err != nil || zoned || !got.Equal(want) {
			t.Errorf("%q: %v %v %v", text, got, zoned, err)
		}
	}
	for _, text := range []string{
		"", "now", "24.12.2026 20:00", "12/24/2026", "2026-12-24 20:00 CST", "2026-13-01", "20:00",
		"Fri 2026-12-24 20:00", "2026-12-24 20:00 UTC+3", "2026-12-24 20:00 +0300 UTC", "26-12-24",
		"2026-12-24 20:00 X",
		"2026-12-24 20-05", "2026-12-24T20-00", "2026-12-24-08:15", "20261224-0815", "2026-12-24 20:00-15",
	} {
		if got, _, err := moment.Parse(text, seoul); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
