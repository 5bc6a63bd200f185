package staging

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// The server of a bootstrap method would also take a failure of restore_command for the end of the
// archive. Its log is the user's, so it sends its requests through a FIFO in the data directory.
const (
	bootstrapRequests = "tanist.wal-requests"
	bootstrapAnswers  = "tanist.wal-answers"
	bootstrapOutput   = "tanist.wal-output"
	askBootstrapFeed  = "echo " + fetchMark + "%f %p >" + bootstrapRequests + " && read status <" + bootstrapAnswers +
		"; exit ${status:-126}"
	fatalStatus = 126 // PostgreSQL exits if restore_command returns more than 125
)

// exitsWithOne matches the commands that use the status 1 only for a missing file.
var exitsWithOne = regexp.MustCompile(`pgbackrest.* archive-get|barman-wal-restore`)

// bootstrapFeed runs restore_command for the server of a bootstrap method.
type bootstrapFeed struct {
	archive     *fetcher
	segmentSize int
	hasTarget   bool

	furthest postgres.LSN // the start of the last segment that was requested
	segment  string       // its name on the newest timeline
	missing  *refusal     // the archive's answer, if it did not have it
	doubtful []string     // history files that seemed missing before the archive had returned any file
	failure  error
}

// FeedBootstrap supplies the WAL while replay runs the archive recovery of the member's own data
// directory. It fails if that recovery has ended before the archive does.
func (s *Stager) FeedBootstrap(ctx context.Context, replay func() error) error {
	f, err := s.newBootstrapFeed(ctx)
	if err != nil {
		return fmt.Errorf("read the recovery settings: %w", err)
	}
	if f.archive.command == "" {
		return replay() // PostgreSQL reports that
	}
	if err := s.Conf.OverrideRestoreCommand(askBootstrapFeed); err != nil {
		return fmt.Errorf("write the recovery settings: %w", err)
	}
	if err = f.serveDuring(ctx, replay); err == nil {
		err = f.checkEnd(ctx)
	} else if answer := f.lastAnswer(); answer != "" {
		err = fmt.Errorf("%s; %w", answer, err)
		if hint := s.LocalConn.Server.Hints.Start(answer); hint != "" && ctx.Err() == nil {
			err = fmt.Errorf("%s (hint: %s)", answer, hint) // the server's error is only a consequence
		}
	}
	return errors.Join(err, s.Data.Remove(bootstrapRequests, bootstrapAnswers, bootstrapOutput, fetchedFile))
}

func (s *Stager) newBootstrapFeed(ctx context.Context) (*bootstrapFeed, error) {
	command, errCommand := s.Conf.QuerySetting(ctx, "restore_command")
	_, target, errTarget := s.Conf.RecoveryTarget(ctx)
	control, err := s.Data.ReadControl(ctx)
	if err = cmp.Or(err, errCommand, errTarget); err != nil {
		return nil, err
	}
	checkpoint, err := s.Data.BackupCheckpoint(control)
	if err != nil {
		return nil, err
	}
	archive := &fetcher{
		command: command, dir: s.Data.Path, output: s.Data.Under(bootstrapOutput), env: program.Environment(),
		patience: archivePatience, warnings: &toolWarnings{log: s.Log},
		progress: func(text string) { s.Log.Warn("WAL replay: " + redact.Text(text)) },
	}
	if exitsWithOne.MatchString(command) {
		archive.missingStatus = 1
	}
	archive.known, err = postgres.WALFileName(control.Timeline, checkpoint, control.WALSegmentSize)
	return &bootstrapFeed{archive: archive, segmentSize: control.WALSegmentSize, hasTarget: target != ""}, err
}

// lastAnswer is why the replay got no more WAL, or "". The server's log does not have that.
func (f *bootstrapFeed) lastAnswer() string {
	switch {
	case f.failure != nil:
		return redact.Text(f.failure.Error())
	case f.missing != nil:
		return redact.Text(f.missing.Error())
	}
	return ""
}

// openFIFO holds both ends, so that neither side waits for the other to open it.
func openFIFO(path string) (*os.File, error) {
	if err := unix.Mkfifo(path, 0o600); err != nil && !errors.Is(err, unix.EEXIST) {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

func (f *bootstrapFeed) serveDuring(ctx context.Context, replay func() error) error {
	answers, err := openFIFO(f.archive.dir + "/" + bootstrapAnswers)
	if err != nil {
		return err
	}
	defer answers.Close()
	requests, err := openFIFO(f.archive.dir + "/" + bootstrapRequests)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		f.serve(ctx, requests, answers)
	}()
	err = replay()
	cancel()
	_ = requests.Close() // it only ends serve
	<-ended
	return err
}

func (f *bootstrapFeed) serve(ctx context.Context, requests io.Reader, answers io.Writer) {
	for lines := bufio.NewScanner(requests); lines.Scan(); {
		status := fatalStatus
		if m := requestLine.FindStringSubmatch(lines.Text()); m != nil {
			status = f.supply(ctx, m[1], m[2])
		}
		_, _ = fmt.Fprintln(answers, status) // we hold both ends, and it is empty
	}
}

// supply returns the exit status for the server.
func (f *bootstrapFeed) supply(ctx context.Context, name, path string) int {
	isHistory := strings.HasSuffix(name, ".history")
	if f.failure != nil && !isHistory {
		return 1
	}
	missing, err := f.archive.fetch(ctx, name, path)
	if _, at, err := postgres.ParseWALFileName(name, f.segmentSize); err == nil && at > f.furthest {
		f.furthest, f.segment = at, name
	}
	if name == f.segment {
		f.missing = missing
	}
	switch {
	case ctx.Err() != nil:
		return fatalStatus
	case err != nil:
		// PostgreSQL reads ahead, and may yet reach its target. Otherwise it fails by itself.
		if f.failure = err; isHistory || !f.hasTarget {
			return fatalStatus
		}
	case missing == nil:
		return 0
	case isHistory && !f.archive.isProven:
		f.doubtful = append(f.doubtful, name)
	}
	return 1
}

// checkEnd looks for a timeline or a segment that a successful recovery has left out.
func (f *bootstrapFeed) checkEnd(ctx context.Context) error {
	exists := func(name string) bool { return f.archive.try(ctx, name, fetchedFile) == nil }
	for _, name := range f.doubtful {
		if exists(name) {
			return fmt.Errorf("restore_command has failed to return %s, so the WAL replay may have followed "+
				"the wrong timeline (hint: try again)", name)
		}
	}
	if f.hasTarget {
		return context.Cause(ctx)
	}
	wasProven := f.archive.isProven
	later, err := f.archive.findLater(ctx, f.segment, f.segmentSize)
	// A source cluster that still runs may have added both segments since.
	if later != "" && (!wasProven || f.missing == nil || !exists(f.segment)) {
		return fmt.Errorf("the WAL replay has ended at the segment %s, which is missing or damaged, but the archive "+
			"goes on with %s (hint: repair the archive, or set a recovery target, which loses all later commits)",
			f.segment, later)
	}
	if !wasProven {
		f.archive.warnings.log.Warn("restore_command has returned no file at all, so the cluster has no commit "+
			"from after the backup (hint: if the archive has later WAL, fix restore_command and restore again)",
			"error", f.lastAnswer())
	}
	return err
}
