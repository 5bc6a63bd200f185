package dcs

import "testing"

// A copy of the store writes the keys one by one, and /upgrade is the last by name.
//
//evidence:dcs-replaced
func TestLedSinceUpgradeSurvivesCopy(t *testing.T) {
	forward, back := &Upgrade{Version: 9}, &Upgrade{Version: 9, Rollback: true}
	promoted := History{{Timeline: 1, LSN: 90}}
	for name, c := range map[string]struct {
		cluster Cluster
		led     bool
	}{
		"upgraded":               {Cluster{Upgrade: forward, HistoryVersion: 9}, false},
		"copied before a start":  {Cluster{Upgrade: forward, HistoryVersion: 12}, false},
		"copied after a start":   {Cluster{Upgrade: forward, Reserved: Reserved{Version: 8, Timeline: 1}}, true},
		"copied after Patroni":   {Cluster{Upgrade: forward, History: promoted, HistoryVersion: 3}, true},
		"rolled back":            {Cluster{Upgrade: back, Reserved: Reserved{Version: 9, Timeline: 4}}, false},
		"rolled back and led":    {Cluster{Upgrade: back, Reserved: Reserved{Version: 10, Timeline: 4}}, true},
		"rolled back and copied": {Cluster{Upgrade: back, Reserved: Reserved{Version: 8, Timeline: 5}}, true},
	} {
		if got := c.cluster.LedSinceUpgrade(); got != c.led {
			t.Errorf("%s: %v", name, got)
		}
	}
}
