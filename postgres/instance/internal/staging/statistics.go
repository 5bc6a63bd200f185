package staging

import (
	"context"
	"os"
	"time"

	"github.com/tanist-ha/tanist/internal/upgrade"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
)

const (
	// analyzedSuffix names a link to the ID of the last upgrade whose statistics were begun here.
	analyzedSuffix = ".analyzed"
	// keysRetryInterval is how long the statistics wait for a DCS that has not answered.
	keysRetryInterval = 5 * time.Second
)

// primaryRun identifies the time from a start or a promotion to the next stop.
type primaryRun struct {
	pid      int
	timeline postgres.Timeline
}

// AnalyzeOnce rebuilds the planner's statistics in the background, if the DCS says that they are
// missing since a major upgrade. Call it with each observation of a primary: whatever interrupts
// the work, the next primary resumes it.
func (u *Upgrades) AnalyzeOnce(o *postgres.Observation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.Cluster == nil || o.Control == nil || o.Postmaster == nil {
		return
	}
	if run, systemID := (primaryRun{o.Postmaster.PID, o.SQL.Timeline}), o.Control.SystemID; run != u.analyzed {
		u.analyzed = run
		u.Stager.Life.Go(func(ctx context.Context) { u.analyze(ctx, run, systemID) })
	}
}

func (u *Upgrades) analyze(ctx context.Context, run primaryRun, systemID string) {
	var keys upgrade.Keys
	if !u.retry(ctx, run, func() (err error) { keys, err = u.Cluster.Keys(ctx); return err }) {
		return
	}
	note := u.Stager.Data.Beside(analyzedSuffix)
	begun, _ := os.Readlink(note)
	l, err := u.Upgrader.Local()
	isFirst := err == nil && l.SystemID == systemID && l.Bytes == 0 && begun != l.ID // it has run pg_upgrade
	if !isFirst && keys.Unanalyzed != systemID {
		return
	}
	step := func(text string) {
		u.update(func(s *upgrade.Status) { s.Statistics = upgrade.Work{State: upgrade.Working, Step: text} })
	}
	if step(""); isFirst {
		_ = disk.Link(l.ID, note) // without it, the next attempt begins with rough statistics again
	} else {
		u.Stager.Log.Info("resuming the rebuild of the planner's statistics after the major upgrade")
	}
	if err = u.Upgrader.Analyze(ctx, isFirst, step); err == nil {
		u.retry(ctx, run, func() error { return u.Cluster.MarkAnalyzed(ctx, systemID) })
	} else if ctx.Err() == nil {
		u.Stager.Log.Warn("the planner's statistics were not rebuilt after the major upgrade", "error", err,
			"hint", "the next primary tries again; until then, run vacuumdb --all --analyze-only")
	}
	u.update(func(s *upgrade.Status) { s.Statistics = endOfWork(err) })
}

// retry repeats a request to the DCS until it succeeds, the agent ends, or run is not the last one.
func (u *Upgrades) retry(ctx context.Context, run primaryRun, request func() error) bool {
	for request() != nil {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(keysRetryInterval):
		}
		u.mu.Lock()
		isOver := u.analyzed != run
		u.mu.Unlock()
		if isOver {
			return false
		}
	}
	return true
}
