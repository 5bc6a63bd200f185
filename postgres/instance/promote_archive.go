package instance

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A promotion runs restore_command five times in turn, and more often if it skips timelines. Only
// two answers matter: whether the archive has more WAL, and whether the new timeline's number is
// free. The agent asks for both at once, and ends the calls for files that the archive lacks. A
// file that the archive has is left to PostgreSQL, but no segment is fetched twice (safety 19.7).

// slowRestoreAfter is the age of a call from which the agent asks too. A faster archive sees only
// PostgreSQL's calls.
const slowRestoreAfter = 50 * time.Millisecond

// archiveQuestions are the files that one promotion asks the archive for.
type archiveQuestions struct {
	// tail are the segment with the end of the WAL, if that is known, and the next one. A primary
	// that was cut off and has shut down may still have archived the first.
	tail []string
	// parent is the history of the present timeline. PostgreSQL copies it into the new one, and
	// pg_wal has it too. Timeline 1 has none.
	parent string
	// newest are the histories of the new timeline, and of the last number that is skipped. If the
	// archive has neither, the server cannot switch to another timeline.
	newest []string
	// skipped are the histories of the other skipped numbers. Their files in pg_wal mark them as
	// used, whatever the archive has.
	skipped []string
}

// questionsOf lists them for a server on the timeline now, whose WAL segments have that size.
func questionsOf(t postgres.Task, now postgres.Timeline, segmentSize int) archiveQuestions {
	q := archiveQuestions{parent: postgres.HistoryFileName(now)}
	for _, at := range []postgres.LSN{t.End, t.End + postgres.LSN(segmentSize)} {
		if name, err := postgres.WALFileName(now, at, segmentSize); err == nil && t.End != 0 {
			q.tail = append(q.tail, name)
		}
	}
	for n := now + 1; n <= t.Timeline; n++ {
		if name := postgres.HistoryFileName(n); n+1 >= t.Timeline {
			q.newest = append(q.newest, name)
		} else {
			q.skipped = append(q.skipped, name)
		}
	}
	return q
}

// archiveShortcut spares one promotion the calls of restore_command whose answer is known.
type archiveShortcut struct {
	i    *Instance
	r    *process.Run
	task postgres.Task
	// requested is when the promotion was requested.
	requested time.Time

	// fetching is the segment of the server's last call that began since then, and shell its pid.
	fetching string
	shell    int

	line    string             // the user's restore_command, once a call has been slow
	startup int                // the pid of the startup process, once the agent asks
	cancel  context.CancelFunc // ends the agent's calls; nil until then

	mu       sync.Mutex
	missing  []string
	isClosed bool
}

// step begins to ask if the archive is slow, and ends a call that has been answered meanwhile.
func (s *archiveShortcut) step(ctx context.Context) {
	c := s.i.runningRestoreCommand(s.r)
	if s.fetching != "" && c != nil && c.shell.PID != s.shell {
		s.list(s.fetching) // it is in pg_wal now, or the archive lacks it
		s.fetching = ""
	}
	if c == nil || s.cancel == nil && c.shell.Age() < slowRestoreAfter {
		return
	}
	if s.line == "" {
		s.line = s.i.conf.ConfiguredRestoreCommand()
	}
	switch name := conf.RequestedFile(strings.Join(proc.Arguments(c.shell.PID), " "), s.line); {
	case name == "":
	case s.cancel == nil:
		s.startup = c.shell.Parent
		ctx, s.cancel = context.WithCancel(ctx)
		if err := s.begin(ctx); err != nil {
			s.i.log.Warn("the promotion waits for each call of restore_command", "error", err)
		}
	case s.isMissing(name):
		c.end() // if its shell is not ready for that, the next step does it
	case !strings.HasSuffix(name, ".history") && c.shell.Age() < time.Since(s.requested):
		s.fetching, s.shell = name, c.shell.PID
	}
}

// begin asks all questions at once, in the background.
func (s *archiveShortcut) begin(ctx context.Context) error {
	control, err := s.i.data.ReadControl(ctx)
	if err != nil {
		return err
	}
	folder := s.i.data.Under(conf.AheadFolder)
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		return err
	}
	q := questionsOf(s.task, s.i.data.NewestUsedTimeline(), control.WALSegmentSize)
	s.list(q.parent)
	go func() {
		for _, name := range q.tail {
			if s.ask(ctx, name); ctx.Err() != nil || s.isMissing(name) {
				return
			}
		}
	}()
	go func() {
		var asking sync.WaitGroup
		for _, name := range q.newest {
			asking.Go(func() { s.ask(ctx, name) })
		}
		if asking.Wait(); s.isMissing(q.newest...) {
			s.list(q.skipped...)
		}
	}()
	return nil
}

// ask lists a file if the archive lacks it.
func (s *archiveShortcut) ask(ctx context.Context, name string) {
	switch lacks, err := s.i.archiver.Lacks(ctx, s.line, name); {
	case lacks:
		s.list(name)
	case err != nil && ctx.Err() == nil:
		s.i.log.Warn("the archive gives no answer, so PostgreSQL asks it again", "file", name, "error", err)
	}
}

// list makes restore_command report files as missing.
func (s *archiveShortcut) list(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return
	}
	for _, name := range names {
		s.missing = append(s.missing, name)
		if err := s.i.conf.ListMissing(s.startup, name); err != nil { // step ends those calls instead
			s.i.log.Debug("a file could not be listed as missing", "file", name, "error", err)
		}
	}
}

// isMissing reports whether all these files are listed.
func (s *archiveShortcut) isMissing(names ...string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(s.missing, name) })
}

// close ends the agent's calls. It does not wait for them, as one may hang in the kernel.
func (s *archiveShortcut) close() {
	if s.cancel == nil {
		return
	}
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	if err := os.RemoveAll(s.i.data.Under(conf.AheadFolder)); err != nil {
		s.i.log.Warn("temporary files of the promotion could not be removed", "error", err)
	}
}
