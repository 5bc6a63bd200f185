package process

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/shutdownscan"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A fast shutdown waits for each backend and worker, without a limit. One that hangs in a library
// call leaves a server that neither serves nor ends. Checkpoints and the archiver take as long as
// their work needs, and senderDrain limits the WAL senders.

// stallScanInterval is the time between two looks at the processes that are left.
const stallScanInterval = 500 * time.Millisecond

// stallWatch tracks the processes that a fast stop waits for.
type stallWatch struct {
	r          *Run
	task       postgres.Task
	signalled  time.Time
	next       time.Time            // when to scan again
	lastScan   []shutdownscan.Child // what the stop waited for then
	left       []shutdownscan.Child // those of them that the scan before had seen too
	progress   time.Time            // when one of left last ended, or the first appeared
	lastReport string

	checkpoint     checkpointWatch
	checkpointHung bool
}

func newStallWatch(r *Run, t postgres.Task) *stallWatch {
	now := time.Now()
	return &stallWatch{
		r: r, task: t, signalled: now, progress: now, next: now.Add(stallScanInterval),
		checkpoint: checkpointWatch{postmaster: r.ID.PID, limit: t.CheckpointStall},
	}
}

// poll reports what the stop waits for, and whether its limit is reached. toldToEnd are WAL senders
// that should be gone.
func (w *stallWatch) poll(now time.Time, toldToEnd []int, phase func(postgres.Phase)) (isOverdue bool) {
	if now.Before(w.next) {
		return false
	}
	w.next = now.Add(stallScanInterval)
	isOverdue = w.record(now, awaitedChildren(w.r.ID.PID, toldToEnd))
	if len(w.left) > 0 { // the shutdown checkpoint has not begun
		w.checkpoint.progress = now
	}
	w.checkpointHung = w.checkpoint.hasStalled(now)
	if text := w.describe(); text != w.lastReport {
		w.lastReport = text
		phase(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
	}
	return isOverdue || w.checkpointHung
}

// record takes a scan. A child that only one scan shows is a client that is being refused.
func (w *stallWatch) record(now time.Time, scan []shutdownscan.Child) (isOverdue bool) {
	hasEnded := func(c shutdownscan.Child) bool { return !slices.Contains(scan, c) }
	if len(w.left) == 0 || slices.ContainsFunc(w.left, hasEnded) {
		w.progress = now
	}
	w.left, w.lastScan = slices.DeleteFunc(w.lastScan, hasEnded), scan
	exceeds := func(since time.Time, limit time.Duration) bool { return limit > 0 && now.Sub(since) >= limit }
	return len(w.left) > 0 && (exceeds(w.signalled, w.task.StopTimeout) || exceeds(w.progress, w.task.StallTimeout))
}

// describe names the first of the processes that are left. It is empty if there are none.
func (w *stallWatch) describe() string {
	const most = 3
	var names []string
	for _, c := range w.left[:min(len(w.left), most)] {
		title := strings.TrimSpace(strings.Join(proc.Arguments(int(c.PID)), " "))
		names = append(names, fmt.Sprintf("%d (%s)", c.PID, title))
	}
	switch more := len(w.left) - most; {
	case w.checkpointHung:
		return w.checkpoint.describe()
	case len(names) == 0:
		return ""
	case more > 0:
		names = append(names, "and others")
	}
	return "waiting for the end of process " + strings.Join(names, ", ")
}

// awaitedChildren lists the children that have to end before the shutdown checkpoint begins.
func awaitedChildren(postmaster int, toldToEnd []int) (all []shutdownscan.Child) {
	for _, pid := range proc.Children(postmaster) {
		if !shutdownscan.IsClientOrWorker(proc.CommandLine(pid)) && !slices.Contains(toldToEnd, pid) {
			continue
		}
		if p, err := proc.Read(pid); err == nil && !p.Zombie() {
			all = append(all, shutdownscan.Child{PID: int32(pid), Start: p.Start})
		}
	}
	return all
}
