package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A request that is pending does not make a switchover of whatever follows.
func TestEventTellsSwitchoverFromFailover(t *testing.T) {
	released := func(wroteUntil time.Time) func(*state.View) {
		return func(v *state.View) {
			d := &v.Vacancy.Last.Data
			d.TanistCause, d.TanistWroteUntil = "a switchover was requested", uint64(wroteUntil.UnixMilli())
		}
	}
	for name, c := range map[string]struct {
		change     func(*state.View)
		noHandover bool
	}{
		"expired":         {func(*state.View) {}, true},
		"gave up":         {func(v *state.View) { v.Vacancy.Last.Data.TanistCause = "its disk hangs" }, true},
		"heir":            {func(v *state.View) { v.Vacancy.Last.Data.TanistHeir = "a" }, false},
		"another heir":    {func(v *state.View) { v.Vacancy.Internal.HandedOver = true }, false},
		"heir was missed": {released(testTime), false},
		"earlier cause":   {released(testTime.Add(-2 * time.Hour)), true},
		"Patroni":         {func(v *state.View) { v.Vacancy.Last.Data.TanistFormat = 0 }, false},
		"standby cluster": {func(v *state.View) { v.Settings.StandbyCluster = true }, false},
		"other wording": {func(v *state.View) {
			v.Vacancy.Last.Data.TanistCause, v.Vacancy.Last.Data.TanistSwitchover = "on request", true
		}, false},
		"behind the heir": {func(v *state.View) {
			v.Vacancy.Internal.HandedOver, v.Store.Cluster.Status.Optime = true, 1<<30
		}, true},
	} {
		v := &state.View{}
		v.Self.Name, v.Local.Obs.SQL = "a", &postgres.SQLFacts{}
		last := dcs.Member{Name: "b", Data: dcs.MemberData{TanistFormat: dcs.MemberFormat}}
		v.Vacancy = state.Vacancy{LastName: "b", Last: &last, Since: testTime}
		v.Store.Cluster = dcs.Cluster{
			Initialize: &dcs.Initialize{SystemID: "7412345678901234567"},
			Failover:   &dcs.Failover{Leader: "b"},
			Events:     []dcs.Event{{Leader: "b", At: testTime.Add(-time.Hour)}},
		}
		c.change(v)
		v.Succession = NewSuccession(testTime, v, "vacant.acquire")
		e := leaderChangeEvent(testTime, v)
		if e.NoHandover != c.noHandover || strings.HasPrefix(e.Cause, "a switchover from b") == c.noHandover {
			t.Errorf("%s: %+v", name, e)
		}
	}
}
