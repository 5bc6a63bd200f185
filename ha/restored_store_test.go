package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// configRead is what a read of the store shows, some time after the situation.
type configRead struct {
	after      time.Duration
	version    dcs.Version // of /config; 2 in the situation
	standby    bool        // what /config says
	reserved   uint32
	hasHistory bool
}

// A restored store undoes neither a promotion nor a demotion (safety 2.9).
//
//evidence:dcs-replaced
func TestRestoredConfigKeepsTheRole(t *testing.T) {
	const (
		leader  = "me a\nlocal primary tl 25\nlease held\nreserved 25\nhistory 1@0/50"
		standby = "me a\nlocal standby tl 25 lsn 0/90\nleader b\nreserved 25\nhistory 1@0/50"
		demoted = "me a\nsettings standby-cluster\nlocal standby tl 25\nleader b\nreserved 60\nhistory 1@0/50"
	)
	restored := configRead{0, 1, true, 25, false}
	for name, c := range map[string]struct {
		situation string
		reads     []configRead
		isStandby bool
	}{
		"demoted":                      {leader, []configRead{{0, 3, true, 25, true}}, true},
		"restored":                     {leader, []configRead{restored}, false},
		"imported with new versions":   {leader, []configRead{{0, 90, true, 25, false}}, false},
		"our write fails for long":     {leader, []configRead{restored, {time.Hour, 1, true, 25, false}}, false},
		"written back":                 {leader, []configRead{restored, {0, 3, false, 25, false}}, false},
		"demoted after all":            {leader, []configRead{restored, {0, 3, true, 25, false}}, true},
		"the leader's key is restored": {standby, []configRead{restored, {time.Second, 1, true, 25, false}}, false},
		"the leader goes by it":        {standby, []configRead{restored, {time.Minute, 1, true, 60, false}}, true},
		"we have missed a demotion":    {standby, []configRead{{0, 1, true, 60, false}}, true},
		"promoted on another branch":   {demoted, []configRead{{0, 3, false, 60, false}}, false},
		"restored after a demotion":    {demoted, []configRead{{0, 1, false, 25, true}}, true},
	} {
		s := parseSituation(t, c.situation)
		raws := map[bool]string{false: "{}", true: `{"standby_cluster":{"host":"far"}}`}
		v, parsed := s.View, raws[s.View.Settings.StandbyCluster]
		v.ConfigRaw = []byte(parsed)
		for _, r := range c.reads {
			e := ha.Loaded{ID: 9, Sent: s.Now.Add(r.after), Cluster: s.View.Store.Cluster}
			raw, offered := raws[r.standby], s.View.Settings
			offered.StandbyCluster, e.Cluster.Reserved.Timeline = r.standby, r.reserved
			e.Cluster.Config = &dcs.Config{Version: r.version, Raw: []byte(raw)}
			if !r.hasHistory {
				e.Cluster.History = nil
			}
			if raw != parsed {
				e.Settings, parsed = &offered, raw
			}
			v = ha.Fold(e.Sent, ha.Fold(e.Sent, v, ha.Begun{ID: e.ID, Action: ha.LoadCluster{}}), e)
			v = ha.Fold(e.Sent, v, ha.SettingsChanged{Settings: offered}) // a reload must change nothing
		}
		if v.Settings.StandbyCluster != c.isStandby || string(v.ConfigRaw) != raws[c.isStandby] {
			t.Errorf("%s: standby cluster: %v, in force: %s", name, v.Settings.StandbyCluster, v.ConfigRaw)
		}
	}
}
