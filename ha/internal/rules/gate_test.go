package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/dcs"
	"github.com/tanist-ha/tanist/ha/internal/state"
	"github.com/tanist-ha/tanist/postgres"
)

// A second place that builds the request would bypass the checks of the gate.
func TestOnlyTheGateRequestsTheLeaderKey(t *testing.T) {
	var places []string
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); buildsAcquireKey(d) && ok {
				places = append(places, f.Name.Name)
			} else if buildsAcquireKey(d) {
				places = append(places, filepath.ToSlash(path))
			}
		}
		return nil
	})
	// The flight record lists an empty value of each action, to decode them.
	if want := []string{"../../flight/types.go", "requestKey"}; err != nil || !slices.Equal(places, want) {
		t.Errorf("AcquireKey is built in %v, want %v (error %v): a rule must return requestKey", places, want, err)
	}
}

// buildsAcquireKey reports whether d has a literal or a variable of that type.
func buildsAcquireKey(d ast.Decl) (found bool) {
	ast.Inspect(d, func(n ast.Node) bool {
		var typ ast.Expr
		switch n := n.(type) {
		case *ast.CompositeLit:
			typ = n.Type
		case *ast.ValueSpec:
			typ = n.Type
		}
		if qualified, ok := typ.(*ast.SelectorExpr); ok {
			typ = qualified.Sel
		}
		name, ok := typ.(*ast.Ident)
		found = found || ok && name.Name == "AcquireKey"
		return true
	})
	return found
}

// A misspelt id would check or waive nothing.
func TestGateNamesOnlyRules(t *testing.T) {
	var ids []state.RuleID
	for _, s := range Standard() {
		for _, r := range s.Rules {
			ids = append(ids, r.ID)
		}
	}
	for _, id := range allChecks {
		if !slices.Contains(ids, id) {
			t.Errorf("the check %s is no rule", id)
		}
	}
	for _, w := range waivers {
		for _, id := range w.rules {
			if !slices.Contains(ids, id) {
				t.Errorf("the waiver %q is for %s, which is no rule", w.name, id)
			}
		}
		for _, id := range w.checks {
			if !slices.Contains(allChecks, id) {
				t.Errorf("the waiver %q names %s, which is no check", w.name, id)
			}
		}
	}
}

// Each check holds up each request that has no waiver for it, whatever the order of the rules.
func TestGateAppliesEachCheckThatIsNotWaived(t *testing.T) {
	var v state.View
	v.Session = state.SessionView{ID: "s", Sent: testTime, TTL: time.Minute}
	requesters := []state.RuleID{"vacant.acquire", "own.rule"}
	standard := slices.Clone(waivers)
	t.Cleanup(func() { waivers = standard })
	for i, w := range waivers {
		requesters = append(requesters, w.rules...)
		waivers[i].holds = func(time.Time, *state.View) bool { return w.rules != nil }
	}
	for _, rule := range requesters {
		for _, failing := range allChecks {
			d := Gate(testTime, &v, rule, requestKey("wanted", dcs.Acquire{}), func(id state.RuleID) checkFunc {
				return func(time.Time, *state.View) Verdict { return Verdict{matched: id == failing} }
			})
			isWaived := slices.ContainsFunc(waivers, func(w waiver) bool {
				return slices.Contains(w.rules, rule) && slices.Contains(w.checks, failing)
			})
			if requests := len(d.Do) > 0; requests != isWaived {
				t.Errorf("%s, with %s failing: requests the key: %t, want %t", rule, failing, requests, isWaived)
			}
		}
	}
}

// A rule may let later ones run while its lane is busy. As a check, it has not passed then.
func TestCheckWithBusyLaneRefuses(t *testing.T) {
	var v state.View
	v.Session = state.SessionView{ID: "s", Sent: testTime, TTL: time.Minute}
	v.Apply(testTime, state.Begun{ID: 1, Sent: testTime, Action: state.Observe{}})
	d := Gate(testTime, &v, "vacant.acquire", requestKey("wanted", dcs.Acquire{}), func(state.RuleID) checkFunc {
		return func(time.Time, *state.View) Verdict {
			return Verdict{matched: true, parallel: true, Text: "observing", Do: []state.Action{state.Observe{}}}
		}
	})
	if !d.matched || len(d.Do) > 0 {
		t.Errorf("the verdict is %+v, want a wait", d)
	}
}

// A kind of task that was forgotten would never run on a standby.
func TestEachTaskIsHarmlessOrMakesAPrimary(t *testing.T) {
	source, err := os.ReadFile("../../../postgres/task.go")
	if err != nil {
		t.Fatal(err)
	}
	var others []string
	for _, found := range regexp.MustCompile(`TaskKind = "(.+)"`).FindAllStringSubmatch(string(source), -1) {
		if !slices.Contains(harmlessTasks, postgres.TaskKind(found[1])) {
			others = append(others, found[1])
		}
	}
	if want := []string{"open", "promote"}; !slices.Equal(others, want) {
		t.Errorf("%q need a lease and a guard, want %q: add a harmless one to harmlessTasks", others, want)
	}
}

// A standby may confirm commits until the last possible writer has stopped, so its earlier position
// is no vote. Later polls must not move that time, or two votes would never count at once.
func TestVotesCountFromTheLastDenial(t *testing.T) {
	v := state.View{Self: state.Self{Name: "a", Started: testTime}, Vacancy: state.Vacancy{Since: testTime}}
	v.Settings.TTL = 30 * time.Second
	v.Store.Cluster.Initialize = &dcs.Initialize{SystemID: "7000000000000000001"}
	v.Store.Cluster.Failsafe = map[string]string{"a": "", "leader": "", "voter": ""}
	for _, step := range []struct {
		name       string
		isWritable bool
		at, want   time.Duration
	}{
		{"voter", false, time.Second, v.Settings.TTL},
		{"leader", true, time.Second, v.Settings.TTL},
		{"leader", false, 2 * time.Second, 2 * time.Second},
		{"voter", false, 3 * time.Second, 2 * time.Second},
		{"leader", false, 4 * time.Second, 2 * time.Second},
	} {
		now := testTime.Add(step.at)
		answer := state.PeerAnswer{Name: step.name, Reachable: true, Writable: step.isWritable}
		v.Apply(now, state.PeerAnswered{Sent: now, Answer: answer})
		if got := noCommitsSince(now, &v).Sub(testTime); got != step.want {
			t.Errorf("after %+v, votes count from %v", step, got)
		}
	}
}

// A reader checks the safety argument against its tables, so they must be those of the code.
func TestSafetyPageListsTheGate(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/safety/gate.md")
	if err != nil {
		t.Fatal(err)
	}
	quote := func(id state.RuleID) string { return "`" + strings.TrimPrefix(string(id), "vacant.") + "`" }
	var rows []string
	for _, id := range noOtherWriter {
		rows = append(rows, quote(id))
	}
	groups := []struct {
		name string
		ids  []state.RuleID
	}{{"eligibility", eligibility}, {"no other writer", noOtherWriter}, {"commits", hasCommits}}
	for _, w := range waivers {
		var cell []string
		rest := slices.Clone(w.checks)
		for _, g := range groups {
			isInGroup := func(id state.RuleID) bool { return slices.Contains(g.ids, id) }
			others := slices.DeleteFunc(slices.Clone(rest), isInGroup)
			if len(rest)-len(others) == len(g.ids) {
				cell, rest = append(cell, g.name), others
			}
		}
		for _, id := range rest {
			cell = append(cell, quote(id))
		}
		rows = append(rows, w.name+" | "+strings.Join(cell, ", "))
	}
	for _, row := range rows {
		if !strings.Contains(string(page), "\n| "+row+" |") {
			t.Errorf("safety/gate.md has no row that begins with: %s", row)
		}
	}
}
