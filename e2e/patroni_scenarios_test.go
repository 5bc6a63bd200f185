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
	manual   string // what docs/patroni.md says of it
}{
	"own-keys": {`\w+/(tanist|events|news|left/n\d)\b.*: - \| .*`, true,
		"also `tanist`, `events`, `left/NAME` and `news`"},
	"own-fields": {`\w+/members/n\d\.tanist(_format|_ttl)?: - \| .*`, true,
		"fields whose names begin with `tanist`"},
	"marks": {`\w+/status\.slots\.(copied|synced|restart):\w+: - \| POSITION`, true,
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
	"missing-copy": {`demo/members/n\d\.tanist_slots: - \| n\d has no copy of the logical slots feed.*`, false,
		"fields whose names begin with `tanist`"},
	"standby-leader": {`remote/members/n\d\.checkpoint_after_promote: false \| -`, false,
		"the key of a standby leader"},
	"foreign-slot": {`n1 slot stray: - \| logical .*`, false,
		"is in neither `slots` nor `ignore_slots`"},
}

// sideBySide is a scenario of testdata/patroni. It continues with the cluster of the one before it
// in its file. patroni_steps_test.go explains the steps.
type sideBySide struct {
	name    string
	since   int      // the first major of PostgreSQL that it applies to
	differs []string // of deliberateDifferences
	steps   []string
}

// readScenarios returns the scenarios of each file.
func readScenarios(t *testing.T) map[string][]*sideBySide {
	files, err := filepath.Glob("testdata/patroni/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	stories := map[string][]*sideBySide{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		story, sc := strings.TrimSuffix(filepath.Base(file), ".txt"), (*sideBySide)(nil)
		for i, line := range strings.Split(string(text), "\n") {
			line = strings.TrimSpace(line)
			if name, ok := strings.CutPrefix(line, "scenario "); ok {
				sc = &sideBySide{name: name}
				stories[story] = append(stories[story], sc)
			} else if line != "" && line[0] != '#' && (sc == nil || !sc.add(line)) {
				t.Fatalf("%s:%d: %q is no step of a scenario", file, i+1, line)
			}
		}
	}
	return stories
}

// add reports whether it has understood the line.
func (sc *sideBySide) add(line string) bool {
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
	return stageActions[verb] != nil || stageConditions[verb] != nil
}

// TestPatroniDifferencesAreInTheManual needs no Patroni. It also checks the files of the scenarios.
func TestPatroniDifferencesAreInTheManual(t *testing.T) {
	readScenarios(t)
	manual, err := os.ReadFile("../docs/patroni.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, d := range deliberateDifferences {
		if d.manual == "" || !strings.Contains(string(manual), d.manual) {
			t.Errorf("%s: docs/patroni.md does not say %q", name, d.manual)
		}
	}
}

// TestPatroniSideBySide plays each scenario on Patroni and on tanist, and compares the outcomes.
func TestPatroniSideBySide(t *testing.T) {
	patroni, stories := patroniPrograms(t), readScenarios(t)
	pgtest.RunAll(t, func(t *testing.T, binDir string) {
		for _, name := range slices.Sorted(maps.Keys(stories)) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				story := slices.DeleteFunc(slices.Clone(stories[name]), func(sc *sideBySide) bool {
					return sc.since > pgtest.Major(t, binDir)
				})
				want := map[string]outcome{}
				record := func(s *stage, sc *sideBySide) {
					want[sc.name] = s.settle(func(outcome) bool { return true })
				}
				compare := func(s *stage, sc *sideBySide) {
					got := s.settle(func(o outcome) bool { return len(sc.objections(want[sc.name], o)) == 0 })
					for _, objection := range sc.objections(want[sc.name], got) {
						s.t.Error(objection)
					}
				}
				if playStory(t, "Patroni", patroni, binDir, story, record) {
					playStory(t, "tanist", programs(t), binDir, story, compare)
				}
			})
		}
	})
}

// playStory plays scenarios on a new cluster, and calls end after each. It stops at a step that
// fails, but not at an outcome that differs.
func playStory(t *testing.T, side string, programs testcluster.Programs, binDir string, story []*sideBySide,
	end func(*stage, *sideBySide)) bool {
	return t.Run(side, func(t *testing.T) {
		s := newStage(t, programs, binDir)
		for _, sc := range story {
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
				t.Fatal("the story ends here")
			}
		}
	})
}

// settle returns an outcome that has not changed for some loops. One that is not good gets much
// longer to change.
func (s *stage) settle(good func(outcome) bool) (last outcome) {
	var since time.Time
	eventually(s.t, "the cluster comes to rest", func() (bool, string) {
		now, err := s.look()
		if err != nil {
			last = nil
			return false, err.Error()
		}
		changes := strings.Join(now.differences(last), "\n")
		if changes != "" {
			last, since = now, time.Now()
		}
		rest := time.Since(since)
		return rest > 4*stageLoop && good(last) || rest > 30*stageLoop, changes
	})
	return last
}

// objections lists the differences that are not deliberate, and the declared ones that are absent.
func (sc *sideBySide) objections(patroni, tanist outcome) (objections []string) {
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
