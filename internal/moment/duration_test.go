package moment_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/moment"
)

func TestParseDuration(t *testing.T) {
	for text, minutes := range map[string]time.Duration{
		"30min": 30, "30 min": 30, "90m": 90, "1h30m": 90, "1h 30min": 90, "120s": 2,
		"1d": 1440, "1.5d": 2160, "1d12h": 2160,
	} {
		if got, err := moment.ParseDuration(text); err != nil || got != minutes*time.Minute {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "30", "1d2", "d", "-1h", "1d-1h", "1 2h", "1month", "200000d"} {
		if got, err := moment.ParseDuration(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
