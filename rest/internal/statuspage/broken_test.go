package statuspage

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/finding"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

const strict = `{"synchronous_mode":true,"synchronous_mode_strict":true}`

// wrongPassword has what a real cluster in strict mode reports after the role's password changed.
func wrongPassword() *fixture {
	f := three().synchronous("on", "n2", 0).config(strict).notStreaming("n2").notStreaming("n3")
	f.finds("n1", finding.CommitsBlocked, finding.Critical, "the server of n1 is unhealthy: commits wait "+
		"(hint: start a standby, or run tanistctl edit-config demo -s synchronous_mode_strict=false)")
	for _, name := range []string{"n1", "n2", "n3"} {
		f.answer(name, func(a *ha.PeerAnswer) { a.Says = "no action. I am (" + name + "), a member" })
		f.finds(name, finding.ReplicationLoginFails, finding.Critical,
			name+" cannot log in for replication (hint: correct the password, and run tanistctl reload)")
		if name != "n1" {
			f.finds(name, finding.NotFollowing, finding.Warning, name+" serves stale data")
		}
	}
	return f
}

func (f *fixture) withoutStore() *fixture {
	f.StoreProblem = "no route"
	return f
}

//evidence:wrong-setting
func TestHeadlineSaysWhetherWritesAreTaken(t *testing.T) {
	demoted := func(a *ha.PeerAnswer) { a.Writable, a.InRecovery = false, true }
	for name, tc := range map[string]struct {
		cluster *fixture
		want    Mode
	}{
		"healthy":                     {three(), takesWrites},
		"no standby":                  {three().notStreaming("n2").notStreaming("n3"), takesWrites},
		"no standby, strict":          {three().config(strict).notStreaming("n2").notStreaming("n3"), takesNoWrites},
		"commits wait":                {wrongPassword(), takesNoWrites},
		"no leader":                   {three().gone("n1"), takesNoWrites},
		"a silent leader":             {three().silent("n1"), mayTakeNone},
		"failsafe mode":               {three().withoutStore(), takesWrites},
		"demoted without a store":     {three().withoutStore().answer("n1", demoted), takesNoWrites},
		"cut off from the others":     {three().withoutStore().answer("n1", demoted).silent("n2"), mayTakeNone},
		"paused, the agent has ended": {three().config(`{"pause":true}`).gone("n1"), mayTakeNone},
		"a standby's disk":            {three().finds("n2", finding.DiskFull, finding.Critical, "full"), takesWrites},
		"the leader's disk":           {three().finds("n1", finding.DiskFull, finding.Critical, "full"), mayTakeNone},
		"a standby cluster": {
			three().config(`{"standby_cluster":{"host":"x"}}`).answer("n1", demoted), onlyReads,
		},
	} {
		if got := tc.cluster.report().Verdict.Writes; got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// Just after a failover, the verdict must agree with the rows below it.
func TestVerdictAgreesWithTheStandbys(t *testing.T) {
	for name, tc := range map[string]struct {
		timeline postgres.Timeline // of the standbys; the primary has 4, and reports no standby
		state    string
		waits    bool
	}{
		"the primary's observation is older":   {4, "streaming", false},
		"they still wait for the lost primary": {3, "not streaming", true},
	} {
		f := three().config(strict)
		for _, standby := range []string{"n2", "n3"} {
			f.disconnect(standby).answer(standby, func(a *ha.PeerAnswer) { a.Position.Timeline = tc.timeline })
		}
		r := f.report()
		waits := strings.HasPrefix(r.Verdict.Detail, "No standby streams")
		if waits != tc.waits || (r.Verdict.Writes == takesNoWrites) != tc.waits || r.Members[1].State != tc.state {
			t.Errorf("%s: %+v, with %+v", name, r.Verdict, r.Members[1])
		}
	}
}

func TestVersionAndStrictModeAreShown(t *testing.T) {
	r := three().config(strict).answer("n1", func(a *ha.PeerAnswer) { a.ServerVersion = 170005 }).report()
	if r.Members[0].Server != "PostgreSQL 17.5" || r.Members[1].Server != "" {
		t.Errorf("the servers are %q and %q", r.Members[0].Server, r.Members[1].Server)
	}
	strictMode := Mode{"strict mode", Unknown}
	ineffective := three().config(`{"synchronous_mode_strict":true}`).report()
	if !slices.Contains(r.Modes, strictMode) || slices.Contains(ineffective.Modes, strictMode) {
		t.Errorf("the modes are %v, and without synchronous_mode %v", r.Modes, ineffective.Modes)
	}
}

func TestStoreThatRefusesWrites(t *testing.T) {
	f := three()
	f.Refusals = []finding.Finding{finding.New(finding.StoreRefusesWrites, "n1", "n1 could not be elected")}
	r := f.report()
	if r.Verdict.Writes != takesWrites || r.Verdict.Headline != "A failover would fail" || r.Members[1].Successor {
		t.Errorf("%+v, with %+v", r.Verdict, r.Members)
	}
}

//evidence:wrong-setting
func TestOneCauseIsOneCard(t *testing.T) {
	cards := wrongPassword().finds("n1", finding.ArchiveFails, finding.Warning, "another cause").report().Cards
	if len(cards) != 2 || cards[0].Kind != finding.ReplicationLoginFails || cards[1].Kind != finding.ArchiveFails {
		t.Fatalf("%+v", cards)
	}
	if c := cards[0]; len(c.Causes) != 3 || len(c.Effects) != 3 || len(c.Remedies) != 2 {
		t.Errorf("want all findings, and the remedies of the cause and of the commits: %+v", c)
	}
	apart := three().finds("n2", finding.LogGone, finding.Warning, "a").
		finds("n3", finding.NotFollowing, finding.Warning, "b").report().Cards
	if len(apart) != 2 {
		t.Errorf("the problems of two members share a card: %+v", apart)
	}
}

func TestMemberLinesSayWhatIsWrong(t *testing.T) {
	idle := func(a *ha.PeerAnswer) { a.Says = "PAUSE: no action. I am (n), a member" }
	for want, f := range map[string]*fixture{
		"commits wait; n2 cannot log in for replication; n3 cannot log in for replication": wrongPassword(),
		"runs as the primary; streams from n1; receives no WAL from n1": three().notStreaming("n3").
			answer("n1", idle).answer("n2", idle).answer("n3", idle),
	} {
		var lines []string
		for _, m := range f.report().Members {
			lines = append(lines, m.Reason+m.Doing)
		}
		if got := strings.Join(lines, "; "); got != want {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

func TestCommandsAreMarked(t *testing.T) {
	for _, want := range []string{
		"`tanistctl explain n3` says what is known; start its agent, or run `tanistctl remove-member n3`",
		"`tanistctl config diff` shows the values; then `tanistctl restart --pending --rolling`",
		"Bring it back. `tanistctl failover --candidate NAME` forces another. Or run `tanistctl resume demo`.",
		"`tanistctl failover --candidate other` lets it lead",
		"run `tanistctl etcd recover` on a survivor",
		"`tanist --validate-config FILE` says why",
		"resume it with `SELECT pg_wal_replay_resume()`",
		"delete it (`etcdctl del /service/demo/leader`)",
		"the members run tanist 0.3.0",
	} {
		for _, text := range []string{strings.ReplaceAll(want, "`", ""), want} {
			if got := markCommands(text, []string{"demo", "n3"}); got != want {
				t.Errorf("%s\nwant %s", got, want)
			}
		}
	}
}

func TestSkippedTimelinesAreNoChanges(t *testing.T) {
	at := time.Date(2026, 7, 20, 8, 0, 0, 0, time.UTC)
	line := func(ended uint32, hours time.Duration, leader string) dcs.HistoryLine {
		stamp := at.Add(hours * time.Hour).Format(time.RFC3339)
		return dcs.HistoryLine{Timeline: ended, Timestamp: stamp, Leader: leader}
	}
	var timelines []uint32
	for _, c := range changesOf(dcs.Cluster{
		Events: []dcs.Event{
			{At: at, Leader: "n2", Timeline: 3}, {At: at.Add(2 * time.Hour), Leader: "n1", Timeline: 8},
		},
		History: dcs.History{line(1, 0, "n2"), line(3, 1, "n3"), line(5, 2, "n1")},
	}) {
		timelines = append(timelines, c.Timeline)
	}
	if diff := cmp.Diff([]uint32{8, 5, 3}, timelines); diff != "" {
		t.Error(diff)
	}
}
