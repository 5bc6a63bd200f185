package instance

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/log/logqueue"
	"github.com/tanist-ha/tanist/internal/pg/binaries"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/program"
)

// Instance is one local PostgreSQL server. Its methods may be called from several goroutines; at
// most one task runs at a time.
type Instance struct {
	members         memberRecord
	slowLogin       slowLogin
	archiveRequests archiveRequests
	dropped         atomic.Pointer[droppedRecord] // nil before the first promotion

	components
	cfg Config
	log *slog.Logger

	life          *background.Group         // ends with Close
	taskMu        sync.Mutex                // held while a task runs
	needsReload   atomic.Bool               // the next Configure reloads the server even if no file changes
	watchesStream atomic.Bool               // see watchStream
	loginHungAt   atomic.Pointer[time.Time] // when tryConfigLoadTime last gave up
	// an adopted server may not have loaded the files that an earlier agent wrote
	needsAdoptedConfigCheck atomic.Bool
	adoptedCheckMu          sync.Mutex // keeps an opening from beginning during that check

	// These belong to the task that runs.
	refusedAt         postgres.LSN // Task.End of a promotion that CheckReached refused, until the next start
	split             *splitPlan   // for the next start with an upstream; nil if there is none
	isAwaitedBySource bool         // see warnIfAwaited
}

// New makes an Instance and adopts the server if it runs. It fails as root, without the PostgreSQL
// programs, and if another agent manages the data directory. Close it.
func New(cfg Config) (*Instance, error) {
	cfg.setDefaults()
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("configure the PostgreSQL instance: %w", err)
	}
	programs := &program.Set{Dir: cfg.BinDir, Names: cfg.BinNames}
	major, err := programs.Major()
	newer, _ := binaries.Successor(cfg.BinDir, programs.Name(program.Postgres))
	if err != nil {
		// bin_dir may name a version that was removed after an upgrade.
		if _, errData := programs.Find(cmp.Or(binaries.OfData(cfg.DataDir), newer)); errData != nil {
			return nil, err
		}
	}
	displaced, err := cfg.resolveStatePaths()
	if err != nil {
		return nil, err
	}
	i := assemble(cfg, major)
	i.data.Displaced = displaced
	if newer != 0 && binaries.OfData(cfg.DataDir) == 0 {
		_ = i.data.UseVersion(newer) // it was found above
	}
	_ = i.data.FollowData() // observations report a mismatch
	if err := i.data.Lock(); err != nil {
		return nil, err
	}
	if err := datadir.CheckBootID(); err != nil {
		i.log.Warn("a clone of this machine could take over this member's leader key", "error", err,
			"hint", "let the agent read /proc/sys; systemd's ProcSubset=pid hides it")
	}
	if err := i.upgrades.Upgrader.Recover(context.Background()); err != nil { // the rules try again
		i.log.Warn("an interrupted major upgrade could not be reverted", "error", err)
	}
	i.server.SweepTools()
	i.stager.RemoveLeftovers()
	i.loadStateFromDisk()
	i.server.Running()
	i.life.Go(i.watchTablespaces)
	if i.cfg.LogFile == i.cfg.stateFilePath(".log") {
		i.life.Go(i.server.LimitLog)
	}
	i.archiver.Resume()
	return i, nil
}

// Close ends what belongs to the agent: watchers, connections, the lock. The server keeps running.
func (i *Instance) Close() error {
	i.life.End()
	i.observer.Close()
	i.life.Wait()
	logqueue.Flush(i.log)
	return i.data.Unlock()
}

// ErrLocked means that another agent manages this data directory.
var ErrLocked = datadir.ErrLocked

// Lock keeps a second agent off the data directory until Close.
func (i *Instance) Lock() error { return i.data.Lock() }

// Kill ends the server now, without SQL, locks or waiting for a running task. It also ends a start
// in progress. A server that is shutting down and only writes its last checkpoint serves no
// clients, and is allowed to finish.
func (i *Instance) Kill(cause string) error { return i.server.Kill(cause) }

// Observe takes one observation, within the context's deadline. It never fails: what could not be
// seen is absent.
func (i *Instance) Observe(ctx context.Context) postgres.Observation {
	backlog, problems := i.archiver.Backlog()
	o := i.observer.Observe(ctx)
	if later, _ := i.archiver.Backlog(); later != "" { // files may have moved there from pg_wal meanwhile
		backlog = later
	}
	o.KeptAside, o.Ails = backlog, append(o.Ails, problems...)
	i.observeRestoreCommand(&o)
	o.Ails = append(o.Ails, i.archiver.Gaps(o.SQL)...)
	o.Ails = append(o.Ails, i.archiver.SkipFailedPartial(o.SQL)...)
	if o.SQL != nil && !o.SQL.InRecovery {
		i.observeDroppedRecord(&o)
		i.archiver.ResumeInherited()
		i.upgrades.AnalyzeOnce(&o)
	}
	i.watchStream(o)
	return o
}

// Disturbed signals immediately when the server closes the connection that Observe uses while the
// postmaster keeps running. Either a backend was killed and the postmaster reinitializes, or the
// agent's session was terminated. It also signals when a tablespace goes away.
func (i *Instance) Disturbed() <-chan postgres.Postmaster { return i.observer.SessionLost() }

// Exits reports each postmaster exit as it happens, even if the agent did not start the postmaster.
func (i *Instance) Exits() <-chan postgres.Exit { return i.server.Exits() }

// Identity is the node that the instance was made for.
func (i *Instance) Identity() (scope, name string) { return i.cfg.Scope, i.cfg.Name }

// Major is the major version of the programs in use, which follow the data.
func (i *Instance) Major() int { return i.data.Major() }
