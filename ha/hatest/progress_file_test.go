package hatest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// runStats is what a part of a long run has shown.
type runStats struct {
	Part                            string
	Remedies                        int
	Seeds, Unfinished               uint64
	Steps, Rows, Fenced, Violations int
	Rules                           histogram
	Exemptions                      exemptionCounts
}

func (x *runStats) add(y runStats) {
	x.Remedies += y.Remedies
	x.Seeds, x.Unfinished, x.Violations = x.Seeds+y.Seeds, x.Unfinished+y.Unfinished, x.Violations+y.Violations
	x.Steps, x.Rows, x.Fenced = x.Steps+y.Steps, x.Rows+y.Rows, x.Fenced+y.Fenced
	x.Rules.add(y.Rules)
	x.Exemptions.add(y.Exemptions)
}

func newRunStats() runStats { return runStats{Rules: histogram{}, Exemptions: exemptionCounts{}} }

// print lists the rules that fired, and the exemptions that were needed.
func (x *runStats) print(w io.Writer) {
	x.Rules.print(w)
	x.Exemptions.print(w, x.Seeds)
}

// progressFile has the parts that passed, one a line, so that a long run can be interrupted.
type progressFile struct {
	path   string // "": nothing is kept
	passed map[string]runStats
}

var longRunProgress progressFile

// playUnlessPassed plays a part, unless the file of -sim.record says that it has passed.
func playUnlessPassed(t *testing.T, part string, play func() runStats) runStats {
	t.Helper()
	longRunProgress.path = *recordFlag
	x, err := longRunProgress.playUnlessPassed(part, play)
	if err != nil {
		t.Fatalf("the record of the run: %v", err)
	}
	return x
}

func (r *progressFile) playUnlessPassed(part string, play func() runStats) (runStats, error) {
	if r.path == "" {
		return play(), nil
	}
	if r.passed == nil {
		if err := r.read(); err != nil {
			return runStats{}, err
		}
	}
	x, ok := r.passed[part]
	if ok {
		return x, nil
	}
	if x = play(); x.Violations > 0 {
		return x, nil
	}
	x.Part = part
	r.passed[part] = x
	return x, r.append(x)
}

func (r *progressFile) read() error {
	r.passed = map[string]runStats{}
	data, err := os.ReadFile(r.path)
	if errors.Is(err, fs.ErrNotExist) {
		return os.MkdirAll(filepath.Dir(r.path), 0o755)
	}
	for line := range bytes.Lines(data) {
		var x runStats
		if json.Unmarshal(line, &x) == nil { // else the line was cut short, and its part is played again
			r.passed[x.Part] = x
		}
	}
	return err
}

func (r *progressFile) append(x runStats) error {
	f, err := os.OpenFile(r.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(x), f.Close())
}

// TestSecondRunSkipsPassedParts shows that a second run plays only the parts that have not passed.
func TestSecondRunSkipsPassedParts(t *testing.T) {
	path, played := filepath.Join(t.TempDir(), "sim", "record.jsonl"), 0
	for range 2 {
		r := progressFile{path: path}
		for part, violations := range map[string]int{"good": 0, "bad": 1} {
			x, err := r.playUnlessPassed(part, func() runStats {
				played++
				return runStats{Seeds: 7, Violations: violations, Exemptions: exemptionCounts{exemptLagging: 2}}
			})
			if err != nil || x.Seeds != 7 || x.Violations != violations || x.Exemptions[exemptLagging] != 2 {
				t.Fatalf("part %s: %+v, %v", part, x, err)
			}
		}
	}
	if played != 3 {
		t.Errorf("%d parts were played, want the good one once and the bad one twice", played)
	}
}
