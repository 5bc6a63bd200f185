package hatest

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha"
	"github.com/tanist-ha/tanist/postgres"
)

// mutant is a defect that breaks one claim of the safety design. A simulator that does not find it
// proves nothing.
type mutant struct {
	name    string
	options func(t *testing.T) Options
}

var mutants = []mutant{
	{"authority dated from the reply", func(*testing.T) Options {
		return Options{Profile: Late, Mutant: Mutant{Event: datedFromReply}}
	}},
	{"unknown taken for no", func(*testing.T) Options {
		return Options{Mutant: Mutant{Event: treatUnknownAsConflict}}
	}},
	{"race ignores the timeline", func(t *testing.T) Options {
		return Options{Profile: Branches, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"vacant.behind": behindByLSN, "vacant.timeline": alwaysPass, "leader.late": alwaysPass})}
	}},
	{"key released though the server did not stop", func(t *testing.T) Options {
		return Options{Profile: Stuck, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"handover.stop-failed": releaseAnyway})}
	}},
	{"cluster opened before /initialize says which it is", func(t *testing.T) Options {
		return Options{Profile: Founding, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"found.write-system-id": alwaysPass,
			"leader.system-id":      writeInitializeLate,
		})}
	}},
	{"a standby that needs a restart is left paused", func(t *testing.T) Options {
		return Options{Profile: Resized, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"follow.starved": alwaysPass, "vacant.starved": alwaysPass, "leader.starved": alwaysPass})}
	}},
	{"a wait without a deadline never ends", func(t *testing.T) Options {
		return Options{Profile: Planned, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{
			"leader.failsafe": func(time.Time, *ha.View) ha.Verdict {
				return ha.Wait("mutant: waiting", time.Time{})
			},
		})}
	}},
	{"a standby cluster without data is not copied again", withoutRules(StandbyCluster, "empty.remote")},
	{"fence off", func(*testing.T) Options { return Options{NoFence: true} }},
}

// TestMutants looks for a seed that catches each mutant, and shows that the unchanged code passes
// it; in a long run, all that were tried.
//
//evidence:c2
//evidence:c13
//evidence:c19
//tier:slow
func TestMutants(t *testing.T) {
	if testing.Short() {
		t.Skip("plays hundreds of histories")
	}
	allMutants := slices.Concat(mutants, lastingMutants, fenceMutants, watchdogMutants, failsafeMutants,
		storeMutants, stopMutants, operatorMutants, boundMutants, syncMutants, identityMutants, stallMutants,
		dataMutants, holdMutants, sessionMutants, switchingMutants, waitMutants, hungDiskMutants,
		expiryMutants, fetchMutants)
	seeds := readMutantSeeds(t)
	for _, m := range allMutants {
		t.Run(m.name, func(t *testing.T) {
			playUnlessPassed(t, fmt.Sprintf("mutant %s, %d seeds", m.name, seedCount()), func() runStats {
				seeds[m.name] = catchMutant(t, m, max(seeds[m.name], 1))
				if t.Failed() {
					return runStats{Violations: 1}
				}
				return runStats{}
			})
		})
	}
	if *rewriteMutantSeeds {
		writeMutantSeeds(t, allMutants, seeds)
	}
}

// mutantSeedsFile has, for each mutant, a seed that once caught it. The search starts there. If a
// rule changes and the seed no longer works, the search just takes longer.
const mutantSeedsFile = "testdata/mutant_seeds.txt"

var rewriteMutantSeeds = flag.Bool("update", false, "write the seeds that catch the mutants to "+mutantSeedsFile)

func readMutantSeeds(t *testing.T) map[string]uint64 {
	t.Helper()
	data, err := os.ReadFile(mutantSeedsFile)
	if err != nil {
		t.Fatal(err)
	}
	seeds := map[string]uint64{}
	for line := range strings.Lines(string(data)) {
		number, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if seeds[name], err = strconv.ParseUint(number, 10, 64); err != nil {
			t.Fatalf("%s: %q: want a seed and a mutant", mutantSeedsFile, line)
		}
	}
	return seeds
}

func writeMutantSeeds(t *testing.T, all []mutant, seeds map[string]uint64) {
	t.Helper()
	var text []byte
	for _, m := range all {
		text = fmt.Appendf(text, "%4d %s\n", max(seeds[m.name], 1), m.name)
	}
	if err := os.WriteFile(mutantSeedsFile, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// catchMutant returns the first seed from the given one on that catches m.
func catchMutant(t *testing.T, m mutant, from uint64) uint64 {
	o := m.options(t)
	tried, caught, why := uint64(0), uint64(0), ""
	if seedCount() > defaultSeeds {
		from = 1
	}
	mutated := func(uint64) Options { return o }
	note := func(seed uint64, r Result) bool {
		tried++
		if r.Violation != "" && (caught == 0 || seed < caught) {
			caught, why = seed, r.Violation
		}
		return caught != 0
	}
	runSeeds(from, 1, mutated, note) // alone, as it mostly is enough
	if caught == 0 {
		runSeeds(from+1, mutantSeeds()-1, mutated, note)
	}
	if caught == 0 {
		t.Fatalf("not caught within %d seeds", tried)
	}
	fmt.Printf("mutant %q: caught by seed %d, of %d tried: %.160s\n", m.name, caught, tried, why)
	first, n := caught, uint64(1)
	if seedCount() > defaultSeeds {
		first, n = 1, caught
	}
	unchanged := func(uint64) Options {
		return Options{Profile: o.Profile, SlowAnswers: o.SlowAnswers, Config: o.Config, Nodes: o.Nodes}
	}
	runSeeds(first, n, unchanged, func(seed uint64, r Result) bool {
		if r.Violation != "" {
			t.Errorf("the unchanged code does not pass seed %d: %s\n%s", seed, r.Violation, lastLines(r.Log))
		}
		return r.Violation != ""
	})
	return caught
}

// datedFromReply dates authority from the moment when its confirmation is processed (safety 1.2).
func datedFromReply(now time.Time, e ha.Event) ha.Event {
	switch x := e.(type) {
	case ha.Renewed:
		x.Sent = now
		return x
	case ha.SessionKept:
		x.Sent = now
		return x
	case ha.Acquired:
		x.Sent = now
		return x
	}
	return e
}

// treatUnknownAsConflict treats a request with an unknown outcome as refused (safety 1.4, 1.5).
func treatUnknownAsConflict(_ time.Time, e ha.Event) ha.Event {
	no := func(f *ha.Fault) *ha.Fault {
		if f.Is(ha.FaultUnknown) {
			return &ha.Fault{Kind: ha.FaultConflict, Text: f.Text}
		}
		return f
	}
	switch x := e.(type) {
	case ha.Renewed:
		x.Fault = no(x.Fault)
		return x
	case ha.SessionKept:
		x.Fault = no(x.Fault)
		return x
	case ha.Acquired:
		x.Fault = no(x.Fault)
		return x
	case ha.Released:
		x.Fault = no(x.Fault)
		return x
	case ha.Claimed:
		x.Fault = no(x.Fault)
		return x
	case ha.Wrote:
		x.Fault = no(x.Fault)
		return x
	}
	return e
}

type ruleCheck = func(now time.Time, v *ha.View) ha.Verdict

// replaceRules is the rulebook with some checks replaced.
func replaceRules(t *testing.T, checks map[ha.RuleID]ruleCheck) *ha.Rulebook {
	t.Helper()
	rules := ha.StandardRules()
	for id, c := range checks {
		var err error
		if rules, err = rules.Replace(id, c); err != nil {
			t.Fatal(err)
		}
	}
	return rules
}

// withoutRules is a mutant that lacks rules.
func withoutRules(p Profile, ids ...ha.RuleID) func(*testing.T) Options {
	return func(t *testing.T) Options {
		checks := map[ha.RuleID]ruleCheck{}
		for _, id := range ids {
			checks[id] = alwaysPass
		}
		return Options{Profile: p, Rules: replaceRules(t, checks)}
	}
}

// withChangedView is a mutant whose rules of these ids decide on a changed copy of the view.
func withChangedView(p Profile, change func(now time.Time, v *ha.View), ids ...ha.RuleID) func(*testing.T) Options {
	return func(t *testing.T) Options {
		checks := map[ha.RuleID]ruleCheck{}
		for _, id := range ids {
			original := standardRule(id).Check
			checks[id] = func(now time.Time, v *ha.View) ha.Verdict {
				changed := *v
				change(now, &changed)
				defer func() { v.Due = changed.Due }()
				return original(now, &changed)
			}
		}
		return Options{Profile: p, Rules: replaceRules(t, checks)}
	}
}

// withChangedAction is a mutant whose rule changes each action of type A that it begins.
func withChangedAction[A ha.Action](p Profile, id ha.RuleID, change func(v *ha.View, a *A)) func(*testing.T) Options {
	return func(t *testing.T) Options {
		alter := func(now time.Time, v *ha.View) ha.Verdict {
			d := standardVerdict(id, now, v)
			for i := range d.Do {
				if a, ok := d.Do[i].(A); ok {
					change(v, &a)
					d.Do[i] = a
				}
			}
			return d
		}
		return Options{Profile: p, Rules: replaceRules(t, map[ha.RuleID]ruleCheck{id: alter})}
	}
}

func alwaysPass(time.Time, *ha.View) ha.Verdict { return ha.Pass("mutant") }

// behindByLSN compares positions by their length alone (safety 3.2).
func behindByLSN(_ time.Time, v *ha.View) ha.Verdict {
	mine := v.Local.Obs.SQL.Position()
	for name, p := range v.Peers {
		isFresh := p.Answer.Reachable && !p.AskedAt.Before(v.Vacancy.Since)
		if name != v.Self.Name && isFresh && p.Answer.Position.LSN > mine.LSN {
			return ha.Act("mutant: a longer log")
		}
	}
	return ha.Pass("mutant: no longer log")
}

// releaseAnyway gives the leader key up although the server did not stop (safety 7.4).
func releaseAnyway(_ time.Time, v *ha.View) ha.Verdict {
	l := v.LastTask
	if v.Task != nil || v.Handover.Released || l == nil || l.Task.Kind != postgres.TaskStop || l.Fault == nil ||
		v.Lease.State != ha.LeaseHeld {
		return ha.Pass("mutant: the server stops, or has stopped")
	}
	if v.Lanes[ha.LaneStore].ID != 0 {
		return ha.Act("mutant: the store is busy")
	}
	m := v.Store.Member
	m.Role, m.State = dcs.RoleDemoted, dcs.StateStopped
	return ha.Act("mutant: the key is released", ha.ReleaseKey{Request: dcs.Release{Leader: v.Lease.Leader, Member: m}})
}

// writeInitializeLate writes /initialize when nothing else is to be done, long after clients were
// let in.
func writeInitializeLate(_ time.Time, v *ha.View) ha.Verdict {
	i := v.Store.Cluster.Initialize
	isNewLeader := !v.Vacancy.LastSeen.IsZero() && v.Store.At.Sub(v.Lease.Since) < 10*time.Second
	if (i != nil && i.SystemID != "") || v.Task != nil || isNewLeader {
		return ha.Pass("mutant")
	}
	if v.Lanes[ha.LaneStore].ID != 0 || v.Local.Obs.Control == nil || v.Store.Urgent {
		return ha.Pass("mutant")
	}
	return ha.Act("mutant: late", ha.WriteInitialize{Prev: i, SystemID: v.Local.Obs.Control.SystemID})
}
