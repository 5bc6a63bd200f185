package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

var someTime = time.Unix(1e9, 0)

// tagged is a running member. Each tag is NAME or NAME=VALUE.
func tagged(name string, tags ...string) dcs.Member {
	m := dcs.Member{Name: name, Data: dcs.MemberData{State: dcs.StateRunning, ConnURL: "postgres://" + name + ":5432/",
		Tanist: "test", TanistFormat: dcs.MemberFormat, Tags: map[string]any{}}}
	for _, tag := range tags {
		key, value, given := strings.Cut(tag, "=")
		if m.Data.Tags[key] = value; !given {
			m.Data.Tags[key] = true
		}
	}
	return m
}

// standbyAmong is the view of the standby a, whose leader l has the failover slot cdc.
func standbyAmong(tags settings.Tags, others ...dcs.Member) *state.View {
	v := leaderWithSlot()
	v.Lease, v.Settings.Tags = state.Lease{}, tags
	self := tagged("a", "replicatefrom="+tags.ReplicateFrom)
	v.Store.Cluster = dcs.Cluster{
		Config: &dcs.Config{}, Leader: &dcs.Leader{Name: "l", Meta: dcs.Meta{Created: 7}},
		Members: append(others, self, tagged("l")),
		Status:  dcs.Status{Slots: map[string]uint64{"cdc": 200, state.SyncedSlotPrefix + "cdc": 7}},
	}
	sql := v.Local.Obs.SQL
	sql.InRecovery, sql.Replayed, sql.Receiver = true, 300, &postgres.Receiver{Status: "streaming"}
	return v
}

func TestFeedbackInACascade(t *testing.T) {
	released := func(m dcs.Member) dcs.Member { m.Data.Tanist = "0.1.0"; return m }
	fromB, never, below := settings.Tags{ReplicateFrom: "b"}, settings.Tags{NoFailover: true}, "replicatefrom=a"
	for name, c := range map[string]struct {
		view             *state.View
		feedback, copies bool
		warning          string
	}{
		"cascading":          {standbyAmong(fromB, tagged("b", "nofailover")), true, true, ""},
		"upstream is absent": {standbyAmong(fromB), true, true, ""},
		"ring":               {standbyAmong(fromB, tagged("b", below)), true, true, ""},
		"below nostream": {standbyAmong(fromB, tagged("b", "replicatefrom=c"), tagged("c", "nostream")),
			false, false, "c, which has the tag nostream"},
		"below 0.2.0 with copies": {standbyAmong(fromB, released(tagged("b"))), true, true, ""},
		"below 0.2.0 without": {standbyAmong(fromB, released(tagged("b", "nofailover"))),
			false, false, "upgrade b"},
		"relay": {standbyAmong(never, tagged("c", below)), true, false, ""},
		"relay of a relay": {standbyAmong(never, tagged("c", below, "nofailover"), tagged("d", "replicatefrom=c")),
			true, false, ""},
		"nobody below may lead": {standbyAmong(never, tagged("c", below, "nofailover")), false, false, ""},
	} {
		v := c.view
		s, warning := serverSettings(v), cascadeWarning(v)
		if s.Feedback != c.feedback || s.SyncSlots || (len(v.CopiesNeedingRestart()) > 0) != c.copies {
			t.Errorf("%s: feedback %t, synchronization %t, to copy %q", name, s.Feedback, s.SyncSlots, v.CopiesNeedingRestart())
		}
		if !strings.Contains(warning, c.warning) || c.warning == "" && warning != "" {
			t.Errorf("%s: the warning is %q", name, warning)
		}
		if told := len(pulseConfigure(someTime, v).Do) > 0; told != c.feedback {
			t.Errorf("%s: the server is reloaded: %t", name, told)
		}
	}
}

// A failover slot on a cascading standby is its copy, and not what a former primary has left.
func TestCopyOfAFailoverSlot(t *testing.T) {
	v := standbyAmong(settings.Tags{ReplicateFrom: "b"}, tagged("b"))
	if from := copySource(v, v.Upstream()); from == nil || from.Name != "l" {
		t.Errorf("copies come from %+v", from)
	}
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "cdc", Named: true, Failover: true, Confirmed: 100}}
	if a := v.SlotOrder(someTime); len(a.Drop) > 0 || a.Advance["cdc"] != 200 || len(slotNotices(v)) > 0 {
		t.Errorf("the order is %+v, the notices are %q", a, slotNotices(v))
	}
	v.Settings.Tags.ReplicateFrom = ""
	if a := v.SlotOrder(someTime); !slices.Contains(a.Drop, "cdc") {
		t.Errorf("without the tag the copy stays in PostgreSQL's way: %+v", a)
	}
	v.Settings.Tags.ReplicateFrom, v.Local.Obs.SQL.Slots[0].Synced = "b", true
	v.Local.Obs.Control = &postgres.Control{Checkpoint: 250}
	if missing := v.CopyableSlots(); len(missing) != 1 {
		t.Errorf("PostgreSQL's copy, which nothing advances now, is not replaced: %q", missing)
	}
}

// leaderAmong is the view of the leader a, which keeps the slots of absent members.
func leaderAmong(others ...dcs.Member) *state.View {
	v := leaderWithSlot()
	v.Settings.Slots = settings.SlotSettings{TTL: time.Hour}
	v.Store.Cluster = dcs.Cluster{Config: &dcs.Config{}, Leader: &dcs.Leader{Name: "a"}, Members: others}
	v.Local.Obs.SQL.Flush = 1000
	return v
}

// leave removes the keys of all other members.
func leave(v *state.View) {
	was := v.Store.Cluster
	v.Store.Cluster.Members = nil
	state.FoldSlots(someTime, v, &was)
}

func TestRetainedSlots(t *testing.T) {
	v := leaderAmong(tagged("b"), tagged("named"), tagged("other_kind"), tagged("archive", "nostream"))
	v.Settings.Slots.Permanent = []settings.PermanentSlot{
		{NamedSlot: postgres.NamedSlot{Name: "named"}},
		{NamedSlot: postgres.NamedSlot{Name: "other_kind"}, ClusterType: settings.OfStandby},
	}
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "named", Physical: true, Ours: true, Named: true, RestartLSN: 1}}
	check := func(when string) {
		t.Helper()
		if got := state.JoinNames(status(someTime, v).RetainSlots); got != "a,b,other_kind" {
			t.Errorf("%s: retain_slots is %s", when, got)
		}
	}
	check("with the members")
	leave(v)
	check("without them")
	v.Settings.Slots.Permanent = nil
	leave(v)
	check("without the configured slots")
	if a := v.SlotOrder(someTime); state.JoinNames(a.Want) != "b,other_kind" || state.JoinNames(a.Drop) != "named" {
		t.Errorf("the order is %+v", a)
	}
}

// On etcd no hint tells of a member's new position.
func TestLeaderReadsThePositionsOfACascade(t *testing.T) {
	for tag, want := range map[string]bool{"replicatefrom=b": true, "clonefrom": false} {
		v := leaderAmong(tagged("b"), tagged("c", tag))
		v.Settings.LoopWait, v.Store.Sent = time.Second, someTime
		v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "c", Physical: true, Ours: true, RestartLSN: 1}}
		if reads := len(pulseLoad(someTime.Add(3*time.Second), v).Do) > 0; reads != want {
			t.Errorf("%s: it reads: %t", tag, reads)
		}
	}
}

// While the store is away, the answers of failsafe mode stand in for the member keys.
func TestCascadedSlotAdvancesInFailsafeMode(t *testing.T) {
	v := leaderAmong(tagged("b"), tagged("c", "replicatefrom=b"))
	v.Settings.LoopWait, v.Lease.RenewFailed = time.Second, someTime
	v.Lease.Auth = state.Authority{Sent: someTime, TTL: time.Minute}
	v.Local.Obs.SQL.Slots = []postgres.Slot{{Name: "c", Physical: true, Ours: true, RestartLSN: 1}}
	v.Apply(someTime, state.FailsafeAnswered{Answers: []state.FailsafeAnswer{{Name: "c", Accepted: true, LSN: 900}}})
	if a := v.SlotOrder(someTime); a.Advance["c"] != 900 {
		t.Errorf("the order is %+v", a)
	}
}

// Slots that nobody streams through leave room for those that somebody does, and for a base backup.
func TestSlotsOfACascadeLeaveRoom(t *testing.T) {
	from := "replicatefrom=b"
	v := leaderAmong(tagged("b"), tagged("c", from), tagged("d", from), tagged("e", from))
	v.Settings.Postgres.Controlled["max_replication_slots"] = "4"
	a := v.SlotOrder(someTime)
	for _, name := range a.Want {
		v.Local.Obs.SQL.Slots = append(v.Local.Obs.SQL.Slots, postgres.Slot{Name: name, Physical: true, RestartLSN: 1})
	}
	const want = "a keeps no WAL for e: raise max_replication_slots from 4 to 5 at least"
	if state.JoinNames(a.Want) != "b,c,d" || state.JoinNames(SlotFailures(v)) != want {
		t.Errorf("it makes %q, and warns %q", a.Want, SlotFailures(v))
	}
}

// A member that never streams compares its WAL again only when the leader's timeline changes.
func TestArchiveStandbyComparesOnce(t *testing.T) {
	v := standbyAmong(settings.Tags{NoStream: true})
	v.Local.Obs.DataDir, v.Local.Obs.Standby = postgres.DataDirReady, true
	v.Local.Obs.Control, v.Local.Obs.SQL.Timeline = &postgres.Control{SystemID: "1", Timeline: 1}, 1
	v.Local.Upstream, v.Local.UpstreamSet, v.Local.NotStreaming = v.Upstream(), true, someTime
	v.Rejoin.Lineage, v.Rejoin.At = &postgres.Lineage{SystemID: "1", Timeline: 1}, someTime
	for timeline, want := range map[uint32]bool{1: false, 2: true} {
		v.LeaderMember().Data.Timeline = timeline
		if got := lineageWanted(someTime.Add(time.Hour), v); got != want {
			t.Errorf("the leader is on timeline %d: compares %t (%s)", timeline, got, v.LineageVerdict().Reason)
		}
	}
}
