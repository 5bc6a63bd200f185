package handover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// strictCluster has the leader a, its synchronous standby b, and the standby c.
type strictCluster struct {
	dcs.Cluster
	settings ha.Settings
	c        ha.PeerAnswer
}

func (x *strictCluster) tag(name, tag string, value any) {
	x.Member(name).Data.Tags = map[string]any{tag: value}
}

func TestCommitsAfterAChangeOfLeader(t *testing.T) {
	for name, c := range map[string]struct {
		change               func(x *strictCluster)
		failover, switchover string
	}{
		"sound":       {func(*strictCluster) {}, "", ""},
		"two members": {func(x *strictCluster) { x.Members = x.Members[:2] }, "no other member would be left", ""},
		"not strict":  {func(x *strictCluster) { x.Members, x.settings.Sync.Strict = x.Members[:2], false }, "", ""},
		"nosync":      {func(x *strictCluster) { x.tag("c", "nosync", true) }, "c is tagged as nosync", ""},
		"nostream":    {func(x *strictCluster) { x.tag("c", "nostream", true) }, "c is tagged as nostream", ""},
		"paused":      {func(x *strictCluster) { x.settings.PausedMembers = []string{"c"} }, "c is in maintenance", ""},
		"silent":      {func(x *strictCluster) { x.c = ha.PeerAnswer{} }, "c does not answer", ""},
		"stopped":     {func(x *strictCluster) { x.c.Position.LSN = 0 }, "c is not a running standby", ""},

		"delayed, of an older release": {func(x *strictCluster) { x.c.ReplayHeld = true }, "c is a delayed", ""},
		"cascading from the successor": {func(x *strictCluster) { x.tag("c", "replicatefrom", "b") }, "", ""},
		"the leader is nosync too": {func(x *strictCluster) {
			x.tag("a", "nosync", true)
			x.tag("c", "sync_priority", 0)
		}, "c is tagged as nosync", "a is tagged as nosync, and c is"},
		"cascading from a nosync leader": {func(x *strictCluster) {
			x.tag("a", "nosync", true)
			x.tag("c", "replicatefrom", "a")
		}, "", "c would stream from a"},
	} {
		standby := ha.PeerAnswer{Reachable: true, InRecovery: true, Position: postgres.Position{LSN: 100}}
		x := strictCluster{settings: ha.DefaultSettings(), c: standby, Cluster: dcs.Cluster{
			Leader: &dcs.Leader{Name: "a"}, Sync: &dcs.Sync{Leader: "a", Standby: "b"},
			Members: []dcs.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		}}
		x.settings.Sync.Mode, x.settings.Sync.Strict = synchronous.Priority, true
		c.change(&x)
		answers := map[string]ha.PeerAnswer{"a": {Reachable: true}, "b": standby, "c": x.c}
		a := Assessment{Cluster: x.Cluster}
		for _, m := range x.Members[1:] {
			a.Prospects = append(a.Prospects, Prospect{Member: m, Answer: answers[m.Name]})
		}
		for _, r := range [][2]string{
			{fmt.Sprint(CommitsAfterFailover(x.Cluster, &x.settings, answers)), c.failover},
			{fmt.Sprint(a.CommitsAfter(Switchover, &x.settings, []string{"b"})), c.switchover},
		} {
			if got, want := r[0], r[1]; (got == "[]") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%s: %s, want %q", name, got, want)
			}
		}
	}
}
