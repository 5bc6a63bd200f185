package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

func TestRequestFailsWhenItsLeaderTakesTheKeyBack(t *testing.T) {
	released := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	later := released.Add(time.Second)
	for name, tc := range map[string]struct {
		change func(*View)
		fails  bool
	}{
		"nobody took over":       {func(*View) {}, true},
		"the key expired":        {func(v *View) { v.Lease.Internal.Released = false }, false},
		"another member led":     {func(v *View) { v.Vacancy.LastName = "b" }, false},
		"the request is newer":   {func(v *View) { v.RequestSeen = later }, false},
		"the request was undue":  {func(v *View) { v.Store.Cluster.Failover.ScheduledAt = &later }, false},
		"the request is for us":  {func(v *View) { v.Store.Cluster.Failover.Candidate = "a" }, false},
		"the request has ceased": {func(v *View) { v.Store.Cluster.Failover = nil }, false},
	} {
		v := View{RequestSeen: released.Add(-time.Second), Lease: Lease{Internal: LeaseInternal{Released: true}}}
		v.Self.Name, v.Vacancy = "a", Vacancy{LastName: "a", Since: released}
		v.Store.Cluster.Failover = &dcs.Failover{Leader: "a", Version: 7}
		tc.change(&v)
		v.Apply(released.Add(5*time.Second), Begun{ID: 1, Action: AcquireKey{}})
		if fails := v.FailedRequest == 7; fails != tc.fails {
			t.Errorf("%s: the request has failed: %t, want %t", name, fails, tc.fails)
		}
	}
}
