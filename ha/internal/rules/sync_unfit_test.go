package rules

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

// unfitChoice is a leader whose first standby, b, may be unfit. The others are c and d.
type unfitChoice struct {
	mode   synchronous.Mode
	count  int
	b      dcs.MemberData
	listed string         // in synchronous_standby_names
	lags   []postgres.LSN // of each standby
}

// chosen names the synchronous standbys. The members in noFailover have that tag.
func (u unfitChoice) chosen(noFailover ...string) string {
	v := u.view(noFailover...)
	return strings.Join(v.SyncTarget(v.Local.Obs.SQL).Chosen, "")
}

func (u unfitChoice) view(noFailover ...string) *state.View {
	const end = 1 << 30
	v := state.View{Settings: settings.DefaultSettings()}
	v.Self.Name, v.Settings.Sync.Mode, v.Settings.Sync.Count = "a", u.mode, u.count
	sql := &postgres.SQLFacts{Flush: end}
	for i, lag := range u.lags {
		m := dcs.Member{Name: "bcd"[i : i+1]}
		if i == 0 {
			m.Data = u.b
		}
		if slices.Contains(noFailover, m.Name) {
			m.Data.Tags = map[string]any{"nofailover": true}
		}
		m.Data.State = dcs.StateRunning
		s := postgres.Sender{Application: m.Name, State: "streaming", SyncState: "async", Flush: end - lag}
		if strings.Contains(u.listed, m.Name) {
			s.SyncState, s.SyncPriority = "sync", 1
		}
		v.Store.Cluster.Members, sql.Senders = append(v.Store.Cluster.Members, m), append(sql.Senders, s)
	}
	v.Local.Obs.SQL = sql
	return &v
}

// An election bars these members, so none of them should be the only one that may take over.
func TestUnfitStandbyIsTheLastChoice(t *testing.T) {
	for kind, want := range map[finding.Kind]string{
		finding.DiskFull: "c", finding.DiskReadOnly: "c", finding.DiskFails: "c", finding.DiskHangs: "c",
		finding.VolumeMissing: "c", finding.DiskLow: "b",
	} {
		b := dcs.MemberData{TanistFindings: []finding.Finding{{Kind: kind}}}
		if got := (unfitChoice{synchronous.Priority, 1, b, "b", []postgres.LSN{0, 0}}).chosen(); got != want {
			t.Errorf("b reports %s, and %s is chosen; want %s", kind, got, want)
		}
	}
}

// An unfit standby can take over after a repair, which its member key may not show.
func TestUnfitStandbyIsBetterThanNoFailover(t *testing.T) {
	b := dcs.MemberData{TanistWatchdog: dcs.WatchdogFailed}
	for _, mode := range []synchronous.Mode{synchronous.Priority, synchronous.Quorum} {
		if got := (unfitChoice{mode, 1, b, "c", []postgres.LSN{0, 0}}).chosen("c"); got != "b" {
			t.Errorf("in mode %s, %s is chosen; want b", mode, got)
		}
	}
}

func TestUnfitStandbyStaysUntilAnotherHasCaughtUp(t *testing.T) {
	const near, far = 1 << 20, 50 << 20
	on, quorum := synchronous.Priority, synchronous.Quorum
	b := dcs.MemberData{TanistWatchdog: dcs.WatchdogFailed, Tags: map[string]any{"sync_priority": 2}}
	for name, tt := range map[string]struct {
		unfitChoice
		want string
	}{
		"the other lags":             {unfitChoice{on, 1, b, "b", []postgres.LSN{0, far}}, "b"},
		"the other has caught up":    {unfitChoice{on, 1, b, "b", []postgres.LSN{0, near}}, "c"},
		"both lag":                   {unfitChoice{on, 1, b, "b", []postgres.LSN{far, far}}, "c"},
		"one of two others lags":     {unfitChoice{on, 1, b, "b", []postgres.LSN{0, far, near}}, "d"},
		"none is synchronous yet":    {unfitChoice{on, 1, b, "", []postgres.LSN{0, far}}, "b"},
		"a burst after the change":   {unfitChoice{on, 1, b, "c", []postgres.LSN{0, far}}, "c"},
		"two are needed, one lags":   {unfitChoice{on, 2, b, "bc", []postgres.LSN{0, 0, far}}, "bc"},
		"quorum: the other lags":     {unfitChoice{quorum, 1, b, "bc", []postgres.LSN{0, far}}, "bc"},
		"quorum: one of two lags":    {unfitChoice{quorum, 1, b, "bcd", []postgres.LSN{0, far, near}}, "cd"},
		"quorum of two: one lags":    {unfitChoice{quorum, 2, b, "bcd", []postgres.LSN{0, far, near}}, "bcd"},
		"quorum: a burst afterwards": {unfitChoice{quorum, 1, b, "c", []postgres.LSN{0, far}}, "c"},
	} {
		if got := tt.chosen(); got != tt.want {
			t.Errorf("%s: %s is chosen, want %s", name, got, tt.want)
		}
	}
}

// A device that another process holds passes the periodic check, and fails each attempt to arm it.
func TestFailedWatchdogIsReportedUntilItIsArmed(t *testing.T) {
	v := state.View{Settings: settings.DefaultSettings()}
	v.Self.Watchdog, v.Settings.Watchdog.Mode = "/dev/watchdog", settings.WatchdogRequired
	later := testTime.Add(time.Hour)
	var published []string
	for _, step := range []struct {
		at    time.Time
		event state.Event
	}{
		{testTime, state.WatchdogArmed{Fault: &state.Fault{Text: "device or resource busy"}}},
		{later, state.WatchdogChecked{}},
		{later, state.WatchdogArmed{}},
	} {
		v = state.Fold(step.at, v, step.event)
		v.Local.At = step.at
		published = append(published, Member(&v).TanistWatchdog)
	}
	if want := []string{dcs.WatchdogFailed, dcs.WatchdogFailed, ""}; !slices.Equal(published, want) {
		t.Errorf("the member key says %q, want %q", published, want)
	}
}

// With remote_apply, each commit would wait for the delay of the replacement.
func TestDelayedStandbyReplacesAnUnfitOneOnlyIfCommitsIgnoreItsReplay(t *testing.T) {
	b := dcs.MemberData{TanistUnfit: takeover.Unfitness{}.With(takeover.PrePromoteMissing, "")}
	for commit, want := range map[string]string{"on": "c", "remote_apply": "b"} {
		choice := unfitChoice{synchronous.Priority, 1, b, "b", []postgres.LSN{0, 0}}
		v := choice.view()
		v.Store.Cluster.Member("c").Data.TanistUnfit = takeover.Unfitness{}.With(takeover.ReplayDelayed, "")
		v.Settings.Postgres.Parameters = map[string]string{"synchronous_commit": commit}
		if got := strings.Join(v.SyncTarget(v.Local.Obs.SQL).Chosen, ""); got != want {
			t.Errorf("with synchronous_commit = %s, %s is chosen; want %s", commit, got, want)
		}
	}
}
