package pgbackrest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

func TestChooseTimeline(t *testing.T) {
	var newest Backup
	newest.Archive.Start, newest.Timestamp.Stop = "000000020000000000000005", 100
	newest.LSN.Start, newest.LSN.Stop = "0/5000028", "0/5000100"
	first := newest
	first.Timestamp.Stop = 70
	line := func(number postgres.Timeline, segment int, written int64, history string) timeline {
		h, err := postgres.ParseHistory(history)
		if err != nil {
			t.Fatal(err)
		}
		last := fmt.Sprintf("%08X%016X", uint32(number), segment)
		return timeline{number, last, time.Unix(written, 0), h, time.Unix(55, 0)}
	}
	const branched = "the history has branched"
	for name, c := range map[string]struct {
		others []timeline
		named  postgres.Timeline
		want   string
	}{
		"a timeline abandoned before the backup": {others: []timeline{line(1, 30, 50, "")}, want: "2"},
		"an old test restore":                    {others: []timeline{line(3, 4, 60, "2 0/3000100")}, want: "2"},
		"a failover with a gap in the numbers":   {others: []timeline{line(9, 9, 300, "2 0/8000100")}, want: "9"},
		"a failover that lost a few commits":     {others: []timeline{line(3, 9, 300, "2 0/7000100")}, want: "3"},
		"a promotion that archived no WAL":       {others: []timeline{{number: 3}}, want: "2"},
		"a test restore":                         {others: []timeline{line(3, 7, 150, "2 0/7000100")}, want: branched},
		"the backups are a test restore's":       {others: []timeline{line(1, 30, 300, "")}, want: branched},
		"that test has outlived the cluster":     {others: []timeline{line(1, 30, 80, "")}, want: branched},
		"the cluster died during its backup":     {others: []timeline{line(1, 30, 60, "")}, want: branched},
		"a former primary has archived late":     {others: []timeline{line(1, 2, 150, "")}, want: "2"},
		"a test that has missed one segment":     {others: []timeline{line(3, 9, 300, "2 0/7000000")}, want: branched},
		"a restore":                              {others: []timeline{line(4, 9, 300, "2 0/6000100")}, want: branched},
		"a restore to before the backup":         {others: []timeline{line(4, 4, 300, "2 0/3000100")}, want: branched},
		"a missing history file":                 {others: []timeline{line(3, 9, 300, "")}, want: branched},
		"the operator's choice":                  {others: []timeline{line(3, 9, 300, "")}, named: 2, want: "2"},
		"a mistyped choice":                      {named: 5, want: "the archive has no WAL of timeline 5"},
	} {
		a := timelines{2: line(2, 7, 200, "1 0/2000100")}
		for _, other := range c.others {
			a[other.number] = other
		}
		chosen, err := a.choose(c.named, []Backup{first, newest})
		got := fmt.Sprint(uint32(chosen.number))
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// A recovery went back too far, and has taken a backup. The next one has a later target.
func TestTargetThatARestoreHasDiscarded(t *testing.T) {
	all := make([]Backup, 2)
	all[0].Archive.Start, all[0].Timestamp.Stop = "000000010000000000000002", 100
	all[0].LSN.Start, all[0].LSN.Stop = "0/2000028", "0/2000100"
	all[1].Archive.Start, all[1].Timestamp.Stop = "000000020000000000000005", 300
	all[1].LSN.Start, all[1].LSN.Stop = "0/5000028", "0/5000100"
	history, err := postgres.ParseHistory("1 0/3000100")
	if err != nil {
		t.Fatal(err)
	}
	a := timelines{
		1: {1, "000000010000000000000009", time.Unix(200, 0), nil, time.Time{}},
		2: {2, "000000020000000000000006", time.Unix(400, 0), history, time.Unix(250, 0)},
	}
	for target, want := range map[int64]int{150: 2, 350: 1} {
		if got := a.candidates(upToTarget(all, restore.Target{Time: time.Unix(target, 0)})); len(got) != want {
			t.Errorf("target %d: got %v, want %d timelines", target, got, want)
		}
	}
}

func TestSegmentSize(t *testing.T) {
	for _, size := range []int{1 << 20, 16 << 20, 1 << 30} {
		var b Backup
		b.LSN.Start = "3/80000028"
		b.Archive.Start = fmt.Sprintf("0000000100000003%08X", 1<<31/size)
		if got := b.segmentSize(); got != size {
			t.Errorf("got %d, want %d", got, size)
		}
	}
}
