package staging

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
)

// replayLog follows the private server's log.
type replayLog struct {
	job *job

	mu         sync.Mutex
	fatal      string // the first error that has ended the server
	lastCommit string
	lastRecord string // the LSN at which the last replayed record begins
	stop       string // the record at which the replay has reached its target
}

func (l *replayLog) read(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.job.Log.Debug("output of the server of the copy", "line", redact.Text(line))
	if at, ok := strings.CutPrefix(line, "LOG:  last completed transaction was at log time "); ok {
		l.lastCommit = at
	}
	if at, ok := strings.CutPrefix(line, "LOG:  recovery stopping "); ok {
		l.stop = at
	}
	if rest, ok := strings.CutPrefix(line, "LOG:  redo done at "); ok {
		l.lastRecord, _, _ = strings.Cut(rest, " ")
	}
	if _, what, ok := strings.Cut(line, " for Tablespace/CREATE: "); ok && l.fatal != "" {
		l.fatal = createsTablespace + what
	}
	level, text, _ := strings.Cut(line, ":  ")
	if level == "WARNING" {
		l.job.warnings.read("PostgreSQL", line)
	}
	isRefusal := strings.HasPrefix(text, "the database system is") // of a client
	if (level == "FATAL" || level == "PANIC") && l.fatal == "" && !isRefusal {
		l.fatal = redact.Text(text)
	}
}

// lastReplayed is the recovery target at which another replay would stop where this one has ended.
func (l *replayLog) lastReplayed() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.lastRecord, "LSN")
}

// stopPoint is PostgreSQL's description of where the replay has reached its target, or "".
func (l *replayLog) stopPoint() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stop
}

// endsBeforeTarget is a part of PostgreSQL's message.
const endsBeforeTarget = "before configured recovery target"

// missedTarget reports whether the WAL has ended before the target. lastCommit may be zero.
func (l *replayLog) missedTarget() (lastCommit time.Time, hasMissed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lastCommit, _ = time.Parse("2006-01-02 15:04:05.999999-07", l.lastCommit)
	return lastCommit.UTC(), strings.Contains(l.fatal, endsBeforeTarget)
}

// createsTablespace replaces the error with which lockTablespaces ends such a replay.
const createsTablespace = "after the backup began, a tablespace was created with the OID and location "

// replayHints are by a part of PostgreSQL's message.
var replayHints = [][2]string{
	{createsTablespace, "a copy cannot replay that beside the member's own files; take a new backup, or choose a " +
		"target before the last commit that precedes CREATE TABLESPACE, or restore by hand"},
	{endsBeforeTarget, "either WAL is missing from the archive, or nothing after the target has been archived yet; " +
		"in that case commit something on the primary, and call pg_switch_wal(), or give --to latest"},
	{"before consistent recovery point", "the backup is newer than the target; name an older one with --backup"},
	{"is not a child of this server's history", "the backup was taken on an abandoned timeline; name an older " +
		"one with --backup, and take a new backup"},
	{"recovery target timeline", "the archive does not return the history file of that timeline"},
}

// replacementHints go first if the cluster is lost, and can neither commit nor take a backup.
var replacementHints = [][2]string{
	{createsTablespace, "the agent cannot replay that; choose a target before the last commit that precedes CREATE " +
		"TABLESPACE, or " + restoreByHand},
	{endsBeforeTarget, "the target is not in the WAL that the archive returns; if another repository or a disk has " +
		"the missing WAL, repair the archive, and repeat the command"},
	{"is not a child of this server's history", "the backup was taken on an abandoned timeline; name an older " +
		"one with --backup"},
}

// detachedHint goes first for a staging copy, whose operator is not on the source's primary.
var detachedHint = [2]string{endsBeforeTarget, "either WAL is missing from the archive, or the source has archived " +
	"no commit after the target yet; in that case commit something on the source, call pg_switch_wal() there, and " +
	"repeat the command"}

// restorePointHint goes first for a named target, by which no backup tool can choose a backup.
var restorePointHint = [2]string{endsBeforeTarget, "if the restore point is older than the restored backup, name an " +
	"older backup with --backup; otherwise it is misspelled, or was not archived"}

// failure explains why the server has ended during the replay. exit is the error of its process.
func (l *replayLog) failure(exit error, feed *replayFeed) error {
	missing, err := feed.outcome()
	if err != nil {
		return fmt.Errorf("the WAL replay has failed: %w", err)
	}
	_, segment := feed.lastRequest()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatal == "" {
		return errors.Join(errors.New("the server of the copy has ended during the WAL replay"), exit)
	}
	text := l.fatal
	if missing != nil {
		text += "; " + missing.Error()
	} else if segment != "" {
		text += "; the last segment that it asked the archive for is " + segment
	}
	if l.lastCommit != "" {
		text += "; the last replayed commit is from " + l.lastCommit
	}
	hints := replayHints
	switch l.job.Rebuild {
	case restore.Replacement:
		hints = slices.Concat(replacementHints, hints)
	case restore.Detached:
		hints = slices.Insert(slices.Clone(hints), 0, detachedHint)
	}
	if l.job.Target.Name != "" && (l.job.Backup == "" || l.job.Rebuild != "") { // a rebuild always names one
		hints = slices.Insert(slices.Clone(hints), 0, restorePointHint)
	}
	for _, h := range hints {
		if strings.Contains(l.fatal, h[0]) {
			text += " (hint: " + h[1] + ")"
			break
		}
	}
	return fmt.Errorf("the WAL replay has failed: %s", text)
}
