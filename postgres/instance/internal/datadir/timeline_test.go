package datadir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
)

// The histories of a cluster's former timelines grow with the square of their number.
func TestPromotionReadsNoFormerHistory(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	var history postgres.History
	for parent := postgres.Timeline(1); parent < 5; parent++ {
		history = append(history, postgres.Switch{Parent: parent, LSN: postgres.LSN(parent) << 24})
		mustWrite(t, d.HistoryPath(parent+1), history.String())
	}
	mustWrite(t, filepath.Join(d.Path, "pg_wal", "000000050000000000000004"), "")
	mustWrite(t, d.HistoryPath(9), SkippedMark) // from a promotion that did not happen
	opened, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(opened)
	for former := postgres.Timeline(2); former < 5; former++ {
		if _, err := unix.InotifyAddWatch(opened, d.HistoryPath(former), unix.IN_OPEN); err != nil {
			t.Fatal(err)
		}
	}

	if reason, err := d.CheckReached(5 << 24); reason != nil || err != nil {
		t.Fatal(reason, err)
	}
	if err := d.ReserveTimeline(5, 8); err != nil {
		t.Fatal(err)
	}
	if got := d.historyTimelines(); !slices.Equal(got, []postgres.Timeline{2, 3, 4, 5, 6, 7}) {
		t.Errorf("pg_wal has the histories of %v", got)
	}
	if got := d.NewestUsedTimeline(); got != 5 {
		t.Errorf("the newest used timeline is %d", got)
	}
	if n, _ := unix.Read(opened, make([]byte, os.Getpagesize())); n > 0 {
		t.Errorf("former histories were opened %d times", n/unix.SizeofInotifyEvent)
	}
}
