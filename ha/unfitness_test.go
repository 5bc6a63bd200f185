package ha_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/ha/internal/report"
	"github.com/tanist-ha/tanist/ha/internal/rules"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/ha/synchronous"
	"github.com/tanist-ha/tanist/internal/cluster/handover"
	"github.com/tanist-ha/tanist/internal/cluster/overview"
	"github.com/tanist-ha/tanist/internal/cluster/takeover"
	"github.com/tanist-ha/tanist/postgres"
)

var unfitNow = time.Unix(1e9, 0)

func withAilment(kind postgres.AilmentKind) func(*state.View) {
	return func(v *state.View) { v.Local.Obs.Ails = []postgres.Ailment{{Kind: kind, Cause: "it is broken"}} }
}

func withFailedWatchdog(ago time.Duration) func(*state.View) {
	return func(v *state.View) {
		v.Settings.Watchdog.Mode = ha.WatchdogRequired
		v.Watchdog.Failed, v.Watchdog.Problem = unfitNow.Add(-ago), "busy"
	}
}

// unfitCases says how each cause comes about, and which of unfitReaders then react to it.
var unfitCases = map[takeover.Cause]struct {
	spoil   func(*state.View)
	readers string
}{
	takeover.WatchdogMissing: {func(v *state.View) {
		v.Settings.Watchdog.Mode, v.Watchdog.Lacks = ha.WatchdogRequired, "no such device"
	}, "barred watchdog_failed synchronous listed finding"},
	takeover.GuardFailed: {func(v *state.View) {
		v.Fence.Failed, v.Fence.Failures = unfitNow, 100
	}, "barred watchdog_failed"},
	takeover.PrePromoteRefused: {func(v *state.View) {
		v.LastTask = &state.TaskResult{
			Task: postgres.Task{Kind: postgres.TaskPromote}, At: unfitNow,
			Fault: &state.Fault{Kind: state.FaultRefused},
		}
	}, "barred watchdog_failed"},
	takeover.ReloadTimedOut: {func(v *state.View) {
		v.Sync.Managed, v.Internal.ReloadIgnored = true, unfitNow
	}, "barred watchdog_failed commits"},
	takeover.DiskProblem:       {withAilment(postgres.DiskFull), "barred synchronous listed finding commits"},
	takeover.ReloadsIgnored:    {withAilment(postgres.ReloadsIgnored), "ranked synchronous listed finding commits"},
	takeover.PrePromoteMissing: {withAilment(postgres.PrePromoteMissing), "ranked synchronous listed finding"},
	takeover.WatchdogFailed:    {withFailedWatchdog(time.Hour), "ranked synchronous listed finding"},
	takeover.LocaleMissing:     {withAilment(postgres.LocaleMissing), "ranked synchronous listed finding"},
	takeover.ReplayDelayed: {func(v *state.View) {
		v.Settings.Postgres.RecoveryConf = map[string]string{"recovery_min_apply_delay": "1h"}
	}, "listed commits"},
	takeover.ReplayPaused: {func(v *state.View) { v.Local.Obs.SQL.ReplayPaused = true }, "listed finding commits"},
}

// unfitCluster has the leader a, and the standbys b and c with the same WAL. The priorities
// favor b.
type unfitCluster struct {
	a, b, c *state.View
	answers map[string]ha.PeerAnswer
}

func newUnfitCluster(spoilB, spoilC func(*state.View)) *unfitCluster {
	keys, answers := dcs.Cluster{Leader: &dcs.Leader{Name: "a"}}, map[string]ha.PeerAnswer{}
	member := func(name string, priority int, spoil func(*state.View)) *state.View {
		v := &state.View{Settings: ha.DefaultSettings()}
		v.Self = state.Self{Name: name, Release: "0.8.0", ConnURL: name, APIURL: name, Fenced: true, Watchdog: "dog"}
		v.Settings.Tags.FailoverPriority = priority
		v.Settings.Tags.All = map[string]any{"failover_priority": priority, "sync_priority": priority}
		v.Local.Known, v.Local.Obs.Postmaster = true, &postgres.Postmaster{PID: 1}
		v.Local.Obs.SQL = &postgres.SQLFacts{InRecovery: name != "a"}
		spoil(v)
		unfit := rules.Unfitness(unfitNow, v)
		answer := ha.PeerAnswer{
			Reachable: true, InRecovery: name != "a", Position: postgres.Position{LSN: 100}, Tags: v.Settings.Tags,
			WatchdogFailed: (*ha.View)(v).StandsAside(unfitNow), UnfitReasons: unfit,
		}
		if a := v.Ailment(postgres.DiskFull); a != nil {
			answer.Unfit = a.Cause
		}
		answers[name] = answer
		keys.Members = append(keys.Members, dcs.Member{Name: name, Data: rules.MemberAs(v, dcs.StateRunning)})
		return v
	}
	x := &unfitCluster{member("a", 1, staysFit), member("b", 2, spoilB), member("c", 1, spoilC), answers}
	x.a.Store.Cluster, x.b.Store.Cluster, x.c.Store.Cluster = keys, keys, keys
	return x
}

func staysFit(*state.View) {}

func (x *unfitCluster) keys() *dcs.Cluster { return &x.a.Store.Cluster }

// synchronous is the leader's choice among the standbys that stream.
func (x *unfitCluster) synchronous(mode synchronous.Mode, streaming ...string) string {
	sql := x.a.Local.Obs.SQL
	x.a.Settings.Sync.Mode, sql.Senders = mode, nil
	for _, name := range streaming {
		sql.Senders = append(sql.Senders, postgres.Sender{Application: name, State: "streaming", Flush: 100})
	}
	return strings.Join(x.a.SyncTarget(sql).Chosen, " ")
}

// unfitReaders are the questions about b. All who ask one of them must get the same answer.
var unfitReaders = map[string]func(x *unfitCluster) map[string]bool{
	"barred": func(x *unfitCluster) map[string]bool {
		b, answer, terms := x.keys().Member("b"), x.answers["b"], x.a.RequestTerms(&dcs.Failover{Leader: "a"})
		own := rules.WhySelfBarred(unfitNow, x.b)
		isSame := func(why string) bool { return why != "" && why == own }
		return map[string]bool{
			"the member itself":          own != "",
			"an election":                isSame(x.c.ElectionCandidate(b, &answer).Barred()),
			"a handover":                 isSame(terms.Objection(b, &answer).Text),
			"doctor and the status page": isSame(handover.Objections(*x.keys(), &x.a.Settings, x.answers)["b"].Text),
		}
	},
	"watchdog_failed": func(x *unfitCluster) map[string]bool {
		return map[string]bool{
			"an older release":     x.answers["b"].WatchdogFailed,
			"restore and upgrades": takeover.UnfitnessIn(new(x.answers["b"])).StandsAside(),
		}
	},
	"ranked": func(x *unfitCluster) map[string]bool {
		var prospects []handover.Prospect
		for _, m := range x.keys().Members[1:] {
			prospects = append(prospects, handover.Prospect{Member: m, Answer: x.answers[m.Name]})
		}
		return map[string]bool{
			"its own election":  x.b.ComparePreference(x.keys().Member("c")) > 0,
			"another election":  x.c.ComparePreference(x.keys().Member("b")) < 0,
			"a handover":        x.a.IsBetterSuccessor("c", "b"),
			"a rolling restart": handover.Best(prospects).Member.Name == "c",
			"a dry run":         handover.Preferred(x.keys(), []string{"b", "c"})[0] == "c",
		}
	},
	"synchronous": func(x *unfitCluster) map[string]bool {
		return map[string]bool{
			"priority mode": x.synchronous(synchronous.Priority, "b", "c") == "c",
			"quorum mode":   x.synchronous(synchronous.Quorum, "b", "c") == "c",
		}
	},
	"listed": func(x *unfitCluster) map[string]bool {
		return map[string]bool{"list": len(overview.Unfit(x.keys())) > 0}
	},
	"finding": func(x *unfitCluster) map[string]bool {
		return map[string]bool{"alerts": len(report.Findings(unfitNow, x.b)) > len(report.Findings(unfitNow, x.c))}
	},
	"commits": func(x *unfitCluster) map[string]bool {
		s := x.a.Settings
		s.Sync.Mode, s.Sync.Strict = synchronous.Priority, true
		found := handover.CommitsAfterFailover(*x.keys(), &s, x.answers)
		return map[string]bool{"doctor and the status page": found != nil}
	},
}

func TestEachCauseReachesEachReader(t *testing.T) {
	check := func(t *testing.T, x *unfitCluster, readers string) {
		for question, ask := range unfitReaders {
			want := slices.Contains(strings.Fields(readers), question)
			for who, got := range ask(x) {
				if got != want {
					t.Errorf("%s: %v for %s, want %v", question, got, who, want)
				}
			}
		}
		if got := x.synchronous(synchronous.Priority, "b"); got != "b" {
			t.Errorf("as the only standby it must stay synchronous, but the choice is %q", got)
		}
	}
	t.Run("fit", func(t *testing.T) { check(t, newUnfitCluster(staysFit, staysFit), "") })
	for _, cause := range takeover.Causes() {
		t.Run(string(cause), func(t *testing.T) {
			c, ok := unfitCases[cause]
			if !ok {
				t.Fatal("add this cause to unfitCases")
			}
			x := newUnfitCluster(c.spoil, staysFit)
			if u := rules.Unfitness(unfitNow, x.b); len(u) != 1 || !u.Has(cause) {
				t.Fatalf("the member reports %v", u)
			}
			check(t, x, c.readers)
		})
	}
}

func TestPastFailureIsPreferredToAPresentDefect(t *testing.T) {
	for _, cause := range []takeover.Cause{
		takeover.WatchdogMissing, takeover.DiskProblem, takeover.ReloadsIgnored, takeover.PrePromoteMissing,
	} {
		for _, mode := range []synchronous.Mode{synchronous.Priority, synchronous.Quorum} {
			x := newUnfitCluster(unfitCases[cause].spoil, withFailedWatchdog(time.Hour))
			if got := x.synchronous(mode, "b", "c"); got != "c" {
				t.Errorf("%s, mode %s: the choice is %q", cause, mode, got)
			}
		}
	}
}

// The keys of older members have no list, and older members read none.
func TestReleasedFieldsStillSayWhoIsUnfit(t *testing.T) {
	for _, cause := range []takeover.Cause{takeover.WatchdogMissing, takeover.WatchdogFailed, takeover.LocaleMissing} {
		x := newUnfitCluster(unfitCases[cause].spoil, staysFit)
		x.keys().Member("b").Data.TanistUnfit = nil
		if got := x.synchronous(synchronous.Priority, "b", "c"); got != "c" {
			t.Errorf("%s: the choice is %q", cause, got)
		}
	}
}

func TestElectionUsesTheOrderOfItsOldestCandidate(t *testing.T) {
	for _, c := range []struct {
		cause   takeover.Cause
		release string
		counts  bool
	}{
		{takeover.ReloadsIgnored, "0.8.0", true},
		{takeover.ReloadsIgnored, "0.7.0", false},
		{takeover.WatchdogFailed, "0.7.0", false},
		{takeover.LocaleMissing, "0.7.0", true},
		{takeover.LocaleMissing, "0.6.0", false},
		{takeover.LocaleMissing, "", false},
	} {
		x := newUnfitCluster(unfitCases[c.cause].spoil, staysFit)
		x.keys().Member("a").Data.Tanist = c.release
		own, other := x.b.ComparePreference(x.keys().Member("c")), x.c.ComparePreference(x.keys().Member("b"))
		if own != -other || own > 0 != c.counts {
			t.Errorf("%+v: b finds %d, and c finds %d", c, own, other)
		}
	}
}

func TestReasonOfALaterRelease(t *testing.T) {
	u := takeover.Unfitness{{Cause: "new-cause", Grade: "new-grade"}}
	if grade, why := u.Worst(); grade != takeover.Defective || why != "reports new-cause" {
		t.Errorf("grade %d: %s", grade, why)
	}
}
