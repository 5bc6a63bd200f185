package pgbackrest

import (
	"strings"
	"testing"

	"github.com/tanist-ha/tanist/internal/backup"
	"github.com/tanist-ha/tanist/postgres"
)

func (f *fakeRepository) window(timeline postgres.Timeline, lastArchived string) backup.Window {
	f.t.Helper()
	s := f.stanza()
	i, err := s.Info(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	w, err := s.Window(f.t.Context(), i, backup.WindowQuery{
		SystemID: "7", Timeline: timeline, LastArchived: lastArchived,
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return w
}

func TestWindow(t *testing.T) {
	const none = -62135596800 // the zero time
	// The backup ends at the time 1, and its segments 2 and 3 are archived at 2 and 3.
	begin := func() *fakeRepository { return newRepository(t).backUp(1, 2).archive(1, 2, 3) }
	for name, c := range map[string]struct {
		got          backup.Window
		from, endsAt int64
		gap          string
	}{
		"all WAL":            {begin().window(1, segment(1, 3)), 2, none, ""},
		"dropped WAL":        {begin().archive(1, 6, 7).window(1, ""), 2, 3, segment(1, 4) + " to " + segment(1, 5)},
		"dropped at the end": {begin().window(1, segment(1, 4)), 2, 3, segment(1, 4) + " is missing"},
		"a backup since":     {begin().backUp(1, 7).archive(1, 6, 7).window(0, ""), 5, none, segment(1, 5)},
		"expired WAL":        {begin().backUp(1, 7).archive(1, 7, 8).window(1, ""), 5, none, ""},
		"a backup's own WAL": {newRepository(t).backUp(1, 2).archive(1, 3, 3).window(1, ""), none, none, segment(1, 2)},
		"a failover":         {begin().promote(2, "1 0/4000100").archive(2, 4, 5).window(2, ""), 2, none, ""},
		"one a moment ago":   {begin().promote(2, "1 0/4000100").window(2, "00000002.history"), 2, none, ""},
		"one that lost WAL":  {begin().promote(2, "1 0/5000100").window(2, ""), 2, 3, segment(1, 4)},
		"an abandoned backup": {
			begin().backUp(1, 9).archive(1, 9, 9).promote(3, "1 0/3000100").archive(3, 3, 4).window(3, ""), 2, none, "",
		},
		"WAL expired up to an abandoned backup": {
			newRepository(t).backUp(1, 2).archive(1, 2, 2).backUp(1, 9).archive(1, 9, 9).promote(3, "1 0/5000100").
				archive(3, 5, 5).backUp(3, 6).archive(3, 6, 7).window(3, ""), 8, none, "",
		},
		"WAL dropped before an abandoned backup": {
			begin().archive(1, 5, 5).backUp(1, 9).promote(3, "1 0/6000100").archive(3, 6, 7).window(3, ""),
			2, 3, segment(1, 4),
		},
	} {
		if w := c.got; w.From.Unix() != c.from || w.EndsAt.Unix() != c.endsAt || w.Unchecked != "" {
			t.Errorf("%s: got %+v, want %d to %d", name, w, c.from, c.endsAt)
		}
		checkTexts(t, name, c.got.Gaps, c.gap)
	}
}

func TestWindowDuringParallelArchiving(t *testing.T) {
	begin := func() *fakeRepository { return newRepository(t).backUp(1, 2).archive(1, 2, 3) }
	writing := begin().archive(1, 5, 6)
	writing.add(segment(1, 4) + checksum + ".gz.pgbackrest.tmp")
	failedOver := func() *fakeRepository { return begin().now().promote(2, "1 0/5000100").archive(2, 5, 6) }
	four := segment(1, 4) + " is missing"
	for name, c := range map[string]struct {
		got backup.Window
		gap string
	}{
		"after the last archived":     {begin().archive(1, 5, 60).window(1, segment(1, 3)), ""},
		"reported as archived":        {begin().now().archive(1, 5, 6).window(1, segment(1, 6)), four},
		"dropped, and then an upload": {begin().now().archive(1, 6, 6).window(1, segment(1, 4)), four},
		"after a backup":              {begin().now().archive(1, 5, 5).archive(1, 7, 7).window(0, ""), ""},
		"after a backup's label":      {begin().now().archive(1, 5, 6).window(1, segment(1, 2)+".00000028.backup"), ""},
		"a temporary file":            {writing.window(0, ""), ""},
		"an old hole, and an upload":  {begin().archive(1, 5, 5).now().archive(1, 7, 7).window(0, ""), four},
		"a hole far from the end":     {begin().now().archive(1, 5, 40).window(0, ""), four},
		"a hole in a backup":          {begin().now().backUp(1, 4).archive(1, 5, 6).window(0, ""), four},
		"a loss in a failover":        {failedOver().window(2, ""), four},
		"one with old statistics":     {failedOver().window(2, segment(1, 3)), four},
	} {
		if checkTexts(t, name, c.got.Gaps, c.gap); c.got.From.IsZero() || c.got.EndsAt.IsZero() != (c.gap == "") {
			t.Errorf("%s: got %+v", name, c.got)
		}
	}
}

func TestWindowOfALargeArchiveHasABoundedCost(t *testing.T) {
	f := newRepository(t).backUp(1, 2).archive(1, 2, 150<<8)
	if w := f.window(1, ""); f.calls() > 105 || len(w.Gaps) > 0 || !strings.Contains(w.Unchecked, "400 GB") {
		t.Errorf("got %+v with %d calls", w, f.calls())
	}
}

func TestWindowWithOptionsInTheCommand(t *testing.T) {
	for _, options := range []string{"--repo=1", "--repo 1", "--repo1-path=/backups", "--repo-path=/backups",
		"--lock-path=/run/lock", "--lock-path /run/lock --repo=1"} {
		f := newRepository(t).backUp(1, 2).archive(1, 2, 3).promote(2, "1 0/4000100").archive(2, 5, 5)
		f.options = strings.Fields(options)
		checkTexts(t, options, f.window(2, "").Gaps, segment(2, 4))
	}
}
