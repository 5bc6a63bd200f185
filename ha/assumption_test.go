package ha_test

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
)

// An assumption ends for good with any sign that its vacancy is over, or that the member has run.
func TestAssumptionDoesNotFireLater(t *testing.T) {
	const text = `me b
		local standby lsn 0/100
		vacant since -1m last b
		failsafe on key a
		failover candidate b assume-stopped a seen -2s
		peer a silent asked -0.5s`
	assertDecision(t, situation(t, text, nil), "vacant.acquire")
	// Each of these keys was written between the operator's read and the request.
	between := func(v *ha.View) dcs.Version {
		f := v.Store.Cluster.Failover
		f.AssumedAt, f.Version = 100, 102
		return 101
	}
	for name, change := range map[string]func(time.Time, *ha.View){
		"a timeline was reserved": func(_ time.Time, v *ha.View) { v.Store.Cluster.Reserved.Version = between(v) },
		"Patroni has led":         func(_ time.Time, v *ha.View) { v.Store.Cluster.HistoryVersion = between(v) },
		"/failsafe was written":   func(_ time.Time, v *ha.View) { v.Store.Cluster.FailsafeVersion = between(v) },
		"a has answered once": func(now time.Time, v *ha.View) {
			p := v.Peers["a"]
			p.Internal.Reached = now.Add(-time.Second)
			v.Peers["a"] = p
		},
		"a has written its key": func(_ time.Time, v *ha.View) {
			c := &v.Store.Cluster
			c.Members = append(c.Members, dcs.Member{Name: "a", Meta: dcs.Meta{Version: c.Failover.Version + 1}})
		},
	} {
		t.Run(name, func(t *testing.T) { assertDecision(t, situation(t, text, change), "vacant.failover-expired") })
	}
}
