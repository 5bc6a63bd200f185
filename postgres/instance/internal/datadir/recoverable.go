package datadir

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

// A standby that lacks WAL to become consistent requests it from its upstream, and accepts no
// clients meanwhile. If the upstream lacks it too, it waits forever (PostgreSQL source,
// WaitForWALToBecomeAvailable). This file detects such cases in advance where possible. With a
// restore_command PostgreSQL decides, because an archive may have the missing WAL.

// CheckTargetTimeline refuses to start a standby whose checkpoint is not in the history of its
// recovery target timeline: pg_wal has the history of a branch that forked off earlier. PostgreSQL
// reports this and exits only if it finds the checkpoint, and it searches only the files of the
// timelines in that history.
func (d *Dir) CheckTargetTimeline(c *postgres.Control, mayRestore func() bool) error {
	begin := postgres.Position{Timeline: c.Timeline, LSN: c.Checkpoint}
	if l, err := d.readBackupLabel(); err != nil {
		return err
	} else if l != nil {
		begin = postgres.Position{Timeline: l.timeline, LSN: l.checkpoint}
	}
	target, err := d.newestAfter(max(c.Timeline, c.MinRecoveryTimeline))
	if err != nil {
		return err
	}
	history, ok := d.historyOf(target)
	if ok && timelineAt(target, history, begin.LSN) != begin.Timeline && !mayRestore() {
		return fmt.Errorf("requested timeline %d is not a child of this server's history: "+
			"its checkpoint at %s is on timeline %d (hint: "+
			"pg_wal holds the history file of an abandoned timeline; this member must be reinitialized)",
			target, begin.LSN, begin.Timeline)
	}
	return nil
}

// CheckBranch refuses a backup that begins on a WAL branch which a server of that timeline and
// history has abandoned.
func (d *Dir) CheckBranch(c *postgres.Control, t postgres.Timeline, h postgres.History) error {
	begin := postgres.Position{Timeline: c.Timeline, LSN: c.Checkpoint}
	if l, err := d.readBackupLabel(); err != nil {
		return err
	} else if l != nil {
		begin = postgres.Position{Timeline: l.timeline, LSN: l.checkpoint}
	}
	if on := timelineAt(t, h, begin.LSN); on != begin.Timeline {
		return fmt.Errorf("it begins at %s on timeline %d, and the leader's WAL was on timeline %d at that position",
			begin.LSN, begin.Timeline, on)
	}
	return nil
}

// CheckRewound refuses the result of pg_rewind if the WAL where replay must start is missing: the
// source no longer has it, and the local copy belongs to the abandoned branch. It also refuses one
// that begins on that branch.
func (d *Dir) CheckRewound(c *postgres.Control, mayRestore func() bool) error {
	l, err := d.readBackupLabel()
	if l == nil || err != nil {
		return err
	}
	// pg_rewind takes descending switch points as they are written, and may not go back far enough.
	source := max(c.Timeline, c.MinRecoveryTimeline)
	if history, ok := d.historyOf(source); ok {
		if err := d.CheckBranch(c, source, history); err != nil {
			return err
		}
	}
	target, err := d.newestAfter(source)
	if err != nil {
		return err
	}
	history, ok := d.historyOf(target)
	if !ok {
		return nil
	}
	have, last, err := d.segmentsOn(target, history, c.WALSegmentSize)
	if err != nil {
		return err
	}
	size := postgres.LSN(c.WALSegmentSize)
	for s := l.start / size * size; s <= max(last, l.start); s += size {
		if have[s] {
			continue
		}
		if mayRestore() {
			return nil
		}
		return fmt.Errorf("its WAL must be replayed from %s, but the WAL at %s is no longer here or on the source",
			l.start, s)
	}
	return nil
}

var ErrNeverConsistent = errors.New("this copy was never consistent: it must start as a standby to finish recovery")

// CheckConsistent refuses crash recovery of a copy that was never consistent, and with it a rewind:
// alone, PostgreSQL replays the available WAL and accepts writes, although pages may be newer
// (PostgreSQL source: FinishWalRecovery complains only in archive recovery, or where the end of a
// backup has to be in the WAL). Such a copy may have been shut down cleanly while it still
// replayed.
func (d *Dir) CheckConsistent(c *postgres.Control) error {
	never, err := d.NeverConsistent(c)
	if never {
		return ErrNeverConsistent
	}
	return err
}

// NeverConsistent reports whether the data are a copy whose recovery has not reached the end of its
// backup, or the equivalent point that pg_rewind recorded. A primary that crashed during an
// exclusive backup (up to PostgreSQL 14) has a backup label too, but is complete: its WAL is here.
func (d *Dir) NeverConsistent(c *postgres.Control) (bool, error) {
	if c.BackupStart != 0 && (c.BackupEnd != 0 || c.BackupEndRequired) {
		return true, nil
	}
	l, err := d.readBackupLabel()
	return l != nil && l.method != "pg_start_backup", err
}

// segmentsOn lists the local WAL segments in the history of a timeline, and the last of them. Where
// a timeline begins, only its own file counts. The parent's file continues with the abandoned
// branch, and PostgreSQL would replay it if it found no other.
func (d *Dir) segmentsOn(
	target postgres.Timeline, h postgres.History, size int,
) (have map[postgres.LSN]bool, last postgres.LSN, err error) {
	entries, err := os.ReadDir(filepath.Join(d.Path, "pg_wal"))
	if err != nil {
		return nil, 0, err
	}
	have = map[postgres.LSN]bool{}
	for _, e := range entries {
		t, l, err := postgres.ParseWALFileName(e.Name(), size)
		if err == nil && t == timelineAt(target, h, l+postgres.LSN(size)-1) {
			have[l], last = true, max(last, l)
		}
	}
	return have, last, nil
}

// newestAfter returns the last timeline in the unbroken sequence of history files after t
// (PostgreSQL source, findNewestTimeLine).
func (d *Dir) newestAfter(t postgres.Timeline) (postgres.Timeline, error) {
	for ; ; t++ {
		if exists, err := disk.Lookup(d.HistoryPath(t + 1)); !exists || err != nil {
			return t, err
		}
	}
}

// historyOf reads the history of a timeline. It returns false if that is unreadable or not fetched
// yet.
func (d *Dir) historyOf(t postgres.Timeline) (postgres.History, bool) {
	h, err := d.ReadHistory(t)
	return h, err == nil && t != 0
}

// timelineAt returns the timeline in the target's history that a position belongs to.
func timelineAt(target postgres.Timeline, h postgres.History, l postgres.LSN) postgres.Timeline {
	for _, s := range h {
		if l < s.LSN {
			return s.Parent
		}
	}
	return target
}

// backupLabel is what a standby made from a backup, or by pg_rewind, begins with (PostgreSQL
// source, read_backup_label).
type backupLabel struct {
	start, checkpoint postgres.LSN
	timeline          postgres.Timeline
	method            string // streamed, pg_rewind or pg_start_backup
}

// ReplaysFrom returns a position from which on the next start replays all WAL. The control file of
// a restored backup may be older than the backup, so its label comes first.
func (d *Dir) ReplaysFrom(control *postgres.Control) (postgres.LSN, error) {
	label, err := d.readBackupLabel()
	if err != nil {
		return 0, err
	}
	if label != nil {
		return label.start, nil
	}
	return control.Checkpoint, nil
}

// voidCheckpoint is what pgBackRest 2.51 and later write into pg_control, so that a restored backup
// cannot start without its label.
const voidCheckpoint postgres.LSN = 0xDEAD

// BackupCheckpoint returns the position of a checkpoint within a restored backup's WAL.
func (d *Dir) BackupCheckpoint(control *postgres.Control) (postgres.LSN, error) {
	if control.Checkpoint != voidCheckpoint {
		return control.Checkpoint, nil
	}
	label, err := d.readBackupLabel()
	if label == nil {
		return 0, cmp.Or(err, errors.New("the backup has no backup_label, and pg_control names no checkpoint"))
	}
	return label.checkpoint, nil
}

// readBackupLabel returns nil if there is none.
func (d *Dir) readBackupLabel() (*backupLabel, error) {
	f, err := os.Open(filepath.Join(d.Path, "backup_label"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	l := &backupLabel{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ": ")
		at, rest, _ := strings.Cut(value, " ")
		switch name {
		case "START WAL LOCATION": // 0/2000028 (file 000000010000000000000002)
			if l.start, err = postgres.ParseLSN(at); err == nil {
				_, err = fmt.Sscanf(rest, "(file %08X", &l.timeline)
			}
		case "CHECKPOINT LOCATION":
			l.checkpoint, err = postgres.ParseLSN(at)
		case "BACKUP METHOD":
			l.method = at
		}
		if err != nil {
			return nil, fmt.Errorf("read backup_label: %q: %w", lines.Text(), err)
		}
	}
	if l.timeline == 0 || l.checkpoint == 0 {
		return nil, errors.New("read backup_label: the file is incomplete")
	}
	return l, nil
}
