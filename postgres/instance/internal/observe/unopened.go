package observe

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/proc"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
)

// A standby that starts during a transaction with more than 64 subtransactions admits nobody until
// its primary logs the end of that transaction. It can still be promoted. So what an election and a
// promotion need is read from its files and processes (safety 3.10).

// unopenedCause is the text of that health problem.
const unopenedCause = "it rejects connections until the primary has finished a transaction with more than 64 " +
	"subtransactions"

// unopenedScanTimeout is how long one call reads WAL. The next one continues from there.
const unopenedScanTimeout = time.Second

// unopened is what is known of one recovery. The postmaster begins another after a crash.
type unopened struct {
	mu        sync.Mutex // held while files are read
	startup   int        // the pid of its startup process
	scan      datadir.SnapshotScan
	delayRead time.Time // when scan.Delay was read
	// waits is that pid, if the last complete scan has found that it admits nobody.
	waits    atomic.Int64
	settings atomic.Pointer[fileSettings] // since it began to wait
}

// EndOfUnopened returns the end of the WAL of a standby that has replayed it, and needs more to
// admit clients. It returns zero for any other server.
func (e *Observer) EndOfUnopened(ctx context.Context, r *process.Run) (postgres.Position, error) {
	end, err := e.endIfBlocked(ctx, r, &e.unopened)
	return end.Position, err
}

// blockedEnd is the end of a blocked standby's WAL, and why it may not have replayed that far.
type blockedEnd struct {
	postgres.Position
	isDelayed, mayBeAtSwitch bool
}

// endIfBlocked is EndOfUnopened for the cause that u looks for.
func (e *Observer) endIfBlocked(ctx context.Context, r *process.Run, u *unopened) (blockedEnd, error) {
	startup := r.ChildByTitle(e.Conf.ClusterName(), "startup")
	if !u.mu.TryLock() {
		return blockedEnd{}, errors.New("an earlier read of the WAL has not ended")
	}
	defer u.mu.Unlock()
	// A child is restore_command, whose WAL may yet open a starting standby. An open one has a
	// position meanwhile: with a slow archive, there always is a child.
	isBusy := !isAsleep(startup) || u != &e.locked && len(proc.Children(startup)) > 0
	isKnown := u.waits.Load() == int64(startup)
	if startup == 0 || isBusy && !isKnown || !disk.SurelyExists(filepath.Join(e.Data.Path, "standby.signal")) {
		return blockedEnd{}, nil
	}
	if u.startup != startup || !isKnown && time.Since(u.delayRead) > delayReadInterval {
		if err := e.prepareScan(ctx, u, startup); err != nil {
			return blockedEnd{}, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, unopenedScanTimeout)
	defer cancel()
	end, err := e.Data.EndIfBlocked(ctx, &u.scan)
	switch {
	case end.LSN != 0:
		if u.waits.Swap(int64(startup)) != int64(startup) {
			u.settings.Store(new(fileSettings))
		}
	case err == nil:
		u.waits.Store(0)
	}
	return blockedEnd{end, u.scan.Delay > 0, u.scan.MayBeAtSwitch()}, err
}

// delayReadInterval is how late a reload of recovery_min_apply_delay may be noticed.
const delayReadInterval = 10 * time.Second

// prepareScan begins a new scan for a new recovery or a new apply delay. u.mu is held.
func (e *Observer) prepareScan(ctx context.Context, u *unopened, startup int) error {
	u.delayRead = time.Now()
	setting, err := e.Conf.QuerySetting(ctx, "recovery_min_apply_delay")
	if err != nil {
		return err
	}
	delay, err := time.ParseDuration(setting + "ms")
	if err != nil {
		return fmt.Errorf("read recovery_min_apply_delay: %w", err)
	}
	if u.startup != startup || u.scan.Delay != delay {
		u.startup, u.scan = startup, datadir.SnapshotScan{Delay: delay, IsOpen: u == &e.locked}
	}
	return nil
}

// observeUnopened completes the observation of a server that says that it is starting.
func (e *Observer) observeUnopened(ctx context.Context, r *process.Run, o *postgres.Observation) []postgres.Ailment {
	if o.Unopened = e.readUnopened(ctx, r, &e.unopened); !e.isWaiting(r, &e.unopened) {
		return nil
	}
	return []postgres.Ailment{{Kind: postgres.StandbyUnopened, Cause: unopenedCause}}
}

// isWaiting reports whether the last complete scan of u has found the present recovery blocked.
func (e *Observer) isWaiting(r *process.Run, u *unopened) bool {
	pid := int(u.waits.Load())
	return pid != 0 && pid == r.ChildByTitle(e.Conf.ClusterName(), "startup")
}

// readUnopened returns unopenedFacts, or nil if ctx ends first.
func (e *Observer) readUnopened(ctx context.Context, r *process.Run, u *unopened) *postgres.SQLFacts {
	done := make(chan *postgres.SQLFacts, 1)
	e.Life.Go(func(life context.Context) { // the disk may hang
		f, err := e.unopenedFacts(life, r, u)
		if err != nil {
			e.Log.Debug("the position of the standby could not be read from its files", "error", err)
		}
		done <- f
	})
	select {
	case f := <-done:
		return f
	case <-ctx.Done():
		return nil
	}
}

// unopenedFacts is postgres.Observation.Unopened.
func (e *Observer) unopenedFacts(ctx context.Context, r *process.Run, u *unopened) (*postgres.SQLFacts, error) {
	end, err := e.endIfBlocked(ctx, r, u)
	if end.LSN == 0 {
		return nil, err
	}
	// A signal makes a process runnable at once. So if the postmaster sleeps, and then the
	// checkpointer, both have handled each earlier reload.
	settled := isAsleep(r.ID.PID) && isAsleep(r.ChildByTitle(e.Conf.ClusterName(), "checkpointer"))
	names, restores, err := e.readFileSettings(ctx, u.settings.Load())
	if err != nil {
		return nil, err
	}
	f := &postgres.SQLFacts{
		InRecovery: true, Timeline: end.Timeline, Replayed: end.LSN, AwaitsWAL: true, ReplayAtSwitch: end.mayBeAtSwitch,
		Restores: restores, ServerVersion: e.Data.Major() * 10000,
		SynchronousStandbyNames: names, SyncSettled: settled,
	}
	if end.isDelayed { // only pg_control shows how far it has replayed
		c, err := e.Data.ReadControl(ctx)
		if err != nil {
			return nil, err
		}
		f.Stored, f.Replayed, f.AwaitsWAL = end.LSN, max(c.MinRecoveryEnd, c.Checkpoint), false
	}
	return f, nil
}

func isAsleep(pid int) bool {
	p, err := proc.Read(pid)
	return err == nil && p.State == 'S'
}
