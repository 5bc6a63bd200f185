//go:build linux

package soak

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

func chosenNames(t *testing.T, s Selection, seed uint64) (names []string) {
	t.Helper()
	cells, err := s.choose(allCells(), seed)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range cells {
		names = append(names, x.name)
	}
	return names
}

func TestAWeekOfSharesPlaysEachCellOnce(t *testing.T) {
	var week []string
	for day := 1; day <= 7; day++ {
		week = append(week, chosenNames(t, Selection{Share: day, Shares: 7}, 1)...)
	}
	all := slices.Compact(slices.Sorted(slices.Values(chosenNames(t, Selection{}, 1))))
	if slices.Sort(week); !slices.Equal(week, all) {
		t.Errorf("a week plays %d cells, and there are %d names", len(week), len(all))
	}
}

func TestASampleDependsOnlyOnItsSeed(t *testing.T) {
	sample := func(seed uint64) []string { return chosenNames(t, Selection{Sample: 20}, seed) }
	if len(sample(1)) != 20 || !slices.Equal(sample(1), sample(1)) || slices.Equal(sample(1), sample(2)) {
		t.Errorf("seed 1 draws %v, and seed 2 draws %v", sample(1), sample(2))
	}
}

func TestEachCellNamesSurroundingsThatExist(t *testing.T) {
	for _, x := range allCells() {
		for _, name := range x.surroundings {
			if named(surroundings(), name) == nil && !strings.HasPrefix(name, "postgres") {
				t.Errorf("%s needs the unknown surrounding %s", x.name, name)
			}
		}
	}
}

func TestAMatrixResumesFromItsJournal(t *testing.T) {
	var out strings.Builder
	x := Matrix{
		Machine: setups.Machine{Report: &out}, Dir: t.TempDir(),
		Selection: Selection{Pattern: regexp.MustCompile("^state/split-record/blackout/")},
	}
	late := &setups.Failure{Point: Timely}
	err := jsonl.Append(filepath.Join(x.Dir, "cells.jsonl"),
		Round{Operation: "state/split-record/blackout/async", Failure: late},
		Round{Operation: "state/split-record/blackout/async", Alone: true},
		Round{Operation: "state/split-record/blackout/strict", Stall: time.Minute, Alone: true, Failure: late})
	if err != nil {
		t.Fatal(err)
	}
	failures, err := x.Run(t.Context())
	if failures != 1 || err != nil || !strings.Contains(out.String(), "FAIL (1), ok (1)") {
		t.Errorf("%d failures, %v:\n%s", failures, err, &out)
	}
}

func TestOnlyALateCellIsRepeated(t *testing.T) {
	for _, point := range []setups.Point{Timely, setups.Rows, setups.Healed, setups.Answered} {
		r := &Round{Failure: &setups.Failure{Point: point}}
		if r.deservesIdleMachine() != (point == Timely) {
			t.Errorf("a cell that has missed the point %s is repeated: %t", point, r.deservesIdleMachine())
		}
	}
}

func TestAnOutageIsTheLongestGapThatIsNotExcused(t *testing.T) {
	acks := []writers.Ack{
		{Writer: proxyWriter, Got: 1}, {Writer: proxyWriter, Got: 52}, {Writer: hostListWriter, Got: 60},
		{Writer: proxyWriter, Got: 80}, {Writer: proxyWriter, Got: 90},
	}
	for _, test := range []struct {
		name      string
		excused   []interval
		now, want time.Duration
	}{
		{"other clients do not count", nil, 91, 28},
		{"a wait shortens its gap", []interval{{55, 70}}, 91, 13},
		{"and no other gap", []interval{{50, 80}}, 91, 10},
		{"an outage that has not ended counts", nil, 190, 100},
	} {
		l := outageLimit{from: 50, excused: test.excused}
		if got := l.measure(acks, test.now); got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}
