package rules

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// TestSyncTags checks that where nosync and sync_priority contradict each other, the first counts.
func TestSyncTags(t *testing.T) {
	for _, tt := range []struct {
		tags     map[string]any
		never    bool
		priority int
	}{
		{nil, false, 1},
		{map[string]any{"sync_priority": 2.0}, false, 2},
		{map[string]any{"sync_priority": 0.0}, true, 0},
		{map[string]any{"nosync": true}, true, 0},
		{map[string]any{"nosync": true, "sync_priority": 2.0}, true, 0},
		{map[string]any{"nosync": false, "sync_priority": 0.0}, false, 0},
		{map[string]any{"sync_priority": "0"}, true, 0},
		{map[string]any{"sync_priority": "2"}, false, 2},
	} {
		m := state.SyncMember((&settings.SyncSettings{}), &dcs.Member{Data: dcs.MemberData{Tags: tt.tags}})
		if m.Never != tt.never || m.Priority != tt.priority {
			t.Errorf("%v: never %v, priority %d; want %v, %d", tt.tags, m.Never, m.Priority, tt.never, tt.priority)
		}
	}
}

// TestNamesStayWhileSyncIsThere checks that an agent that starts after synchronous mode was
// switched off keeps synchronous_standby_names until /sync is gone. Otherwise a member could be
// elected that lacks acknowledged commits.
func TestNamesStayWhileSyncIsThere(t *testing.T) {
	var v state.View
	v.Store.Known = true
	v.Store.Cluster.Sync = &dcs.Sync{Leader: "a", Standby: "b"}
	if !serverSettings(&v).KeepSyncNames {
		t.Error("the names are given up before /sync")
	}
	now := time.Unix(1000, 0)
	v = state.Fold(now, v, state.Loaded{Sent: now})
	if serverSettings(&v).KeepSyncNames || v.Configured.Version == v.Configured.Done {
		t.Error("the names stay without /sync")
	}
}

// observedPrimary is a primary that a test observes step by step while it keeps committing.
type observedPrimary struct {
	v      state.View
	now    time.Time
	walEnd postgres.LSN
}

// observe records an observation of the server, whose standby b has the WAL up to the given
// position.
func (s *observedPrimary) observe(names string, b postgres.LSN) {
	s.now, s.walEnd = s.now.Add(time.Second), s.walEnd+100
	priority := 0
	if names != "" {
		priority = 1
	}
	s.v = state.Fold(s.now, s.v, state.Observed{
		Sent: s.now,
		Observation: postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, SQL: &postgres.SQLFacts{
			Flush: s.walEnd, SynchronousStandbyNames: names, SyncSettled: true,
			Senders: []postgres.Sender{{Application: "b", State: "streaming", Flush: b, SyncPriority: priority}}}},
	})
}

// nextStep returns the next step, and carries it out if it writes /sync.
func (s *observedPrimary) nextStep() synchronous.Do {
	step := nextSyncStep(&s.v)
	if step.Do == synchronous.WriteKey {
		s.v.Store.Cluster.Sync = step.Key.Sync()
	}
	return step.Do
}

// TestNamesChangedByHand has an operator remove b from the list and restore it. b may lack the
// commits in between, until it is seen to have caught up.
func TestNamesChangedByHand(t *testing.T) {
	s := observedPrimary{now: time.Unix(1000, 0), walEnd: 1000}
	s.v.Self.Name, s.v.Settings = "a", settings.DefaultSettings()
	s.v.Settings.Sync.Mode, s.v.Lease.State = synchronous.Priority, state.LeaseHeld
	s.v.Store.Known = true
	s.v.Store.Cluster = dcs.Cluster{Members: []dcs.Member{{Name: "b", Data: dcs.MemberData{State: dcs.StateRunning}}}}
	configured := func() (again bool) {
		again = s.v.Configured.Done != s.v.Configured.Version
		s.v.Configured.Done = s.v.Configured.Version
		return again
	}
	s.observe("b", 1000)
	configured()
	for range 3 {
		s.observe("b", s.walEnd+100)
		s.nextStep()
	}
	if s.v.Store.Cluster.Sync.Standby != "b" {
		t.Fatalf("/sync is %+v: b is not in it", s.v.Store.Cluster.Sync)
	}

	behind := s.walEnd
	s.observe("", behind)
	if !configured() {
		t.Error("the names are not repaired")
	}
	s.observe("b", behind) // before /sync could be written
	if s.nextStep(); s.v.Store.Cluster.Sync.Standby != "" {
		t.Fatalf("/sync is %+v, and b lacks commits", s.v.Store.Cluster.Sync)
	}
	for range 5 {
		s.observe("b", behind)
		if s.nextStep(); s.v.Store.Cluster.Sync.Standby != "" {
			t.Fatalf("/sync is %+v, and b lacks commits", s.v.Store.Cluster.Sync)
		}
	}
	for range 3 {
		s.observe("b", s.walEnd+100)
		s.nextStep()
	}
	if s.v.Store.Cluster.Sync.Standby != "b" || configured() {
		t.Errorf("/sync is %+v: b has caught up", s.v.Store.Cluster.Sync)
	}
}

// syncLeader is a leader in synchronous mode whose server runs.
func syncLeader() *state.View {
	v := &state.View{
		Self:     state.Self{Name: "a", Scope: "demo"},
		Settings: settings.DefaultSettings(),
		Lease:    state.Lease{State: state.LeaseHeld},
		Sync:     state.SyncView{Managed: true},
	}
	v.Settings.Sync.Mode, v.Local.Known = synchronous.Priority, true
	v.Local.WasPrimary, v.Local.Obs.Postmaster = true, &postgres.Postmaster{PID: 1}
	v.Local.Obs.SQL, v.Local.Obs.Accepting = &postgres.SQLFacts{}, postgres.AcceptingYes
	return v
}

func TestSynchronousPerReadsTheTags(t *testing.T) {
	v := syncLeader()
	v.Settings.Tags.All = map[string]any{"dc": "east"}
	for _, m := range [][2]string{{"b", "east"}, {"c", "west"}} {
		data := dcs.MemberData{State: dcs.StateRunning, Tags: map[string]any{"dc": m[1]}}
		v.Store.Cluster.Members = append(v.Store.Cluster.Members, dcs.Member{Name: m[0], Data: data})
		sender := postgres.Sender{Application: m[0], State: "streaming", Flush: 1}
		v.Local.Obs.SQL.Senders = append(v.Local.Obs.SQL.Senders, sender)
	}
	for per, want := range map[string]string{"": "b", "dc": "c"} {
		v.Settings.Sync.Per = per
		if got := v.SyncTarget(v.Local.Obs.SQL).Chosen.String(); got != want {
			t.Errorf("synchronous_per %q: chosen %q, want %q", per, got, want)
		}
	}
}

func TestRestartAfterCrash(t *testing.T) {
	for want, change := range map[string]func(*settings.Settings){
		"off": func(*settings.Settings) {},
		"":    func(s *settings.Settings) { s.Paused = true }, // nobody else would restart it
		"on":  func(s *settings.Settings) { s.Postgres.Parameters = map[string]string{"restart_after_crash": "on"} },
	} {
		v := syncLeader()
		change(&v.Settings)
		if got := serverSettings(v).Parameters["restart_after_crash"]; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestClosedServerIsPublished(t *testing.T) {
	v := syncLeader()
	v.Local.Held = time.Now()
	for waited, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		v.Local.Sent = v.Local.Held.Add(waited)
		if got := Member(v).TanistAils; strings.Contains(got, "synchronous_mode=off") != want {
			t.Errorf("after %v the member key says %q", waited, got)
		}
	}
}

// A restarted standby may be promoted before it knows where its WAL ends. Its standbys are
// confirmed by the real end.
func TestLowerBoundConfirmsNoStandby(t *testing.T) {
	v := state.View{Sync: state.SyncView{Managed: true, Value: "b"}}
	for _, sql := range []postgres.SQLFacts{
		{InRecovery: true, LowerBound: true, Replayed: 100},
		{InRecovery: true, LowerBound: true, Replayed: 200},
		{Flush: 900},
		{Flush: 950},
	} {
		sql.SynchronousStandbyNames, sql.SyncSettled = "b", true
		v.Local.Obs.SQL = &sql
		state.FoldSyncObserved(v.Local.At, &v)
	}
	if !v.Sync.InForce || v.Sync.At != 900 {
		t.Errorf("%+v, want the names in force at 900", v.Sync)
	}
}
