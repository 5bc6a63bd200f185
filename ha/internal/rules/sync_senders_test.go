package rules

import (
	"slices"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/postgres"
)

// fakeSyncPrimary simulates the server of the leader a, and carries out the steps of the planner on
// it.
type fakeSyncPrimary struct {
	v       state.View
	now     time.Time
	end     postgres.LSN
	names   string
	senders []postgres.Sender
	stalled []string     // the flush position of these senders does not move
	held    []string     // the replay position of these senders does not move
	applies bool         // a commit waits for the replay
	commit  postgres.LSN // where that commit ends
	busy    []string     // these senders are never idle
	frozen  string       // this sender reads no new list, and stays the synchronous one
	version int
	writes  bool // clients commit, so that some commit waits in each observation
	steps   []Verdict
}

// newFakePrimary has a streaming standby for each of the members.
func newFakePrimary(sync settings.SyncSettings, members ...string) *fakeSyncPrimary {
	p := &fakeSyncPrimary{now: time.Unix(1000, 0), end: 1000, version: 150000}
	p.v.Self.Name, p.v.Settings = "a", settings.DefaultSettings()
	p.v.Settings.Sync, p.v.Lease.State, p.v.Store.Known = sync, state.LeaseHeld, true
	for _, name := range members {
		m := dcs.Member{Name: name, Data: dcs.MemberData{State: dcs.StateRunning}}
		p.v.Store.Cluster.Members = append(p.v.Store.Cluster.Members, m)
		p.connect(name)
	}
	return p
}

func (p *fakeSyncPrimary) connect(name string) {
	name = state.TruncateApplicationName(postgres.ApplicationName(name, p.version))
	p.senders = append(p.senders, postgres.Sender{Application: name, State: "streaming", Flush: p.end})
}

func (p *fakeSyncPrimary) disconnect(name string) {
	p.senders = slices.DeleteFunc(p.senders, func(s postgres.Sender) bool { return s.Application == name })
}

// facts writes some WAL, and reports what the server shows then.
func (p *fakeSyncPrimary) facts() *postgres.SQLFacts {
	p.end += 100
	f := &postgres.SQLFacts{Flush: p.end, SynchronousStandbyNames: p.names, SyncSettled: true, ServerVersion: p.version}
	names, _ := postgres.ParseSyncNames(p.names)
	listed := synchronous.NamesOf(state.TruncatedSyncNames(names).Names...)
	for i := range p.senders {
		s := &p.senders[i]
		if s.Flush != 0 && !slices.Contains(p.stalled, s.Application) {
			s.Flush = p.end
		}
		if !slices.Contains(p.held, s.Application) {
			s.Replay = s.Flush
		}
		s.SyncPriority, s.SyncState = 0, "async"
		if s.Flush != 0 && (listed.Has("*") || listed.Has(s.Application)) {
			s.SyncPriority, s.SyncState = 1, "sync"
			f.SyncSettled = f.SyncSettled && !slices.Contains(p.busy, s.Application)
		}
		if s.Application == p.frozen {
			s.SyncPriority, s.SyncState = 1, "sync"
		} else if p.frozen != "" && s.SyncPriority > 0 {
			s.SyncState = "potential"
		}
	}
	f.Senders, f.CommitsWait = slices.Clone(p.senders), p.writes && p.names != ""
	if p.applies {
		replayed := 0
		for _, s := range p.senders {
			if s.SyncPriority > 0 && s.Replay >= p.commit {
				replayed++
			}
		}
		if replayed >= names.Num {
			p.commit = p.end // the client's next one
		}
		f.OldestCommit = p.commit.String()
	}
	return f
}

// run observes the server ten times a second, and takes a step each time.
func (p *fakeSyncPrimary) run(d time.Duration) {
	for end := p.now.Add(d); p.now.Before(end); {
		p.now = p.now.Add(100 * time.Millisecond)
		seen := postgres.Observation{Postmaster: &postgres.Postmaster{PID: 1}, SQL: p.facts()}
		p.v = state.Fold(p.now, p.v, state.Observed{Sent: p.now, Observation: seen})
		d := syncStep(&p.v, nextSyncStep(&p.v))
		if ChangesSync(&p.v, d.Do) {
			p.steps = append(p.steps, d)
		}
		for _, a := range d.Do {
			switch a := a.(type) {
			case state.WriteSync:
				p.v.Store.Cluster.Sync = a.Sync
			case state.SetSyncNames:
				p.v.Apply(p.now, state.Begun{ID: 0, Sent: p.now, Action: a})
				p.names = a.Value
			}
		}
		p.v.Configured.Done = p.v.Configured.Version
	}
}

// want checks synchronous_standby_names and the voters of /sync.
func (p *fakeSyncPrimary) want(t *testing.T, names, voters string) {
	t.Helper()
	if got := synchronous.KeyOf(p.v.Store.Cluster.Sync).Voters.String(); p.names != names || got != voters {
		t.Fatalf("names %q and voters %q, want %q and %q", p.names, got, names, voters)
	}
}

// TestSyncReplacesAnyValue starts synchronous mode beside a busy consumer that confirms nothing and
// a base backup, whatever synchronous_standby_names was before.
//
//evidence:c17
func TestSyncReplacesAnyValue(t *testing.T) {
	for _, before := range []string{"", "*", "ANY 2 (*)", "cdc", "b, cdc", "2 (b, b)", "backup", "gone"} {
		t.Run(before, func(t *testing.T) {
			p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b")
			p.connect("cdc")
			p.senders = append(p.senders, postgres.Sender{Application: "backup", State: "backup"})
			p.names, p.stalled, p.busy = before, []string{"cdc"}, []string{"cdc"}
			p.run(time.Second)
			p.want(t, "b", "b")
			p.disconnect("b")
			p.run(time.Second)
			p.want(t, "", "")
		})
	}
}

// TestStrictModeTakesNoOtherClient checks that a consumer that an earlier value names is not a
// standby.
func TestStrictModeTakesNoOtherClient(t *testing.T) {
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority, Strict: true})
	p.connect("cdc")
	p.names = "cdc"
	p.run(time.Second)
	p.want(t, synchronous.Nobody, "")
}

// TestSyncRepairsAnyStandby checks that the agent finds a value under which /sync promises too
// much.
func TestSyncRepairsAnyStandby(t *testing.T) {
	p := newFakePrimary(settings.SyncSettings{Mode: synchronous.Priority}, "b")
	p.names, p.v.Store.Cluster.Sync = "*", &dcs.Sync{Leader: "a", Standby: "b"}
	p.run(time.Second)
	p.want(t, "b", "b")
}
