package pgbackrest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tanist-ha/tanist/postgres"
)

func TestSurveyOfAnInterruptedArchive(t *testing.T) {
	unfinished := func(f *fakeRepository, n int) { f.add(segment(1, n) + checksum + ".gz.pgbackrest.tmp") }
	partial := func(f *fakeRepository) {
		f.promote(2, "1 0/6000100").add(segment(1, 6) + ".partial" + checksum)
	}
	for name, c := range map[string]struct {
		then             func(*fakeRepository) // after a backup in segment 3, and WAL up to segment 5
		named            postgres.Timeline
		end              string
		warning, leftOut string
	}{
		"a temporary file": {then: func(f *fakeRepository) { unfinished(f, 6) }, end: "b3 1 0/6000000"},
		"one in a directory of its own": {
			then: func(f *fakeRepository) { unfinished(f.archive(1, 6, 255), 256) }, end: "b3 1 1/0",
		},
		"one that a parallel push has overtaken": {
			then: func(f *fakeRepository) { unfinished(f.archive(1, 7, 8), 6) }, end: "b3 1 0/6000000",
			leftOut: "interrupted, and the WAL segment " + segment(1, 6),
		},
		"one long before the end": {
			then: func(f *fakeRepository) { unfinished(f.archive(1, 7, 99), 6) }, end: "b3 1 0/6000000",
			warning: segment(1, 6) + " is missing",
		},
		"dropped WAL": {
			then: func(f *fakeRepository) { f.archive(1, 600, 601) }, end: "b3 1 0/6000000",
			warning: segment(1, 6) + " to " + segment(1, 599),
		},
		"a gap before a failover": {
			then: func(f *fakeRepository) { f.promote(2, "1 0/7000100").archive(2, 7, 8) }, end: "b3 2 0/6000000",
			warning: segment(1, 6) + " is missing",
		},
		"a backup whose WAL has not arrived": {then: func(f *fakeRepository) { f.backUp(1, 7) }, end: "b3 1 0/6000000"},
		"a failover a moment ago": {
			then: partial, end: "b3 1 0/6000000", leftOut: segment(1, 6) + ".partial",
		},
		"one whose segment has arrived": {
			then: func(f *fakeRepository) { partial(f); f.archive(2, 6, 6) }, end: "b3 2 0/7000000",
		},
		"a later restore to before a failover": {
			then: func(f *fakeRepository) {
				f.promote(2, "1 0/6000100").archive(2, 6, 7).promote(3, "1 0/6000100\n2 0/4000100").archive(3, 4, 4)
			},
			named: 2, end: "b3 2 0/8000000",
		},
		"a timeline that the cluster has left": {
			then: func(f *fakeRepository) { f.promote(2, "1 0/6000000").archive(2, 6, 6) }, named: 1,
			end: "b3 1 0/6000000", leftOut: "timeline 2 continues timeline 1",
		},
	} {
		f := newRepository(t).archive(1, 1, 5).backUp(1, 3)
		c.then(f)
		s, err := f.stanza().Survey(t.Context(), Query{Timeline: c.named})
		if got := fmt.Sprintf("%s %d %s", s.Backup.Label, s.End.Timeline, s.End.LSN); err != nil || got != c.end {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.end)
		}
		checkTexts(t, name, s.Warnings, c.warning)
		checkTexts(t, name, s.LeftOut, c.leftOut)
	}
}

// An object store shows no file for a segment that is still being uploaded.
func TestSurveyOfALiveSource(t *testing.T) {
	begin := func() *fakeRepository { return newRepository(t).archive(1, 1, 5).backUp(1, 3) }
	for name, c := range map[string]struct {
		source        *fakeRepository
		isCopy, isGap bool
	}{
		"a copy during an upload":    {begin().now().archive(1, 7, 8), true, false},
		"a copy during two":          {begin().now().archive(1, 7, 7).archive(1, 9, 9), true, false},
		"a rebuild":                  {begin().now().archive(1, 7, 8), false, true},
		"a hole that has stayed":     {begin().archive(1, 7, 7).now().archive(1, 8, 8), true, true},
		"a hole far from the end":    {begin().now().archive(1, 7, 40), true, true},
		"a queue that was dropped":   {begin().now().archive(1, 70, 71), true, true},
		"a loss in a fresh failover": {begin().now().promote(2, "1 0/7000100").archive(2, 7, 8), true, true},
	} {
		s, err := c.source.stanza().Survey(t.Context(), Query{IsCopy: c.isCopy})
		if err != nil || s.End.LSN != 6<<24 || (s.Gap != "") != c.isGap {
			t.Errorf("%s: got the end %s, the gap %q, %v", name, s.End.LSN, s.Gap, err)
		}
		if !c.isGap {
			checkTexts(t, name, s.Warnings, "")
			checkTexts(t, name, s.LeftOut, segment(1, 6))
		}
	}
}

// checkTexts wants one text with that part, or none if the part is empty.
func checkTexts(t *testing.T, name string, got []string, part string) {
	t.Helper()
	if len(got) != min(len(part), 1) || !strings.Contains(strings.Join(got, ""), part) {
		t.Errorf("%s: got %q, want %q", name, got, part)
	}
}

func TestSurveyNeedsOneCallForEachTimeline(t *testing.T) {
	const count = 30
	f, history := newRepository(t).archive(1, 1, 1).backUp(1, 1), ""
	for n := 2; n <= count; n++ {
		history += fmt.Sprintf("%d 0/%X000100\n", n-1, n)
		f.promote(n, history).archive(n, n, n)
	}
	var asOwner atomic.Int64
	s := f.stanza()
	s.As = func(call func() error) error { asOwner.Add(1); return call() }
	found, err := s.Survey(t.Context(), Query{})
	if err != nil || found.End.Timeline != count || len(found.Warnings) > 0 {
		t.Errorf("got %+v, %v", found, err)
	}
	if f.calls() != count+3 || int(asOwner.Load()) != f.calls() {
		t.Errorf("%d calls, of which %d as the owner", f.calls(), asOwner.Load())
	}
}

func TestDataDirInTheHelp(t *testing.T) {
	for help, want := range map[string]string{
		"current: /a b\n\ndeprecated name: db-path\n": "/a b", // 2.45
		"current:\n  pg1: /a b\n  pg2: /c\n":          "/a b", // 2.60
		"current:\n  pg2: /c\n  pg3: /d\n":            "",
	} {
		got, err := Stanza{Command: []string{"sh", "-c", `printf 'Path.\n\n%s' "$0"`, help}}.DataDir(t.Context())
		if got != want || err != nil {
			t.Errorf("%q: got %q, %v", help, got, err)
		}
	}
}
