//go:build linux

package soak

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/testing/harness/jsonl"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/setups"
	"github.com/tanist-ha/tanist/internal/testing/testcluster/writers"
)

func TestSoakDealsEveryOperationAndFault(t *testing.T) {
	operations, faults, struck := map[string]bool{}, map[string]bool{}, 0
	rounds := 2 * len(soakOperations())
	for n := range rounds {
		o, f := Soak{Seed: 7}.plannedRound(n)
		if operations[o.name] = true; f != nil {
			faults[f.name], struck = true, struck+1
		}
	}
	if len(operations) != rounds/2 || len(faults) != len(soakFaults()) || struck != rounds/2 {
		t.Errorf("%d rounds have %d operations, %d faults of %d kinds", rounds, len(operations), struck, len(faults))
	}
}

func TestSoakResumesFromItsJournal(t *testing.T) {
	var out strings.Builder
	k := Soak{Machine: setups.Machine{Report: &out}, Dir: t.TempDir(), Length: time.Hour, Aging: true}
	for _, r := range []Round{
		{Operation: creationName},
		{Operation: "reinit", Fault: "partition", Overlapped: true, Took: time.Hour, Age: time.Hour},
		{
			Operation: "drill", Surroundings: []string{"quorum"}, Stall: time.Minute,
			Failure: &setups.Failure{Point: setups.Rows},
		},
		{Operation: creationName, Stall: time.Minute, Failure: &setups.Failure{Point: setups.Healed}},
	} {
		if err := jsonl.Append(filepath.Join(k.Dir, "aging.jsonl"), r); err != nil {
			t.Fatal(err)
		}
	}
	if failures, err := k.Run(t.Context()); failures != 1 || err != nil {
		t.Errorf("a stall excuses the outage, but not the lost rows: %d failures, %v", failures, err)
	}
	for _, want := range []string{
		"overlapped: reinit+partition (1)", "lived for 1h0m0s", "SURROUNDINGS=quorum ROUNDS=reinit+partition,drill",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, &out)
		}
	}
}

func TestALeakIsGrowthAndAPeakIsNot(t *testing.T) {
	for isLeak, series := range map[bool][]int64{
		true: {20, 30, 40, 50, 60, 70, 80, 90, 100}, false: {20, 20, 20, 90, 20, 20, 20, 500, 500},
	} {
		var usages []usage
		for _, n := range series {
			usages = append(usages, usage{agentDescriptors: n}, usage{agentDescriptors: n})
		}
		if err := findGrowth(usages); (err != nil) != isLeak {
			t.Errorf("%v: %v", series, err)
		}
	}
}

func TestOnlyARecentPromotionExcusesOpenSegments(t *testing.T) {
	fdDir, dataDir, opened := t.TempDir(), filepath.Join(t.TempDir(), "data"), 0
	open := func(targets ...string) {
		for _, target := range targets {
			opened++
			if err := os.Symlink(target, filepath.Join(fdDir, strconv.Itoa(opened))); err != nil {
				t.Fatal(err)
			}
		}
	}
	promotedAt := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	expect := func(when string, age time.Duration, want int) {
		if got, err := countDescriptors(fdDir, dataDir, promotedAt.Add(age)); got != want || err != nil {
			t.Errorf("%s: %d descriptors, want %d: %v", when, got, want, err)
		}
	}
	const segment = "/wal/0000004D0000000000000091"
	open("socket:[1]", "/wal/0000004D.history", segment, segment+" (deleted)", "/disk/.tanist-wal-12 (deleted)")
	expect("without a promotion", 0, 5)
	note := dataDir + ".promoted"
	if err := errors.Join(os.WriteFile(note, nil, 0o600), os.Chtimes(note, promotedAt, promotedAt)); err != nil {
		t.Fatal(err)
	}
	expect("after a promotion", time.Minute, 2)
	expect("held for too long", maxHoldTime, 5)
	open(slices.Repeat([]string{segment}, maxHeldSegments)...)
	expect("too many held", time.Minute, 5)
}

func TestOnlyRequestedBackupsMayExpireOthers(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 10, 0, 0, time.UTC)
	for requests, isEarly := range map[int]bool{1: true, 2: false} {
		p := restorePoints{known: []string{"1F", "1F_2I"}, checkedAt: now}
		for range requests {
			p.noteCommand([]string{"backup"})
		}
		if err := p.update([]string{"3F", "4F"}, now); (err != nil) != isEarly {
			t.Errorf("two new backups for %d requests: %v", requests, err)
		}
	}
}

func TestAFailoverExcusesOnlyItsLastCommits(t *testing.T) {
	acks := []writers.Ack{{Timeline: 1}, {Timeline: 1, Got: 2 * lossWindow}, {Timeline: 2, Got: 9 * lossWindow}}
	for i, want := range []bool{false, true, false} {
		if got := precedesFailover(acks[i], acks); got != want {
			t.Errorf("%+v is excused: %t", acks[i], got)
		}
	}
}

func TestWhatExplainsAnOutageInTheSoak(t *testing.T) {
	const (
		initializing = "+ Cluster: batman (initializing) ---+\n| n2 | 10.99.7.1 | Replica |\n"
		established  = "+ Cluster: batman (7726406760492890153) ---+\n| n2 | 10.99.7.1 | Replica |\n"
		copying      = " Notice: cloning n2: restore creates the data directory [copy-running]\n"
		recovered    = " Warning: n1: the DCS was recovered without the leader n2, whose key has not expired yet " +
			"[store-replaced, since 2027-01-03T14:16:18+00:00]\n"
	)
	for name, c := range map[string]struct {
		list               string
		stopsService, want bool
	}{
		"a planned bootstrap":    {initializing + copying, true, true},
		"an unplanned bootstrap": {initializing + copying, false, false},
		"nothing is restored":    {initializing, true, false},
		"the clone of a standby": {established + copying, true, false},
		"a critical finding":     {established + " Critical: no member accepts writes [no-writes]\n", false, true},
		"a recovered DCS":        {established + recovered, false, true},
		"another warning":        {established + " Warning: n2 is gone [member-gone]\n", false, false},
	} {
		var r roundState
		r.stopsService.Store(c.stopsService)
		if line := r.outageExplanation(c.list); (line != "") != c.want {
			t.Errorf("%s: got the explanation %q, want one: %v", name, line, c.want)
		}
	}
}
