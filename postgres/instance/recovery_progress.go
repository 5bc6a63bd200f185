package instance

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
)

// recoveryReportInterval is the time between two reports of a crash recovery.
const recoveryReportInterval = 3 * time.Second

// crashRecovery is the WAL that a crashed primary has to replay.
type crashRecovery struct {
	redo, end   postgres.LSN
	segmentSize int
}

// reportRecovery reports the progress of the crash recovery that is about to begin, if one is. The
// caller reports its own phases through report, until it has called stop.
func (i *Instance) reportRecovery(
	ctx context.Context, phase func(postgres.Phase),
) (report func(postgres.Phase), stop func()) {
	c, err := i.data.ReadControl(ctx)
	if err != nil || c.State != postgres.ControlInProduction && c.State != postgres.ControlCrashRecovery &&
		c.State != postgres.ControlShuttingDown || i.data.IsRestored() {
		return phase, func() {}
	}
	redo, end, err := i.data.RecoveryRange(ctx, c)
	if err != nil { // PostgreSQL says what is wrong with its WAL
		i.log.Debug("the length of the crash recovery is not known", "error", err)
		return phase, func() {}
	}
	var mu sync.Mutex
	report = func(p postgres.Phase) {
		mu.Lock()
		defer mu.Unlock()
		phase(p)
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		pause := proc.Backoff{Next: recoveryReportInterval, Limit: recoveryReportInterval}
		for began := time.Now(); pause.Wait(ctx, nil); {
			step := i.recoveryStep(crashRecovery{redo, end.LSN, c.WALSegmentSize})
			text := fmt.Sprintf("crash recovery, for %s: %s", time.Since(began).Round(time.Second), step)
			report(postgres.Phase{Name: postgres.PhaseProgress, Text: text})
		}
	})
	return report, func() { cancel(); watching.Wait() }
}

// recoveryStep says what a crash recovery does now. The server answers no SQL, and its log and
// process titles depend on settings. So the WAL file that it has open shows how far it is.
func (i *Instance) recoveryStep(r crashRecovery) string {
	if i.data.WritesLastCheckpoint() {
		return "the WAL is replayed, and a checkpoint writes the pages"
	}
	pids, _ := i.server.Orphans() // all processes of the server; without them there is no figure
	for _, pid := range pids {
		for _, path := range proc.OpenFiles(pid) {
			if _, at, err := postgres.ParseWALFileName(filepath.Base(path), r.segmentSize); err == nil {
				p := postgres.Progress{Done: int64(max(at, r.redo) - r.redo), Total: int64(r.end - r.redo)}
				return "replaying the WAL, " + p.String()
			}
		}
	}
	return "syncing and checking the data files"
}

// recoverAlone carries out TaskRecover.
func (i *Instance) recoverAlone(ctx context.Context, phase func(postgres.Phase)) error {
	_, stop := i.reportRecovery(ctx, phase)
	defer stop()
	return i.copier.Recover(ctx)
}
