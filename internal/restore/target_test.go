package restore

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/hinted"
)

// Each of these is how one of the commands prints a time.
func TestPrintedTimesAreTargets(t *testing.T) {
	at := time.Date(2027, 1, 5, 13, 30, 0, 0, time.UTC)
	for _, text := range []string{FormatTime(at), "Tue 2027-01-05 13:30:00 UTC", "Tue 2027-01-05 14:30:00+01:00"} {
		if got, err := ParseTarget(text, time.FixedZone("JST", 9*3600)); err != nil || !got.Time.Equal(at) {
			t.Errorf("%s: got %v, %v", text, got.Time, err)
		}
	}
	_, err := ParseTarget("Tue 2027-01-05 14:30 CET", time.UTC)
	if !strings.Contains(hinted.Hint(err), "replace the name by its offset") {
		t.Errorf("another zone's name: %v", err)
	}
}
