package report

import (
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha/internal/settings"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/postgres"
)

// TestUnusableConfiguration checks that a document that Parse refuses is not in force, so it must
// not be kept for the next start, nor be written back.
func TestUnusableConfiguration(t *testing.T) {
	now := time.Unix(1000, 0)
	v := state.View{ConfigRaw: []byte(`{"ttl":30}`), Settings: settings.DefaultSettings()}
	loaded := func(raw string) state.Loaded {
		return state.Loaded{Cluster: dcs.Cluster{Config: &dcs.Config{Raw: []byte(raw)}}}
	}
	bad := loaded(`{"ttl":"30s"}`)
	bad.Refused = "ttl must be a number"
	v = state.Fold(now, v, bad)
	v = state.Fold(now, v, loaded(`{"ttl":"30s"}`)) // read again, unchanged: it is not parsed anew
	notices := strings.Join(Sentences(Findings(now, &v)), "\n")
	if string(v.ConfigRaw) != `{"ttl":30}` || !strings.Contains(notices, "ttl must be a number") {
		t.Errorf("in force: %s; notices: %q", v.ConfigRaw, Sentences(Findings(now, &v)))
	}
	good, s := loaded(`{"ttl":40}`), settings.DefaultSettings()
	good.Settings = &s
	v = state.Fold(now, v, good)
	if string(v.ConfigRaw) != `{"ttl":40}` || len(settingsFindings(&v)) > 0 {
		t.Errorf("in force: %s; notices: %q", v.ConfigRaw, settingsFindings(&v))
	}
}

// TestForgottenPause checks that after an hour a notice says that no member would take over. A
// maintenance mode with an end time needs no reminder.
func TestForgottenPause(t *testing.T) {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	v := state.View{
		Self:     state.Self{Name: "a", Scope: "demo"},
		Settings: settings.DefaultSettings(),
		Pause:    state.PauseView{Read: since, Since: since},
	}
	if n := pauseFindings(since.Add(59*time.Minute), &v); len(n) != 0 {
		t.Errorf("within the hour: %q", n)
	}
	n := pauseFindings(since.Add(time.Hour), &v)
	if len(n) != 1 || !n[0].Since.Equal(since) || n[0].Remedy != "tanistctl resume demo" {
		t.Errorf("after it: %q", n)
	}
	v.Settings.PausedUntil = since.Add(5 * time.Hour)
	if n := pauseFindings(since.Add(2*time.Hour), &v); len(n) != 0 {
		t.Errorf("with an end: %q", n)
	}
}

//evidence:versions
func TestNewerMajorIsAFinding(t *testing.T) {
	for major, want := range map[int]int{postgres.MaxMajor: 0, postgres.MaxMajor + 1: 1} {
		var v state.View
		v.Local.Obs.SQL = &postgres.SQLFacts{ServerVersion: major*10000 + 1}
		if found := healthFindings(&v); len(found) != want {
			t.Errorf("PostgreSQL %d: %+v", major, found)
		}
	}
}

func TestWorkInProgressIsNotInterrupted(t *testing.T) {
	var v state.View
	v.Local.Obs.Unfinished, v.Local.Obs.Problem = postgres.TaskBootstrap, "it was interrupted"
	if found := healthFindings(&v); len(found) != 1 {
		t.Errorf("without a task: %+v", found)
	}
	v.Task = &state.TaskView{Task: postgres.Task{Kind: postgres.TaskBootstrap}}
	if found := healthFindings(&v); len(found) > 0 {
		t.Errorf("during the bootstrap: %+v", found)
	}
}

func TestLeftOutIsCut(t *testing.T) {
	for want, sentences := range map[string][]string{
		"":                                       nil,
		"a; b; c":                                {"a", "b", "c"},
		"a; b; c; and 2 more (explain has them)": {"a", "b", "c", "d", "e"},
	} {
		if got := joinTruncated(sentences); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestHarmlessKeysAreNoFindings(t *testing.T) {
	for raw, want := range map[string]int{
		`{"postgresql":{"parameters":{"listen_addresses":"*","port":1}}}`: 0,
		`{"postgresql":{"parameters":{"primary_conninfo":"host=a"}}}`:     1,
		`{"master_start_timeout":10}`:                                     0,
		`{"tll":10}`:                                                      1,
	} {
		tree, err := document.ClusterTree([]byte(raw))
		if err != nil {
			t.Fatal(err)
		}
		s, read := settings.ReadSettings(tree, document.NewTree(""))
		s.Notices, err = read.Finish(false)
		s.NoticeKinds = read.Kinds
		if got := settingsFindings(&state.View{Settings: s}); err != nil || len(s.Notices) == 0 || len(got) != want {
			t.Errorf("%s: %v of %q, %v", raw, got, s.Notices, err)
		}
	}
}

// A new agent has only its observation of the failed bootstrap, because that ended its predecessor.
// The matrix has shown that in call/lost-hosts-by-hand/pgbackrest-restore-1/keeps-failing.
func TestFailedBootstrapIsReportedUntilClusterExists(t *testing.T) {
	v := state.View{Self: state.Self{Name: "a"}, Settings: settings.DefaultSettings()}
	v.Local.Known = true
	v.Local.Obs = postgres.Observation{DataDir: postgres.DataDirEmpty, BootstrapPause: "the repository is down"}
	if kind, text := cloneProgress(&v); kind != finding.CopyFailed || !strings.Contains(text, "repository is down") {
		t.Errorf("without a cluster, the member reports %q: %q", kind, text)
	}
	v.Store.Cluster.Initialize = &dcs.Initialize{}
	if kind, text := cloneProgress(&v); text != "" {
		t.Errorf("while another member bootstraps the cluster, the member reports %q: %q", kind, text)
	}
}
