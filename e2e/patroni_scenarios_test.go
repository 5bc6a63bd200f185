//go:build linux

package e2e

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/testcluster"
	"github.com/tanist-ha/tanist/postgres/pgtest"
)

// deliberateDifferences are those that may remain between the outcomes of Patroni and tanist.
var deliberateDifferences = map[string]struct {
	lines    string // a pattern for lines of outcome.differences
	anywhere bool   // otherwise only in scenarios that declare it, and there it must occur
	manual   string // the text in docs/reference/patroni.md that describes it
}{
	"own-keys": {`\w+/(tanist|events|news|left/n\d)\b.*: - \| .*`, true,
		"also `tanist`, `events`, `left/NAME` and `news`"},
	"own-fields": {`\w+/(members/n\d\.tanist(_format|_ttl|_dir_id)?|status\.tanist_\S+): - \| .*`, true,
		"fields whose names begin with `tanist`"},
	"marks": {`\w+/status\.slots\.((copied|synced|restart):\w+: - \| POSITION|two_phase:\w+: - \| 0)`, true,
		"such as `synced:NAME`"},
	"absent-xmin": {`n\d slot n\d: physical with xmin \| physical`, true,
		"A former leader was seen to keep the `xmin` for a member that is away"},
	"failover-flag": {`n\d failover slot (feed|orders): - \| true`, true,
		"It is a failover slot"},
	"retained": {`demo/status\.retain_slots: \[n1( n\d)*\] \| (-|\[n2( n3)?\])`, false,
		"a member's slot that is added to `slots`"},
	"same-timeline": {`demo/history\.[23]\.\d: .*|demo/members/n\d\.timeline: (4 \| 3|5 \| 4)`, false,
		"the only member is restarted cleanly"},
	"application-slot": {`demo/status\.slots\.app: - \| POSITION`, false,
		"the positions of applications' failover slots"},
	"missing-copy": {`demo/members/n\d\.tanist_(slots|findings): - \| .*n\d has no copy of the logical slots feed.*`,
		false, "fields whose names begin with `tanist`"},
	"standby-leader": {`remote/members/n\d\.checkpoint_after_promote: false \| -`, false,
		"the key of a standby leader"},
	"foreign-slot": {`n1 slot stray: - \| logical .*`, false,
		"is in neither `slots` nor `ignore_slots`"},
}

// patroniScenario is a scenario of testdata/patroni. It continues with the cluster of the previous
// one in its file. patroni_steps_test.go explains the steps.
type patroniScenario struct {
	name    string
	since   int      // the first major of PostgreSQL that it applies to
	differs []string // keys of deliberateDifferences
	steps   []string
}

// readScenarios returns the scenarios of each file.
func readScenarios(t *testing.T) map[string][]*patroniScenario {
	files, err := filepath.Glob("testdata/patroni/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	byFile := map[string][]*patroniScenario{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		base, sc := strings.TrimSuffix(filepath.Base(file), ".txt"), (*patroniScenario)(nil)
		for i, line := range strings.Split(string(text), "\n") {
			line = strings.TrimSpace(line)
			if name, ok := strings.CutPrefix(line, "scenario "); ok {
				sc = &patroniScenario{name: name}
				byFile[base] = append(byFile[base], sc)
			} else if line != "" && line[0] != '#' && (sc == nil || !sc.add(line)) {
				t.Fatalf("%s:%d: %q is no step of a scenario", file, i+1, line)
			}
		}
	}
	return byFile
}

// add parses a line of the scenario, and reports whether it is valid.
func (sc *patroniScenario) add(line string) bool {
	verb, args, _ := strings.Cut(line, " ")
	switch verb {
	case "since":
		major, err := strconv.Atoi(args)
		sc.since = major
		return err == nil
	case "differs":
		sc.differs = append(sc.differs, args)
		return deliberateDifferences[args].lines != ""
	case "keeps":
		verb, _, _ = strings.Cut(args, " ")
	}
	sc.steps = append(sc.steps, line)
	return scriptActions[verb] != nil || scriptConditions[verb] != nil
}

// TestPatroniDifferencesAreInTheManual needs no Patroni. It also checks the files of the scenarios.
func TestPatroniDifferencesAreInTheManual(t *testing.T) {
	readScenarios(t)
	manual, err := os.ReadFile("../docs/reference/patroni.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, d := range deliberateDifferences {
		if d.manual == "" || !strings.Contains(string(manual), d.manual) {
			t.Errorf("%s: docs/reference/patroni.md does not say %q", name, d.manual)
		}
	}
}

// TestPatroniSideBySide plays each scenario on Patroni and on tanist, and compares the outcomes.
func TestPatroniSideBySide(t *testing.T) {
	patroni, byFile := patroniPrograms(t), readScenarios(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		for _, name := range slices.Sorted(maps.Keys(byFile)) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				scenarios := slices.DeleteFunc(slices.Clone(byFile[name]), func(sc *patroniScenario) bool {
					return sc.since > pgtest.Major(t, binDir)
				})
				want := map[string]outcome{}
				record := func(s *scriptCluster, sc *patroniScenario) {
					want[sc.name] = s.awaitStable(func(outcome) bool { return true })
				}
				compare := func(s *scriptCluster, sc *patroniScenario) {
					got := s.awaitStable(func(o outcome) bool { return len(sc.mismatches(want[sc.name], o)) == 0 })
					for _, mismatch := range sc.mismatches(want[sc.name], got) {
						s.t.Error(mismatch)
					}
				}
				if playScenarios(t, "Patroni", patroni, binDir, scenarios, record) {
					playScenarios(t, "tanist", builtPrograms(t), binDir, scenarios, compare)
				}
			})
		}
	})
}

// playScenarios plays scenarios on a new cluster, and calls end after each. It stops at a step that
// fails, but not at an outcome that differs.
func playScenarios(
	t *testing.T, side string, programs testcluster.Programs, binDir string,
	scenarios []*patroniScenario, end func(*scriptCluster, *patroniScenario),
) bool {
	return t.Run(side, func(t *testing.T) {
		s := newScriptCluster(t, programs, binDir)
		for _, sc := range scenarios {
			played := false
			t.Run(sc.name, func(t *testing.T) {
				s.cluster = &cluster{s.Cluster, t}
				for _, step := range sc.steps {
					s.play(step)
				}
				played = true
				end(s, sc)
			})
			if !played {
				t.Fatal("the remaining phases depend on this one")
			}
		}
	})
}

// awaitStable returns an outcome that has not changed for a few loops. It waits much longer if good
// rejects the outcome.
func (s *scriptCluster) awaitStable(good func(outcome) bool) (last outcome) {
	var since time.Time
	eventually(s.t, "the cluster comes to rest", func() (bool, string) {
		now, err := s.observe()
		if err != nil {
			last = nil
			return false, err.Error()
		}
		changes := strings.Join(now.differences(last), "\n")
		if changes != "" {
			last, since = now, time.Now()
		}
		rest := time.Since(since)
		return rest > 4*scriptLoopWait && good(last) || rest > 30*scriptLoopWait, changes
	})
	return last
}

// mismatches lists the differences that are not deliberate, and the declared ones that are absent.
func (sc *patroniScenario) mismatches(patroni, tanist outcome) (objections []string) {
	lines := patroni.differences(tanist)
	for name, d := range deliberateDifferences {
		declared, before := slices.Contains(sc.differs, name), len(lines)
		if declared || d.anywhere {
			lines = slices.DeleteFunc(lines, regexp.MustCompile("^(?:"+d.lines+")$").MatchString)
		}
		if declared && len(lines) == before {
			objections = append(objections, "the declared difference "+name+" does not occur")
		}
	}
	for _, line := range lines {
		objections = append(objections, "Patroni and tanist differ in "+line)
	}
	return objections
}
