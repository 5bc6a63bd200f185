package staging

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tanist-ha/tanist/internal/hinted"
	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
)

// The replay of a rebuild may end too early, at a gap or a damaged segment, or before its target.
// The rebuild then fails. But the restore may have taken hours, and its data are often the best
// that can be had, so the copy is completed, and waits for a command that names its last record.

// shortfall is such an early end.
type shortfall struct {
	cause      error
	lastRecord postgres.LSN
}

// fallShort returns cause unless the job can go on with what the server has replayed.
func (j *job) fallShort(server *privateServer, cause error) error {
	last, err := postgres.ParseLSN(server.log.lastReplayed())
	if j.Rebuild == "" || err != nil {
		return cause
	}
	j.shortfall = &shortfall{cause, last}
	return nil
}

// salvageMissedTarget waits for the replay. If the WAL ends before the target, PostgreSQL refuses
// to open the data, so it is started again with a target that it can reach.
func (j *job) salvageMissedTarget(ctx context.Context, server *privateServer) (*privateServer, error) {
	failure := server.awaitPromotion(ctx)
	if failure == nil {
		return server, nil
	}
	server.close()
	lastCommit, hasMissed := server.log.missedTarget()
	switch {
	case !hasMissed || j.Target.Name != "": // the replay has passed a misspelled restore point
		return nil, failure
	case j.hasReplayedLostCluster(server):
		// A target such as the time of the outage is no mistake: no later commit will ever arrive.
		_, target := j.Target.Setting()
		j.warnings.add("the archive has no commit after the target " + target + ", so all of it was replayed")
		j.Target = restore.Target{}
	default:
		if err := j.fallShort(server, failure); err != nil {
			return nil, err
		}
		j.Target = restore.Target{LSN: j.shortfall.lastRecord}
	}
	j.result.LastCommit = lastCommit // the second replay may see no commit
	if err := j.unlockTablespaces(); err != nil {
		return nil, err
	}
	return j.startServer(ctx)
}

// hasReplayedLostCluster reports whether the server has read all WAL that there will ever be.
func (j *job) hasReplayedLostCluster(server *privateServer) bool {
	reached, _ := server.feed.lastRequest()
	_, errFeed := server.feed.outcome()
	return j.Rebuild == restore.Replacement && errFeed == nil && j.Until != 0 && reached >= j.segmentStart(j.Until)
}

// concludeRebuild records for which request the copy can be used, and returns the job's error. err
// is that of its steps.
func (j *job) concludeRebuild(asked restore.Request, err error) error {
	s := j.shortfall
	switch {
	case s == nil && err == nil:
		j.result.Satisfies = &asked
		return nil
	case s == nil || errors.Is(err, errCancelled):
		return err
	}
	reason, hint := hinted.Split(s.cause.Error())
	if err != nil {
		return fmt.Errorf("%s; the data that were replayed cannot be kept either: %w", reason, err)
	}
	asked.Target, asked.Until = restore.Target{LSN: s.lastRecord}, 0
	j.result.Satisfies = &asked
	offer := fmt.Sprintf("to use the data that were replayed, without a second restore and without any later "+
		"commit, repeat the command with --to %s", s.lastRecord)
	return fmt.Errorf("%s (hint: %s)", reason, strings.TrimPrefix(hint+"; "+offer, "; "))
}
