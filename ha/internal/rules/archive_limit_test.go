package rules

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

func TestArchiveLimit(t *testing.T) {
	for name, c := range map[string]struct {
		change func(v *state.View, c *dcs.Cluster)
		want   postgres.Timeline
	}{
		"no change of leader yet": {func(*state.View, *dcs.Cluster) {}, 1},
		"a reservation":           {func(_ *state.View, c *dcs.Cluster) { c.Reserved.Timeline = 2 }, 1},
		"a standby on another timeline": {func(_ *state.View, c *dcs.Cluster) {
			c.Members = []dcs.Member{{Name: "b", Data: dcs.MemberData{Timeline: 2}}}
		}, 1},
		"/history": {func(_ *state.View, c *dcs.Cluster) { c.History = dcs.History{{Timeline: 2}} }, 3},
		"/status":  {func(_ *state.View, c *dcs.Cluster) { c.Status.Timeline = 9 }, 9},
		"our own /status, which we have not read": {func(v *state.View, c *dcs.Cluster) {
			c.Status, v.Internal.SentTimeline = dcs.Status{}, 4
		}, 4},
		"/events from before and after an upgrade": {func(_ *state.View, c *dcs.Cluster) {
			c.Events = []dcs.Event{{Timeline: 9}, {Timeline: 2}}
		}, 2},
		"the leader's answer": {func(v *state.View, _ *dcs.Cluster) {
			v.Rejoin.Lineage = &postgres.Lineage{Timeline: 4, LSN: 1}
		}, 4},
		"a standby cluster that was promoted while it was down": {func(_ *state.View, c *dcs.Cluster) {
			c.Status, c.History = dcs.Status{Optime: 100}, dcs.History{{Timeline: 2}}
		}, 0},
		"one whose leader never wrote /status": {func(_ *state.View, c *dcs.Cluster) { c.Status = dcs.Status{} }, 0},

		"a backup after a loss of everything": {func(v *state.View, _ *dcs.Cluster) { v.Local.Obs.Restored = true }, 0},
		"a backup beside a standby that runs": {func(v *state.View, c *dcs.Cluster) {
			v.Local.Obs.Restored = true
			c.Members = []dcs.Member{{Name: "b", Data: dcs.MemberData{State: dcs.StateRunning}}}
		}, 1},
		"a wiped store":     {func(_ *state.View, c *dcs.Cluster) { c.Initialize = nil }, 0},
		"a standby cluster": {func(v *state.View, _ *dcs.Cluster) { v.Settings.StandbyCluster = true }, 0},
	} {
		var v state.View
		v.Store.Known, v.Store.Cluster.Initialize = true, &dcs.Initialize{SystemID: "7000000000000000001"}
		v.Store.Cluster.Status = dcs.Status{Optime: 100, Timeline: 1}
		c.change(&v, &v.Store.Cluster)
		if got := standbyStart(&v, "").Task.Newest; got != c.want {
			t.Errorf("%s: a start may follow timeline %d, want %d", name, got, c.want)
		}
	}
}

// A standby that never streams learns of the leader's next timeline only from the archive.
func TestArchiveLimitRises(t *testing.T) {
	var v state.View
	v.Settings.Tags.NoStream, v.Store.Cluster.Initialize = true, &dcs.Initialize{SystemID: "7000000000000000001"}
	v.Store.Cluster.Status = dcs.Status{Optime: 100, Timeline: 1}
	v.LastTask = &state.TaskResult{Task: standbyStart(&v, "").Task}
	if needsNewArchiveLimit(testTime, &v) {
		t.Error("the limit is set again although nothing has changed")
	}
	if v.Store.Cluster.Status.Timeline = 2; !needsNewArchiveLimit(testTime, &v) {
		t.Error("the leader's new timeline stays hidden")
	}
	if v.Settings.StandbyCluster = true; !needsNewArchiveLimit(testTime, &v) {
		t.Error("after a demotion, the timelines of the other cluster stay hidden")
	}
	v.Settings.Tags.NoStream, v.Lease.State = false, state.LeaseHeld
	if !needsNewArchiveLimit(testTime, &v) {
		t.Error("they stay hidden from a standby leader that has only the archive")
	}
}

// A standby that never streams may start before the leader has written /status.
func TestArchiveLimitIsSetLater(t *testing.T) {
	var v state.View
	v.Settings.Tags.NoStream, v.Store.Cluster.Initialize = true, &dcs.Initialize{SystemID: "7000000000000000001"}
	v.LastTask = &state.TaskResult{Task: standbyStart(&v, "").Task}
	if needsNewArchiveLimit(testTime, &v) {
		t.Error("the limit is set although the store can tell none")
	}
	if v.Store.Cluster.Status = (dcs.Status{Optime: 100, Timeline: 1}); !needsNewArchiveLimit(testTime, &v) {
		t.Error("the timeline of a test restore stays visible")
	}
	if v.LastTask.Task = followTask(&v, nil).Task; needsNewArchiveLimit(testTime, &v) {
		t.Error("the limit is set a second time")
	}
}

// The /sync of a restored store may be older than the commits that only the archive has.
func TestVoterOfRestoredStoreWaitsForTheArchive(t *testing.T) {
	v := state.View{Self: state.Self{Name: "a"}}
	v.Store.Cluster.Sync, v.Changed.Since = &dcs.Sync{Leader: "b", Standby: "a"}, time.Unix(1, 0)
	if HasAllCommits(time.Time{}, &v) {
		t.Error("it may skip an archive that hangs")
	}
}

// A restored backup that an operator lets lead gets its rows from the archive alone.
func TestReplacedVoterWaitsForTheArchive(t *testing.T) {
	v := state.View{Self: state.Self{Name: "a"}}
	v.Store.Cluster.Sync, v.Store.Cluster.Failover = &dcs.Sync{Leader: "b", Standby: "a"}, &dcs.Failover{Candidate: "a"}
	if !HasAllCommits(time.Time{}, &v) {
		t.Error("a voter may not skip an archive that hangs")
	}
	if v.Internal.Data.Replaced = "it was restored"; HasAllCommits(time.Time{}, &v) {
		t.Error("a restored voter may skip an archive that hangs")
	}
}
