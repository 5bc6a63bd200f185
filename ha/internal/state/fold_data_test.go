package state

import (
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/postgres"
)

const system = "7000000000000000007"

func at(t postgres.Timeline, l postgres.LSN) postgres.Position {
	return postgres.Position{Timeline: t, LSN: l}
}

// crashedPrimary is the view of the member a, whose stopped server has WAL up to 100 on timeline 2.
// Its last checkpoint is much older.
func crashedPrimary() *View {
	v := &View{Self: Self{Name: "a"}}
	v.Store.Known, v.Store.Cluster.Initialize = true, &dcs.Initialize{SystemID: system}
	v.Store.Cluster.Reserved.Timeline = 2
	v.Local.Known = true
	v.Local.Obs = postgres.Observation{
		DataDir: postgres.DataDirReady,
		Control: &postgres.Control{SystemID: system, State: postgres.ControlInProduction, Timeline: 2, Checkpoint: 10},
		Stored:  at(2, 100),
	}
	return v
}

// run lets the server of v run at a position.
func run(v *View, p postgres.Position, inRecovery bool) {
	o := &v.Local.Obs
	o.Postmaster, o.Stored, o.Restored, o.Standby = &postgres.Postmaster{PID: 1}, postgres.Position{}, false, inRecovery
	o.SQL = &postgres.SQLFacts{InRecovery: inRecovery, Timeline: p.Timeline, Flush: p.LSN, Replayed: p.LSN}
}

func judge(v *View) bool {
	v.Apply(time.Unix(1, 0), Tick{})
	return v.Internal.Data.Replaced != ""
}

//evidence:c17
func TestEvidenceOfReplacedData(t *testing.T) {
	type step func(*View)
	status := func(leader string, p postgres.Position) step {
		return func(v *View) {
			v.Store.Cluster.Status = dcs.Status{Leader: leader, Timeline: uint32(p.Timeline), Optime: uint64(p.LSN)}
		}
	}
	ownKey := func(v *View) {
		v.Store.Cluster.Members = []dcs.Member{
			{Name: "a", Meta: dcs.Meta{Version: 5}, Data: dcs.MemberData{Timeline: 2, XLogLocation: 101}},
		}
	}
	answer := func(id string, p postgres.Position) step {
		return func(v *View) {
			v.Lease.State, v.TookOver = LeaseHeld, true
			v.Peers = map[string]PeerView{"b": {Answer: PeerAnswer{SystemID: id, Position: p}}}
		}
	}
	stored := func(p postgres.Position) step { return func(v *View) { v.Local.Obs.Stored = p } }
	noKey := func(v *View) { v.Store.Cluster.Members = nil }
	crashes := func(v *View) { v.Local = crashedPrimary().Local }
	history := func(v *View) { v.Store.Cluster.History = dcs.History{{Timeline: 2, LSN: 101}} }
	lines := func(all ...dcs.HistoryLine) step { return func(v *View) { v.Store.Cluster.History = all } }
	drill := lines(dcs.HistoryLine{Timeline: 2, LSN: 50, Leader: "a"})
	keptName := lines(dcs.HistoryLine{Timeline: 1, LSN: 100, Leader: "a"}, dcs.HistoryLine{Timeline: 3, LSN: 900})
	promoted := func(name string, from uint32) step {
		return func(v *View) { v.Store.Cluster.History = dcs.History{{Timeline: from, LSN: 100, Leader: name}} }
	}
	standby := func(v *View) { v.Local.Obs.Standby = true }
	successor, standbyLeader := status("b", at(4, 300)), status("b", at(0, 90))
	runs := func(v *View) { run(v, at(2, 100), false) }
	ahead, judged := status("a", at(2, 101)), func(v *View) { judge(v) }
	for name, c := range map[string]struct {
		steps []step
		want  bool
	}{
		"all that /status shows":        {[]step{status("a", at(2, 100))}, false},
		"less than /status shows":       {[]step{ahead}, true},
		"an earlier timeline":           {[]step{status("a", at(3, 50))}, true},
		"/status of an earlier leader":  {[]step{status("b", at(1, 200))}, false},
		"/status of an earlier release": {[]step{status("", at(0, 200))}, false},
		"the end of the WAL is unknown": {[]step{ahead, stored(at(0, 0))}, false},
		"the right disk is back":        {[]step{ahead, judged, stored(at(2, 101))}, false},
		"a standby cluster":             {[]step{ahead, func(v *View) { v.Settings.StandbyCluster = true }}, false},
		"a backup":                      {[]step{func(v *View) { v.Local.Obs.Restored = true }}, true},

		"less than our member key shows": {[]step{standby, ownKey}, true},
		"that key is replaced since":     {[]step{ownKey, judged, noKey}, true},
		"that key predates an upgrade": {
			[]step{ownKey, func(v *View) { v.Store.Cluster.Upgrade = &dcs.Upgrade{Version: 6} }}, false},
		"less than this agent has seen": {
			[]step{func(v *View) { run(v, at(2, 101), true) }, judged, crashes},
			true},

		"the next leader got more of our timeline": {[]step{history}, true},
		"a standby merely lags":                    {[]step{history, standby}, false},
		"a standby from before our promotion":      {[]step{promoted("a", 2), successor, standby}, true},
		"a promotion before a demotion":            {[]step{promoted("a", 2), standbyLeader, standby}, false},
		"a standby of a cluster that was demoted":  {[]step{drill, successor, standby}, false},
		"a successor has kept our line":            {[]step{keptName, successor, standby}, false},
		"a standby on our own timeline":            {[]step{promoted("a", 1), successor, standby}, false},
		"a standby from before the promotion of b": {[]step{promoted("b", 2), successor, standby}, false},
		"a member has more of our timeline":        {[]step{answer(system, at(2, 101))}, true},
		"a member has more of an earlier one":      {[]step{answer(system, at(1, 200))}, false},
		"another cluster answers":                  {[]step{answer("other", at(2, 101))}, false},

		"a primary runs on such data": {[]step{ahead, runs}, true},
		"and has written past them":   {[]step{ahead, runs, judged, func(v *View) { run(v, at(2, 500), false) }}, true},
		"in maintenance mode":         {[]step{ahead, runs, func(v *View) { v.Settings.Paused = true }}, false},
		"a restore to a new timeline": {[]step{ahead, func(v *View) { run(v, at(3, 50), false) }}, false},
	} {
		v := crashedPrimary()
		for _, s := range c.steps {
			s(v)
		}
		if got := judge(v); got != c.want {
			t.Errorf("%s: replaced: %v (%s)", name, got, v.Internal.Data.Replaced)
		}
	}
}

// A backup brings the mark of the standby that it was taken from. Only a position that the leader
// reports after the restore ends the new one.
//
//evidence:c17
func TestEndOfTheMark(t *testing.T) {
	v := crashedPrimary()
	o := &v.Local.Obs
	leader := func(l postgres.LSN) *postgres.Lineage {
		return &postgres.Lineage{SystemID: system, Timeline: 2, LSN: l, History: postgres.History{{Parent: 1, LSN: 5}}}
	}
	check := func(what string, withheld bool, until postgres.Position) {
		t.Helper()
		if judge(v); v.Internal.Data.Withheld != withheld || v.Internal.Data.Until != until {
			t.Fatalf("%s: %+v", what, v.Internal.Data)
		}
	}
	v.Store.Cluster.Sync = &dcs.Sync{Leader: "b", Standby: "a"}
	o.Restored, o.Replaced, v.Rejoin.Lineage = true, &postgres.Replaced{Until: at(2, 50)}, leader(90)
	check("restored", true, at(0, 0))
	o.Replaced = &postgres.Replaced{}
	run(v, at(2, 100), true)
	check("started", true, at(0, 0))
	run(v, at(3, 300), true)
	v.Rejoin.Lineage, v.Rejoin.Timeline = leader(200), 3
	check("on another branch", true, at(0, 0))
	run(v, at(2, 100), true)
	check("the leader was asked", true, at(2, 200))
	o.Replaced, v.Rejoin.Lineage = &postgres.Replaced{Until: at(2, 200)}, nil
	run(v, at(2, 199), true)
	check("the leader is gone", true, at(2, 200))
	run(v, at(2, 200), true)
	check("caught up", false, at(0, 0))
}

// The mark keeps a fork known to the next agent, whatever position the server reaches.
func TestMarkOfForkedData(t *testing.T) {
	v := crashedPrimary()
	v.Local.Obs.Replaced = &postgres.Replaced{Forked: true}
	v.Rejoin.Lineage = &postgres.Lineage{SystemID: system, Timeline: 2, LSN: 200}
	run(v, at(2, 300), true)
	if !judge(v) || !v.Internal.Data.Withheld || v.LineageVerdict().Divergence != postgres.DivergenceClone {
		t.Errorf("a new agent: %+v, %+v", v.Internal.Data, v.LineageVerdict())
	}
	v.Internal.Data.Forked = true
	judge(v)
	v.Local = crashedPrimary().Local
	if v.Local.Obs.Stored = at(2, 300); judge(v) {
		t.Fatalf("other data have inherited the verdict: %s", v.Internal.Data.Replaced)
	}
}

// A standby cluster uses no marks, so its new copies must not look newly replaced at each event.
// The leader would be asked for ever, and the copy never started.
func TestNewCopyInAStandbyClusterKeepsItsComparison(t *testing.T) {
	v := crashedPrimary()
	v.Settings.StandbyCluster, v.Local.Obs.Restored = true, true
	v.Rejoin.Lineage = &postgres.Lineage{SystemID: system, Timeline: 2, InRecovery: true}
	if judge(v) || v.Rejoin.Lineage == nil {
		t.Errorf("replaced: %q, the leader's answer: %+v", v.Internal.Data.Replaced, v.Rejoin.Lineage)
	}
}

// Data that a refused wipe has kept are as suspect as before, and their WAL was not discarded.
func TestRefusedWipeForgetsNothing(t *testing.T) {
	v, now := crashedPrimary(), time.Unix(1, 0)
	v.Internal.Data, v.Local.Obs.Unarchived = DataView{Had: at(2, 200), SystemID: system, KeyRead: true}, 3
	wipe := postgres.Task{Kind: postgres.TaskWipe, Upstream: &postgres.Upstream{Name: "b"}}
	v.Apply(now, Begun{ID: 7, Action: RunTask{Task: wipe}})
	v.Apply(now, TaskPhase{ID: 7, Phase: postgres.Phase{Name: postgres.PhaseChecking}})
	v.Apply(now, TaskDone{ID: 7, Fault: &Fault{Kind: FaultOther, Text: "the data are kept"}})
	if !judge(v) || v.Local.ArchiveProblem != "" {
		t.Errorf("the data: %+v; the archive: %q", v.Internal.Data, v.Local.ArchiveProblem)
	}
}
