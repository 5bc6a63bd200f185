package healthcheck

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A test write may wait for minutes behind a large file that is being written to the same volume.
// That volume is busy, not hung, as long as its block device completes other writes.

const (
	progressInterval = 250 * time.Millisecond
	// busyLimit ends that excuse, because a part of a device can hang, such as one of its stripes.
	busyLimit = 5 * time.Minute
)

// testWrites are the test writes that have not completed yet, by directory.
type testWrites map[string]testWrite

type testWrite struct {
	began  time.Time
	result chan error
}

// run returns the result of write, or nil as soon as progress changes. The write then continues, so
// that the other disks get their turn, and the next call for dir waits for the same write.
func (all *testWrites) run(dir string, write func() error, progress func() (count string, isKnown bool)) error {
	if *all == nil {
		*all = testWrites{}
	}
	w, isPending := (*all)[dir]
	delete(*all, dir)
	if isPending && len(w.result) > 0 {
		if err := <-w.result; err != nil {
			return err
		}
		isPending = false // an old success says nothing about the present
	}
	if !isPending {
		w = testWrite{time.Now(), make(chan error, 1)}
		go func() { w.result <- write() }()
	}
	for last, wasKnown := "", false; ; {
		select {
		case err := <-w.result:
			return err
		case <-time.After(progressInterval):
		}
		count, isKnown := progress()
		if isKnown && wasKnown && count != last && time.Since(w.began) < busyLimit {
			(*all)[dir] = w
			return nil
		}
		last, wasKnown = count, isKnown
	}
}

// completedWrites reads the kernel's counter for a block device. NFS, ZFS and Btrfs have none.
// Reads do not count: a frozen file system still serves them.
func completedWrites(device uint64) func() (string, bool) {
	const column = 4
	return func() (string, bool) {
		raw, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
		fields := strings.Fields(string(raw))
		if err != nil || len(fields) <= column {
			return "", false
		}
		return fields[column], true
	}
}
