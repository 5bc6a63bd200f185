package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// A standby marks the WAL that it receives as archived, whether or not its primary got that far. So
// after a promotion the agent asks the archive, and adds what it lacks. PostgreSQL's archiver does
// not get those files: one that the archive refuses as a duplicate would block all later ones.

// handOverGrace is how long a former leader that has handed over is left to archive its own files.
const handOverGrace = time.Minute

// Inheritance is the WAL that a server had when it was promoted.
type Inheritance struct {
	a          *Archiver
	lostLeader string
	held       *datadir.HeldWAL
	grace      time.Duration // before the archive is asked
}

// notePath names a file that exists until the archive was completed. It holds Task.LostLeader.
func (a *Archiver) notePath() string { return a.Data.Beside(".promoted") }

// Inherit is called before a promotion, whose first checkpoint removes WAL. The caller must release
// the result.
func (a *Archiver) Inherit(lostLeader string) *Inheritance {
	a.isResumed.Store(true)
	if err := os.WriteFile(a.notePath(), []byte(lostLeader), 0o600); err != nil { // an fsync would delay writes
		a.Log.Warn("a restart of the agent now would leave the archive unchecked", "error", err)
	}
	h := &Inheritance{a: a, lostLeader: lostLeader, held: a.holdSegments()}
	if lostLeader == "" {
		h.grace = handOverGrace
	}
	return h
}

// Release lets the WAL go, unless Complete was called. The server may be promoted all the same.
func (h *Inheritance) Release() {
	if h.a != nil {
		h.held.Close()
		h.a.isResumed.Store(false)
	}
}

// Complete completes the archive in the background. The server has been promoted.
func (h *Inheritance) Complete() {
	own := *h
	h.a = nil
	own.a.Life.Go(own.complete)
}

// ResumeInherited continues what an earlier agent began after a promotion. The server is a primary.
func (a *Archiver) ResumeInherited() {
	if a.Conf.Changes() == 0 || a.isResumed.Swap(true) {
		return
	}
	a.Life.Go(func(ctx context.Context) {
		if lostLeader, err := os.ReadFile(a.notePath()); err == nil {
			a.KeepShortTimeline()
			Inheritance{a: a, lostLeader: string(lostLeader), held: a.holdSegments()}.complete(ctx)
		}
	})
}

// KeepShortTimeline calls [datadir.Dir.KeepShortTimeline]. A failure does not fail the promotion.
func (a *Archiver) KeepShortTimeline() {
	if err := a.Data.KeepShortTimeline(); err != nil {
		a.Log.Warn("a standby that has missed the last two promotions may need the archive to catch up", "error", err)
	}
}

func (h Inheritance) complete(ctx context.Context) {
	a := h.a
	note, _ := os.Stat(a.notePath())
	own := a.Data.Target()
	var queueing sync.WaitGroup
	beyond, err := h.completeArchive(ctx, own, &queueing)
	if h.held.Close(); beyond != "" && !a.isGap(ctx, own, beyond) {
		beyond = ""
	}
	a.reportIncomplete(ctx, err)
	if beyond != "" && ctx.Err() == nil {
		a.addGap(gap{file: beyond, text: "restore_command does not return " + beyond +
			", and this member no longer has it (hint: take a new base backup unless the file arrives)"})
	}
	if queueing.Wait(); ctx.Err() != nil {
		return
	}
	if now, err := os.Stat(a.notePath()); err == nil && note != nil && now.ModTime().Equal(note.ModTime()) {
		_ = os.Remove(a.notePath()) // if it stays, the next agent only repeats the work
	}
	if beyond != "" {
		a.awaitFile(ctx, beyond)
	}
}

func (a *Archiver) reportIncomplete(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		a.addGap(gap{text: fmt.Sprintf("the archive may lack WAL from before the last promotion: %v "+
			"(hint: take a new base backup)", err)})
	}
}

// completeArchive has the results of addMissing. It leaves the history files of skipped numbers to
// queueing, which waits for as long as the archive is down.
func (h Inheritance) completeArchive(
	ctx context.Context, own postgres.Lineage, queueing *sync.WaitGroup,
) (beyond string, err error) {
	a := h.a
	skipped := skippedBefore(own)
	if slices.Contains(skipped, own.Timeline-1) {
		a.addGap(gap{isDormant: true, text: fmt.Sprintf("timeline %d follows skipped numbers, which are missing from "+
			"an archive written by pg_receivewal: a restore from that archive stops at the gap unless it names its "+
			"timeline (hint: take a new base backup, or set recovery_target_timeline = %[1]d)", own.Timeline)})
	}
	// PostgreSQL queues the new history if archive_mode is in force, wherever that is set.
	if !a.hasStatus(postgres.HistoryFileName(own.Timeline)) {
		return "", nil
	}
	defer h.protect(ctx, own.Timeline)()
	queueing.Go(func() { a.reportIncomplete(ctx, a.queueSkipped(ctx, skipped, own.Timeline)) })
	if line, err := a.Conf.RestoreCommand(ctx); err != nil || line == "" {
		if h.lostLeader != "" {
			a.addGap(gap{member: h.lostLeader, text: "the archive may lack the last WAL of " + h.lostLeader +
				", and cannot be asked without a restore_command " +
				"(hint: take a new base backup unless that member comes back with its data)"})
		}
		return "", err
	}
	return h.checkAfterGrace(ctx, own)
}

// checkAfterGrace has the results of addMissing, unless the data leave the timeline own first.
func (h Inheritance) checkAfterGrace(ctx context.Context, own postgres.Lineage) (beyond string, err error) {
	a, poll := h.a, proc.Backoff{Next: h.grace}
	for ; poll.Wait(ctx, nil) && a.Data.Target().Timeline == own.Timeline; poll.Next = time.Second {
		if beyond, err = a.addMissing(ctx, own, h.held); !errors.Is(err, errDataReplaced) {
			return beyond, err
		}
	}
	if err != nil && ctx.Err() == nil {
		a.Log.Warn("the archive was not checked for WAL from before the last promotion, because the data directory "+
			"was replaced (hint: take a new base backup if you return to the former data)", "timeline", own.Timeline)
	}
	return "", nil // a later promotion is followed by its own check, and an upgrade by a backup
}

// rescueInterval is how often protect looks for segments that the server is about to overwrite.
const rescueInterval = 100 * time.Millisecond

// protect keeps the server from overwriting the held segments until stop is called. The archive may
// take minutes to answer, and clients write meanwhile. If a segment is lost all the same, the check
// of the archive treats it like one that this member never had.
func (h Inheritance) protect(ctx context.Context, own postgres.Timeline) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	d := h.a.Data
	var work sync.WaitGroup
	work.Go(func() {
		control, err := d.ReadControl(ctx)
		if err == nil {
			r := datadir.Rescuer{
				Held: h.held, Timeline: own, SegmentSize: control.WALSegmentSize, Dir: d.StateDir,
				CheckSpace: func(total int64) error { return checkFreeSpace(total, disk.Free(d.StateDir)) },
			}
			poll := proc.Backoff{Next: rescueInterval, Limit: rescueInterval}
			for err == nil && poll.Wait(ctx, nil) {
				if h.a.Server.Running() != nil { // else a restore may be switching the data directory
					err = r.Step()
				}
			}
		}
		if ctx.Err() == nil {
			h.a.Log.Warn("PostgreSQL may reuse WAL segments before the archive is checked for them", "error", err)
		}
	})
	return func() {
		cancel()
		work.Wait()
	}
}

// hasStatus reports whether a file of pg_wal waits for the archive, or has done so.
func (a *Archiver) hasStatus(name string) bool {
	s := statusPath(a.walFolder(), name)
	return disk.SurelyExists(s+".ready") || disk.SurelyExists(s+".done") // in the order of the renaming
}
