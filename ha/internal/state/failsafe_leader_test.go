package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

// The position of an accepted leader outlasts the promise and each read of an older /status. It
// says nothing about a later leader, whose WAL may be shorter.
//
//evidence:c13
func TestPositionOfAnAcceptedLeader(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	promise := Promise{
		To: "a", Until: now.Add(time.Second),
		Internal: PromiseInternal{ConnURL: "postgres://a", Position: postgres.Position{Timeline: 2, LSN: 900}},
	}
	read := func(position uint64, reserved uint32, h dcs.History) dcs.Cluster {
		return dcs.Cluster{Status: dcs.Status{Optime: position}, Reserved: dcs.Reserved{Timeline: reserved}, History: h}
	}
	for name, tc := range map[string]struct {
		read dcs.Cluster
		want uint64
	}{
		"older /status":          {read(100, 2, nil), 900},
		"newer /status":          {read(950, 2, nil), 950},
		"a later leader":         {read(100, 3, nil), 100},
		"a later Patroni leader": {read(100, 2, dcs.History{{Timeline: 2}}), 100},
	} {
		var v View
		v.Apply(now, Begun{Action: Reply{Promise: &promise}})
		if v.LeaderName() != "a" {
			t.Errorf("%s: the accepted leader is %q", name, v.LeaderName())
		}
		v.Apply(now, Begun{ID: 1, Action: LoadCluster{}})
		v.Apply(now.Add(time.Minute), Loaded{ID: 1, Cluster: tc.read})
		if got := v.Store.Cluster.Status.Optime; got != tc.want || v.LeaderName() != "" {
			t.Errorf("%s: %q leads at %d, want nobody at %d", name, v.LeaderName(), got, tc.want)
		}
	}
}
