package staging

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tanist-ha/tanist/internal/output/redact"
	"github.com/tanist-ha/tanist/internal/server/restoring"
	"github.com/tanist-ha/tanist/postgres"
)

// fetchMark precedes each file name that the private server asks the archive for, in its log.
// PostgreSQL does not log a request that fails, and takes it for the end of the WAL.
const fetchMark = "tanist-fetches:"

// replayLog follows the private server's log.
type replayLog struct {
	job *job

	mu         sync.Mutex
	furthest   postgres.LSN // the start of the last segment that was requested
	segment    string       // its name on the newest timeline
	fatal      string       // the first error that has ended the server
	lastCommit string
	stop       string // the record at which the replay has reached its target
}

func (l *replayLog) read(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, name, ok := strings.Cut(line, fetchMark); ok {
		if _, at, err := postgres.ParseWALFileName(name, l.job.control.WALSegmentSize); err == nil && at > l.furthest {
			l.furthest, l.segment = at, name
			l.job.update(func(st *restoring.Status) { st.Detail = "segment " + name })
		}
		return
	}
	l.job.Log.Debug("output of the server of the copy", "line", redact.Text(line))
	if at, ok := strings.CutPrefix(line, "LOG:  last completed transaction was at log time "); ok {
		l.lastCommit = at
	}
	if at, ok := strings.CutPrefix(line, "LOG:  recovery stopping "); ok {
		l.stop = at
	}
	level, text, _ := strings.Cut(line, ":  ")
	isRefusal := strings.HasPrefix(text, "the database system is") // of a client
	if (level == "FATAL" || level == "PANIC") && l.fatal == "" && !isRefusal {
		l.fatal = redact.Text(text)
	}
}

// lastRequest returns the start and the name of the last segment that was requested.
func (l *replayLog) lastRequest() (postgres.LSN, string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.furthest, l.segment
}

// stopPoint is PostgreSQL's description of where the replay has reached its target, or "".
func (l *replayLog) stopPoint() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stop
}

// replayHints are by a part of PostgreSQL's message.
var replayHints = [][2]string{
	{"before configured recovery target", "either WAL is missing from the archive, or nothing after the target " +
		"has been archived yet; in that case commit something on the primary, and call pg_switch_wal()"},
	{"before consistent recovery point", "the backup is newer than the target; name an older one with --backup"},
	{"is not a child of this server's history", "the backup was taken on an abandoned timeline; name an older " +
		"one with --backup, and take a new backup"},
	{"recovery target timeline", "the archive does not return the history file of that timeline"},
}

// restorePointHint goes first for a named target, by which no backup tool can choose a backup.
var restorePointHint = [2]string{"before configured recovery target", "if the restore point is older than the " +
	"newest backup, name an older backup with --backup; otherwise it is misspelled, or not in the archive yet"}

// failure explains why the server has ended during the replay. exit is the error of its process.
func (l *replayLog) failure(exit error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fatal == "" {
		return errors.Join(errors.New("the server of the copy has ended during the WAL replay"), exit)
	}
	text := l.fatal
	if l.segment != "" {
		text += "; the last segment that it asked the archive for is " + l.segment
	}
	if l.lastCommit != "" {
		text += "; the last replayed commit is from " + l.lastCommit
	}
	hints := replayHints
	if l.job.Target.Name != "" && l.job.Backup == "" {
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
