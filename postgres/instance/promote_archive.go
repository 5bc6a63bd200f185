package instance

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// slowRestoreAfter is the age from which a needless call of restore_command is worth ending.
const slowRestoreAfter = 50 * time.Millisecond

// lastSegment names the segment with the last byte of the WAL, or is "" if that is unknown.
func (i *Instance) lastSegment(ctx context.Context, t postgres.Task) string {
	if t.End == 0 || !i.conf.HasRestoreCommand() {
		return ""
	}
	control, err := i.data.ReadControl(ctx)
	if err != nil { // PostgreSQL asks the archive then
		return ""
	}
	name, _ := postgres.WALFileName(i.data.NewestUsedTimeline(), t.End-1, control.WALSegmentSize)
	return name
}

// skipNeedlessCalls spares a promotion the calls of restore_command that change nothing. A failure
// only makes it slower.
func (i *Instance) skipNeedlessCalls(r *process.Run, t postgres.Task, segment string) {
	if !i.conf.HasRestoreCommand() {
		return
	}
	if err := i.conf.SkipCalls(startupProcess(r, i.conf.ClusterName()), t, segment); err != nil {
		i.log.Warn("the promotion waits for each call of restore_command", "error", err)
	}
}

// endSkipping undoes skipNeedlessCalls.
func (i *Instance) endSkipping() {
	if err := i.conf.EndSkipping(); err != nil {
		i.log.Warn("temporary files of the promotion could not be removed", "error", err)
	}
}

// endCallFor ends a slow call for a needless segment. PostgreSQL begins one as soon as its stream
// ends, before the promotion.
func (i *Instance) endCallFor(r *process.Run, segment string) {
	if segment == "" {
		return
	}
	c := i.runningRestoreCommand(r)
	namesIt := func(argument string) bool { return strings.Contains(argument, "-e pg_wal/"+segment) } // in our trap
	if c != nil && c.shell.Age() >= slowRestoreAfter && slices.ContainsFunc(proc.Arguments(c.shell.PID), namesIt) {
		c.end() // if its shell is not ready for that, the next poll does it
	}
}
