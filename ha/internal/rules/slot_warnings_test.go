package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// leaderWithSlot is the view of a leader whose configuration names the logical slot cdc.
func leaderWithSlot() *state.View {
	v := &state.View{
		Self:  state.Self{Name: "a"},
		Lease: state.Lease{State: state.LeaseHeld, Leader: dcs.Meta{Created: 7}},
	}
	v.Settings.Postgres = postgres.Settings{UseSlots: true, Controlled: map[string]string{"wal_level": "logical"}}
	v.Settings.Slots.Permanent = []settings.PermanentSlot{
		{NamedSlot: postgres.NamedSlot{Name: "cdc", Database: "d", Plugin: "p"}},
	}
	v.Store.Known, v.Local.Known = true, true
	v.Local.Obs.Postmaster = &postgres.Postmaster{PID: 1}
	v.Local.Obs.SQL = &postgres.SQLFacts{ServerVersion: state.SlotSyncVersion}
	return v
}

// A failure that repeats reaches the log, list and explain, until nothing is left to do.
func TestSlotFailureIsShown(t *testing.T) {
	v, now := leaderWithSlot(), time.Unix(1e9, 0)
	check := func(when string, want bool) {
		t.Helper()
		state.FoldSlotsObserved(now, v)
		for where, text := range map[string]string{
			"log":     state.JoinNames(slotSentences(v, finding.SlotsFail)),
			"list":    Member(v).TanistSlots,
			"explain": state.JoinNames(report.Sentences(report.SlotFindings(v))),
		} {
			if strings.Contains(text, "no such plugin") != want {
				t.Errorf("%s, %s has %q", when, where, text)
			}
		}
	}
	failure := state.SlotsEnsured{Fault: &state.Fault{Text: "create slot cdc: no such plugin"}}
	v.Apply(now, failure)
	check("after one failure", false)
	v.Apply(now, failure)
	check("after two", true)
	v.Settings.Slots.Permanent = nil
	check("without the slot in the configuration", false)
}

// A restarted agent leaves synchronized_standby_slots alone until it knows what that should be.
//
//evidence:consumers
func TestStandbySlotsAreKeptWhileUnknown(t *testing.T) {
	for name, forget := range map[string]func(*state.View){
		"store not read":    func(v *state.View) { v.Store.Known, v.Lease = false, state.Lease{} },
		"key not taken yet": func(v *state.View) { v.Lease = state.Lease{} },
		"server is down":    func(v *state.View) { v.Local.Obs = postgres.Observation{} },
	} {
		v := leaderWithSlot()
		if serverSettings(v).KeepStandbySlots {
			t.Fatal("a leader that knows everything keeps the old list")
		}
		if forget(v); !serverSettings(v).KeepStandbySlots {
			t.Errorf("%s: the list is emptied", name)
		}
	}
}

// After the stop, a standby without the slot takes over only if that was allowed, and only as the
// second choice.
//
//evidence:consumers
func TestSuccessorWithTheSlotIsPreferred(t *testing.T) {
	for _, c := range []struct {
		allow       bool
		first, then string
	}{{false, "", "c"}, {true, "b", "c"}} {
		v, now := leaderWithSlot(), time.Unix(1e9, 0)
		v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "cdc", Confirmed: 10}}
		v.Store.Cluster.Failover = &dcs.Failover{Version: 3, Leader: "a", AllowSlotLoss: c.allow}
		state.FoldTaskBegun(now, v, state.RunTask{
			Task: postgres.Task{Kind: postgres.TaskStop},
			Why:  state.WhySwitchover,
		})
		v.Handover.End = 100
		reached := func(name string, slots ...string) string {
			v.Apply(now, state.PeerAnswered{
				LSN: 100,
				Answer: state.PeerAnswer{Name: name, Reachable: true, InRecovery: true,
					Position: postgres.Position{LSN: 100}, LogicalSlots: slots},
			})
			return v.Handover.Reached
		}
		if first, then := reached("b", "other"), reached("c", "cdc"); first != c.first || then != c.then {
			t.Errorf("loss allowed: %t: the successor is %q, then %q", c.allow, first, then)
		}
	}
}

// The release must not write the slots of an old read over newer ones: the next leader would not
// know of a slot that it lacks, and would create it anew.
func TestReleaseKeepsTheLastSlots(t *testing.T) {
	v := leaderWithSlot()
	v.Store.Cluster.Status.Slots, v.Handover = map[string]uint64{"a": 1}, &state.Handover{End: 100}
	if s := Release(v, dcs.StateStopped).Request.Status; s.Slots != nil || s.Optime != 100 {
		t.Errorf("the release writes %+v", s)
	}
}

// TestSlotOfAFormerPrimary checks that a logical slot is dropped only if it cannot be the one that
// its consumer needs.
func TestSlotOfAFormerPrimary(t *testing.T) {
	ignored := func(v *state.View) { v.Settings.Slots.Ignore = []settings.SlotMatcher{{Name: "app"}} }
	named := func(v *state.View) {
		v.Local.Obs.SQL.Slots[0].Named = true
		v.Settings.Slots.Permanent = []settings.PermanentSlot{
			{NamedSlot: postgres.NamedSlot{Name: "app", Database: "db", Plugin: "pgoutput"}},
		}
	}
	for name, c := range map[string]struct {
		change            func(*state.View)
		dropped, reported bool
	}{
		"read on at the leader":    {func(*state.View) {}, true, false},
		"not read since":           {func(v *state.View) { v.Store.Cluster.Status.Slots["app"] = 10 }, false, true},
		"the leader lacks it":      {func(v *state.View) { v.Store.Cluster.Status.Slots = nil }, false, false},
		"no failover slot":         {func(v *state.View) { v.Local.Obs.SQL.Slots[0].Failover = false }, false, false},
		"ignore_slots":             {ignored, false, true},
		"nobody leads":             {func(v *state.View) { v.Store.Cluster.Leader = nil }, false, false},
		"configured":               {named, true, false},
		"configured, nobody leads": {func(v *state.View) { named(v); v.Store.Cluster.Leader = nil }, false, false},
	} {
		v := &state.View{Self: state.Self{Name: "a"}}
		v.Settings.Postgres.UseSlots, v.Store.Known = true, true
		v.Store.Cluster = dcs.Cluster{
			Leader: &dcs.Leader{Name: "b"},
			Config: &dcs.Config{},
			Status: dcs.Status{Slots: map[string]uint64{"app": 20}},
		}
		v.Local.Obs.SQL = &postgres.SQLFacts{
			InRecovery:    true,
			ServerVersion: state.SlotSyncVersion,
			Receiver:      &postgres.Receiver{Status: "streaming"},
			Slots:         []postgres.Slot{{Name: "app", Failover: true, Confirmed: 10}},
		}
		c.change(v)
		drop, notices := v.SlotOrder(time.Unix(1e9, 0)).Drop, slotSentences(v, finding.SlotMismatch)
		if len(drop) > 0 != c.dropped || len(notices) > 0 != c.reported {
			t.Errorf("%s: dropped %q, notices %q", name, drop, notices)
		}
	}
}

// TestLogicalNotices checks that the fate of a logical slot in a failover is reported before and
// after it.
func TestLogicalNotices(t *testing.T) {
	v := state.View{Settings: settings.DefaultSettings()}
	v.Settings.Slots.Permanent = []settings.PermanentSlot{
		{NamedSlot: postgres.NamedSlot{Name: "cdc", Database: "app", Plugin: "pgoutput"}},
	}
	v.Local.Obs.SQL = &postgres.SQLFacts{ServerVersion: 150018}
	wantNotices := func(want ...string) {
		t.Helper()
		got := report.Sentences(report.SlotFindings(&v))
		for i := range max(len(got), len(want)) {
			if i >= len(got) || i >= len(want) || !strings.Contains(got[i], want[i]) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
	wantNotices("they need wal_level logical")
	v.Settings.Postgres.Controlled["wal_level"] = "logical"
	v.Local.Obs.PendingRestart = map[string][2]string{"wal_level": {"replica", "logical"}}
	wantNotices("they need wal_level logical, which requires a restart")
	if here := v.ConfiguredSlots(); len(here) > 0 {
		t.Errorf("before the restart %v are asked for", here)
	}
	v.Local.Obs.PendingRestart = nil
	wantNotices()
	v.Store.Cluster.Status.Slots = map[string]uint64{"cdc": 5}
	wantNotices("cdc was not copied from the last leader")
	if at := slotPositions(&v, false, nil); at["cdc"] != 0 || at["lost:cdc"] != 5 {
		t.Errorf("the next leader is reported %v", at)
	}
	v.Local.Obs.SQL.InRecovery = true
	wantNotices("has no copy of the logical slots cdc")
	v.Settings.Tags.NoStream = true
	wantNotices("no copy of the logical slots cdc, because its tag nostream keeps it from streaming from the primary")
	v.Settings.Tags.NoFailover = true
	wantNotices()
	v.Settings.Tags = settings.Tags{}
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "debezium"}}
	v.Settings.Slots.Permanent, v.Settings.Postgres.Controlled["wal_level"] = nil, "replica"
	v.Local.Obs.PendingRestart = map[string][2]string{"wal_level": {"logical", "replica"}}
	wantNotices("do not restart this server yet")
}

// slotSentences are the findings about slots that have this kind.
func slotSentences(v *state.View, kind finding.Kind) []string {
	isOther := func(f finding.Finding) bool { return f.Kind != kind }
	return report.Sentences(slices.DeleteFunc(report.SlotFindings(v), isOther))
}

// A slot that is created again would lack what was written in between.
func TestDroppedSlotIsNotCreatedAgain(t *testing.T) {
	for name, change := range map[string]func(*state.View){
		"demote-cluster": func(v *state.View) { v.Settings.StandbyCluster, v.Local.Obs.SQL.InRecovery = true, true },
		"use_slots off":  func(v *state.View) { v.Settings.Postgres.UseSlots = false },
	} {
		v := state.View{Settings: settings.DefaultSettings()}
		v.Settings.Postgres.Controlled["wal_level"] = "logical"
		for _, slot := range []string{"cdc", "new"} {
			v.Settings.Slots.Permanent = append(v.Settings.Slots.Permanent,
				settings.PermanentSlot{NamedSlot: postgres.NamedSlot{Name: slot, Database: "app", Plugin: "pgoutput"}})
		}
		v.Local.Obs.SQL = &postgres.SQLFacts{ServerVersion: 150018}
		v.Store.Cluster.Status.Slots = map[string]uint64{"cdc": 5}
		before := v.Settings
		change(&v)
		for range 2 { // the second renewal has only what the first one wrote
			v.Store.Cluster.Status.Slots = slotPositions(&v, false, nil)
		}
		v.Settings, v.Local.Obs.SQL.InRecovery = before, false
		created, missing := v.ConfiguredSlots(), slotSentences(&v, finding.SlotMissing)
		if len(created) != 1 || created[0].Name != "new" || len(missing) != 1 {
			t.Errorf("after %s: created %v, reported %q", name, created, missing)
		}
	}
}

// The slots stay in use after wal_level is lowered, until they leave the configuration.
func TestLoweredWALLevelKeepsSlotsProtected(t *testing.T) {
	v := leaderWithSlot()
	v.Settings.Postgres.Controlled["wal_level"] = "replica"
	cdc := postgres.Slot{Name: "cdc", Database: "d", Plugin: "p", Named: true, Confirmed: 5}
	sql, c := v.Local.Obs.SQL, &v.Store.Cluster
	sql.Slots, c.Status.Slots = []postgres.Slot{cdc}, map[string]uint64{"cdc": 9, "copied:cdc": 8}
	if !v.ManagesStandbySlots() {
		t.Error("consumers no longer wait for the standbys")
	}

	v.Lease, sql.InRecovery, sql.Receiver = state.Lease{}, true, &postgres.Receiver{Status: "streaming"}
	c.Leader, c.Config = &dcs.Leader{Name: "b", Meta: dcs.Meta{Created: 8}}, &dcs.Config{}
	if v.IsSlotObsolete(cdc) || !serverSettings(v).SyncSlots {
		t.Error("the standby gives up its copy")
	}
	sql.Slots = nil // PostgreSQL may end at sync_replication_slots with a lower wal_level
	if serverSettings(v).SyncSlots || len(v.CopiesNeedingRestart()) > 0 {
		t.Error("a standby without a copy tries to get one")
	}
	sql.Slots, v.Settings.Slots.Permanent = []postgres.Slot{cdc}, nil
	if !v.IsSlotObsolete(cdc) {
		t.Error("the copy stays after the slot has left the configuration")
	}
}
