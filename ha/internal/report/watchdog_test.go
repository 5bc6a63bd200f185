package report

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
)

func TestShortTTLLimitsOnlyAWatchdogThatExists(t *testing.T) {
	now := time.Unix(1e9, 0)
	v := state.View{Settings: settings.DefaultSettings()}
	v.Self.Watchdog, v.Settings.TTL = "/dev/watchdog", 3*time.Second
	v.Settings.Watchdog.Mode, v.Settings.Watchdog.SafetyMargin = settings.WatchdogAutomatic, 5*time.Second
	for device, want := range map[state.WatchdogView]int{
		{}:                                    0,
		{Checked: now, Lacks: "no such file"}: 0,
		{Checked: now}:                        1,
	} {
		v.Watchdog = device
		if got := watchdogFindings(now, &v); len(got) != want {
			t.Errorf("%+v: %v", device, got)
		}
	}
}
