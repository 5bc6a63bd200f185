package staging

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"sync"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// The private server does not run the user's restore_command, whose failures it would take for the
// end of the WAL. It prints each request in its log, and reads the agent's answer from a FIFO.
const (
	fetchMark  = "tanist-fetches:"
	answerFIFO = "answers" // in the workspace
	askAgent   = "echo " + fetchMark + "%f %p >&2; read status <../" + answerFIFO + "; exit ${status:-126}"
)

var requestLine = regexp.MustCompile(fetchMark + `([0-9A-F]{8}[\w.]+) (pg_wal/\w+)$`)

// replayFeed answers the private server's requests for the files of the archive.
type replayFeed struct {
	job     *job
	answers *os.File
	working sync.WaitGroup

	mu       sync.Mutex   // held during a request
	furthest postgres.LSN // the start of the last segment that was requested
	segment  string       // its name on the newest timeline
	missing  *refusal     // the archive's answer, if it does not have that segment
	// failure ends the supply, but not the replay: PostgreSQL reads ahead, and may yet reach its
	// target.
	failure error
}

func (f *replayFeed) open(j *job) (err error) {
	f.job = j
	f.answers, err = openFIFO(j.file(answerFIFO))
	return err
}

// close is called when the server has ended, and with it the context of its requests.
func (f *replayFeed) close() {
	f.working.Wait()
	_ = f.answers.Close() // nobody reads any more
}

// serve answers a line of the log in the background, and reports whether that is a request.
func (f *replayFeed) serve(ctx context.Context, line string) bool {
	m := requestLine.FindStringSubmatch(line)
	if m != nil {
		f.working.Go(func() {
			_, _ = fmt.Fprintln(f.answers, f.supply(ctx, m[1], m[2])) // we hold both ends, and it is empty
		})
	}
	return m != nil
}

// supply returns the exit status for the server.
func (f *replayFeed) supply(ctx context.Context, name, path string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.job.archive == nil || f.failure != nil {
		return 1
	}
	_, at, err := postgres.ParseWALFileName(name, f.job.control.WALSegmentSize)
	if err == nil && at > f.furthest {
		f.furthest, f.segment = at, name
		f.job.update(func(st *restore.Status) { st.Detail = "segment " + name })
	}
	missing, err := f.job.archive.fetch(ctx, name, path)
	if name == f.segment {
		f.missing = missing
	}
	if ctx.Err() == nil {
		f.failure = err
	}
	if err != nil || missing != nil {
		return 1
	}
	return 0
}

// lastRequest returns the start and the name of the last segment that was requested.
func (f *replayFeed) lastRequest() (postgres.LSN, string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.furthest, f.segment
}

// outcome returns why the last segment was not supplied. Both are nil if it was.
func (f *replayFeed) outcome() (missing *refusal, failure error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.missing, f.failure
}

// lookAhead is how many segments after the end of a replay are looked for.
const lookAhead = 4

// checkArchiveEnd fails if a replay without a target has ended before the archive does.
func (j *job) checkArchiveEnd(ctx context.Context, server *privateServer) error {
	missing, err := server.feed.outcome()
	at, name := server.feed.lastRequest()
	switch {
	case j.Target.IsSet(): // the server has reached it
		if err != nil {
			j.warnings.add(err.Error())
		}
		return nil
	case err != nil:
	case at < j.segmentStart(j.Until) && j.Purpose == restore.Keep: // it may still have the wanted rows
		j.result.Warnings = append(j.result.Warnings,
			"the latest commits were not replayed: segment "+name+" is missing from the archive, or damaged")
	case at < j.segmentStart(j.Until):
		err = fmt.Errorf("the cluster had reached %s: segment %s is missing from the archive, or damaged",
			j.Until, name)
	case j.Until != 0 || j.Purpose == restore.Keep: // a primary may be adding segments
	case !j.archive.isProven && missing != nil:
		err = fmt.Errorf("the archive has returned no file at all, not even the WAL of the backup: %w", missing)
	default:
		err = j.checkNoLaterSegment(ctx, name)
	}
	if err == nil {
		return nil
	}
	hint := fmt.Sprintf("repair the archive, and take a new backup; --to %s restores what was replayed, and loses "+
		"all later commits", server.log.lastReplayed())
	if j.Rebuild != "" {
		hint = "if another repository or a disk has that segment, repair the archive, and repeat the command"
	}
	return j.fallShort(server, fmt.Errorf("the WAL replay ended at %s, but %w (hint: %s)", j.result.End.LSN, err, hint))
}

// checkNoLaterSegment finds a gap in the archive, or a damaged segment, at which a replay ends
// without an error.
func (j *job) checkNoLaterSegment(ctx context.Context, last string) error {
	later, err := j.archive.findLater(ctx, last, j.control.WALSegmentSize)
	if later != "" {
		return fmt.Errorf("the archive goes on with %s: segment %s is missing from the archive, or damaged",
			later, last)
	}
	return err
}

// findLater returns one of the segments shortly after last that the archive has, or "".
func (f *fetcher) findLater(ctx context.Context, last string, size int) (string, error) {
	timeline, at, err := postgres.ParseWALFileName(last, size)
	for n := 1; n <= lookAhead && err == nil; n++ {
		var name string
		name, err = postgres.WALFileName(timeline, at+postgres.LSN(n*size), size)
		if err == nil && f.try(ctx, name, fetchedFile) == nil {
			return name, nil
		}
	}
	return "", cmp.Or(err, context.Cause(ctx))
}
