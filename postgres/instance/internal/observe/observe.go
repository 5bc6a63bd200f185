// Package observe makes observations of a server: its files, its processes and, over a persistent
// connection, the state that it reports.
package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/background"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/healthcheck"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
	"github.com/tanist-ha/tanist/postgres/instance/internal/slots"
)

// Observer observes one server. New makes it.
type Observer struct {
	Dependencies

	mu                sync.Mutex // one query at a time
	conn              postgres.Conn
	backend           int                 // the pid of conn's backend; 0 if it is not visible
	notifySessionLost func()              // reports that conn's backend has exited
	stopWatch         func()              // stops watching that backend
	postmaster        postgres.Postmaster // the server that conn belongs to
	prepared          string              // the variant of factsQuery that is prepared on conn
	wasHeld           postgres.Postmaster // the last server that was seen closed after a crash
	timelineCache     timelineCache
	timelineLogin     *timelineLogin // nil if its result has been used
	scan              walScan
	atSwitch          replayPoint // where ReplayAtSwitch was last seen
	unopened, locked  unopened
	statistics        statistics

	checkpointer checkpointer
	crashes      crashHistory
	commits      lockingCommits

	requestMu  sync.Mutex
	inFlight   *factsRequest       // nil if none
	slowServer postgres.Postmaster // see mayBeBlocked

	diskMu        sync.Mutex
	disk          *diskRead            // in progress; nil if none
	control       datadir.ControlCache // owned by that read
	ready         datadir.ReadyCache   // likewise
	volumes       volumeCheck          // likewise
	restoreFailed map[string]bool      // owned by that read: agent files that could not be restored

	loaded           string                             // the server's configuration load time, as last observed
	pending          atomic.Pointer[pendingSettings]    // as of that time; nil before the first query
	pendingUnknown   atomic.Bool                        // pending was outdated after the last query
	earlyCommitCache atomic.Pointer[earlyCommitSources] // nil before the first query

	tasksEnded   atomic.Uint64 // see TaskEnded
	lacksControl atomic.Bool   // see LacksControl

	isWALUnreadable atomic.Bool // see logUnknownWALEnd

	checkup healthcheck.Checkup

	sessionLost chan postgres.Postmaster
}

// Dependencies are the dependencies of an Observer.
type Dependencies struct {
	Data      *datadir.Dir
	Server    *process.Supervisor
	Conf      *conf.Files
	LocalConn *session.LocalConn
	Slots     *slots.Manager
	Life      *background.Group
	Log       *slog.Logger

	BootstrapPause func(now time.Time) string              // reads a file
	Staged         func() (*postgres.StagedUpgrade, error) // likewise; may be nil
}

// New makes an Observer.
func New(p Dependencies) *Observer {
	return &Observer{
		Dependencies: p, sessionLost: make(chan postgres.Postmaster, 1), restoreFailed: map[string]bool{},
		checkup: healthcheck.Checkup{Data: p.Data, Server: p.Server, LocalConn: p.LocalConn, Life: p.Life},
	}
}

// Close releases what is kept between observations.
func (e *Observer) Close() {
	e.cancelRequest()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closeConn()
}

// closeConn closes the persistent connection. e.mu is held.
func (e *Observer) closeConn() {
	if e.conn != nil {
		e.stopWatch()
		sqlresult.Close(e.conn)
		e.conn, e.notifySessionLost, e.stopWatch, e.prepared = nil, nil, nil, ""
	}
}

// diskFacts is the part of an observation that comes from files.
type diskFacts struct {
	dataDir         postgres.DataDir
	dirID           string
	problem         string
	timedOut        bool
	control         *postgres.Control
	history         postgres.History
	target          postgres.Lineage // of a standby
	standby         bool
	failoverSlots   bool   // see slots.HasFailoverSlots
	neverConsistent bool   // see datadir.Dir.NeverConsistent
	status          string // of postmaster.pid

	unfinished         postgres.TaskKind
	unarchived         []string
	promotionRequested postgres.Postmaster // the postmaster that was told to promote
	walFreeSpace       *int64
	overridden         []string // see conf.Files.Overridden

	upgradeBegun   bool   // read only without a status
	bootstrapPause string // read only without data
	primaryLost    bool

	knowsMembers bool
	switched     string
	staged       *postgres.StagedUpgrade

	nameTaken  bool
	replaced   *postgres.Replaced
	leftovers  []postgres.Ailment
	restored   bool              // read only while no server runs
	stored     postgres.Position // likewise
	lastRecord postgres.LSN      // likewise
	incomplete error             // likewise

	restoreFile, restoreError string // see conf.Files.RestoreError
}

// Observe takes one observation, within the context's deadline. It never fails: what could not be
// seen is absent.
func (e *Observer) Observe(ctx context.Context) postgres.Observation {
	d, early := e.observeDisk(ctx)
	o := e.observeFiles(&d)
	r := e.Server.Running()
	e.checkup.Begin(r != nil, d.standby)
	e.Conf.RetryValidation()
	if r == nil {
		e.observeStopped(ctx, &d, &o)
	} else {
		e.observeRunning(ctx, r, &d, early, &o)
	}
	return o
}

// observeFiles begins an observation with what does not depend on a running server.
func (e *Observer) observeFiles(d *diskFacts) postgres.Observation {
	o := postgres.Observation{Revision: postgres.Revision2}
	o.DataDir, o.Problem, o.Control, o.History, o.Standby = d.dataDir, d.problem, d.control, d.history, d.standby
	o.Unfinished, o.Closed, o.NeverConsistent = d.unfinished, e.Conf.Closed() && !e.Conf.Held(), d.neverConsistent
	o.Held, o.DirID, o.FailoverSlots = e.Conf.Held(), d.dirID, d.failoverSlots
	o.Replaced, o.NameTaken, o.BootstrapPause = d.replaced, d.nameTaken, d.bootstrapPause
	o.KnowsMembers, o.Switched, o.Upgrade = d.knowsMembers, d.switched, d.staged
	o.ReadTimedOut = d.timedOut
	e.lacksControl.Store(d.dataDir == postgres.DataDirReady && d.control == nil)
	if d.control != nil && d.target.Timeline > d.control.Timeline {
		o.Target = &d.target
	}
	o.LeftOut, o.LogRoom = append(e.Conf.LeftOut(), d.overridden...), d.walFreeSpace
	o.RejectedRules = e.Conf.RejectedRules()
	return o
}

// observeStopped completes the observation of a server that is down, and ends its session.
func (e *Observer) observeStopped(ctx context.Context, d *diskFacts, o *postgres.Observation) {
	o.Restored, o.Stored, o.LastRecordEnd, o.UpgradeBegun = d.restored, d.stored, d.lastRecord, d.upgradeBegun
	o.Unarchived, o.PrimaryLost = len(d.unarchived), d.primaryLost
	o.Ails = slices.Concat(e.diskProblems(o), missingVolume(d.incomplete), e.crashes.problems(time.Now()))
	o.Forked, o.StoppedOutside = e.forked(*o, d.target), e.Server.StoppedOutside(ctx)
	e.cancelRequest()
	// Do not wait for the lock: the cancelled request may still hold it, and this observation
	// has a deadline.
	if e.mu.TryLock() {
		e.closeConn()
		e.mu.Unlock()
	}
}

// observeRunning completes the observation of a server that runs.
func (e *Observer) observeRunning(
	ctx context.Context, r *process.Run, d *diskFacts, early earlyQuery, o *postgres.Observation,
) {
	o.Postmaster = &postgres.Postmaster{PID: r.ID.PID, Start: r.ID.Start}
	o.PromotionAsked, o.Stopping = d.promotionRequested == r.ID, d.status == process.StatusStopping
	facts, older, err := e.factsUnlessLocked(ctx, r, d, early)
	o.Held = o.Held || e.Conf.Held() // it may have been closed and started meanwhile
	switch {
	case err == nil:
		o.SQL, o.Older, o.Accepting = facts, older, postgres.AcceptingYes
		o.PendingUnknown, o.ConfigureAgain = e.pendingUnknown.Load(), e.Conf.NeedsAdapt()
		if facts.InRecovery {
			o.Lacks, o.Unarchived = e.undersizedSettings(r, d.control), len(d.unarchived)
		}
	default:
		o.SQLError = err.Error()
		o.Accepting = session.AcceptingDespite(err, d.status)
		o.Refused = o.Accepting == postgres.AcceptingYes && session.Refused(err)
	}
	o.PendingRestart, o.EarlyCommits = e.pendingRestart(r), e.earlyCommits(r)
	o.DiskProbeAge = e.checkup.DiskProbeAge()
	e.observeLogins(r, o)
	if errors.Is(err, ErrLocked) {
		o.Unopened = facts
		o.Ails = slices.Concat(o.Ails, []postgres.Ailment{{Kind: postgres.StandbyUnopened, Cause: lockedCause}})
	} else if o.Standby && o.Accepting == postgres.AcceptingStarting && !o.Stopping {
		o.Ails = slices.Concat(o.Ails, e.observeUnopened(ctx, r, o))
	}
	if o.Unopened != nil {
		o.Unarchived = len(d.unarchived)
	}
	o.Ails = slices.Concat(e.diskProblems(o), missingVolume(e.Data.LostTablespace()), o.Ails,
		e.healthProblems(o.SQL, d.unarchived), d.restoreFails(cmp.Or(o.SQL, o.Unopened)),
		e.crashes.problems(time.Now()), e.checkup.Locales(), d.leftovers, e.observeCatalogLock(r, o))
	if o.SQL != nil && o.SQL.InRecovery && !o.Stopping {
		o.Ails = append(o.Ails, e.checkup.PromotionObstacles(e.Conf)...)
	}
	o.Forked = e.forked(*o, d.target)
}

// observeLogins adds whether new sessions work, and begins the next check of that.
func (e *Observer) observeLogins(r *process.Run, o *postgres.Observation) {
	o.LockedOut = e.LocalConn.LockoutReason()
	switch {
	case o.SQL == nil: // without a session, each observation tries to log in anyway
	case o.LockedOut != "":
		e.LocalConn.RetryLoginIfDue()
	case !e.Server.IsStopping(r):
		e.checkup.BeginLogin(r.ID)
	}
	o.LoginAge, o.Ails = e.checkup.Logins(r.ID)
	if _, isPending := o.PendingRestart["listen_addresses"]; o.SQL != nil && !isPending && !o.PendingUnknown {
		o.Ails = slices.Concat(o.Ails, e.checkup.Listening(r.ID))
	}
}

// diskProblems spares a server that answers the scan of all processes.
func (e *Observer) diskProblems(o *postgres.Observation) []postgres.Ailment {
	if o.SQL == nil {
		return e.checkup.DisksOfSilentServer()
	}
	return e.checkup.Disks()
}

// forked reports whether a standby is past the point where its target timeline branches off.
func (e *Observer) forked(o postgres.Observation, target postgres.Lineage) bool {
	if o.Standby && o.SQL != nil && e.Conf.HidesFork() {
		return true
	}
	s, _, known := postgres.StandingOf(o)
	if !known || o.NeverConsistent || target.Timeline <= s.Position.Timeline || len(target.History) == 0 {
		return false
	}
	point, passed := target.History.SwitchPoint(s.Position.Timeline)
	return !passed || s.Position.LSN > point || s.Wrote && s.Position.LSN == point
}

// healthProblems returns the problems that the server itself reports. f is nil if it did not
// respond.
func (e *Observer) healthProblems(f *postgres.SQLFacts, unarchived []string) (all []postgres.Ailment) {
	if f == nil {
		return nil
	}
	h := &f.Health
	if h.Clients >= h.Room {
		all = append(all, postgres.Ailment{
			Kind:  postgres.ConnectionsFull,
			Cause: fmt.Sprintf("ordinary clients are refused: all of their %d connections are in use", h.Room),
		})
	}
	if h.BadPages > 0 {
		all = append(all, postgres.Ailment{
			Kind:  postgres.ChecksumFailed,
			Cause: "pages on the disk are damaged: pg_stat_database counts checksum failures",
		})
	}
	return append(all, e.checkup.Archive(time.Now(), unarchived, f)...)
}

// readDisk lets nothing fill or start a data directory that an upgrade may have renamed away.
func (e *Observer) readDisk(ctx context.Context) diskFacts {
	d := e.readDataDir(ctx)
	if e.Staged == nil {
		return d
	}
	var err error
	switch d.staged, err = e.Staged(); {
	case err != nil && d.dataDir != postgres.DataDirReady:
		d.dataDir, d.problem = postgres.DataDirUnreadable, "the record of a major upgrade cannot be read: "+err.Error()
	case d.staged != nil && d.staged.Stage != postgres.UpgradeChecked:
		return diskFacts{dataDir: postgres.DataDirForeign, problem: "a major upgrade is in progress", staged: d.staged}
	}
	return d
}

func (e *Observer) readDataDir(ctx context.Context) diskFacts {
	e.ensureAgentFiles()
	var d diskFacts
	d.dataDir, d.unfinished, d.problem = e.Data.Inspect()
	if d.dataDir != postgres.DataDirReady {
		d.bootstrapPause = e.BootstrapPause(time.Now())
	}
	d.switched = e.Data.Switched() // an empty directory is switched too
	if d.dataDir != postgres.DataDirReady && d.dataDir != postgres.DataDirUnfinished {
		return d
	}
	upgrading := e.Server.Upgrading()
	control, err := e.Data.CachedControl(ctx, &e.control)
	// Asked before and after: pg_control of that server must not be taken for a crashed primary's.
	if upgrading = cmp.Or(upgrading, e.Server.Upgrading()); upgrading != nil {
		return diskFacts{dataDir: postgres.DataDirForeign, problem: upgrading.Error()}
	}
	if err != nil {
		if d.dataDir == postgres.DataDirReady {
			d.problem = err.Error()
		}
	} else {
		d.control = control
		d.history, _ = e.Data.ReadHistory(control.Timeline)    // absent: then empty
		d.neverConsistent, _ = e.Data.NeverConsistent(control) // PostgreSQL reports an unreadable label itself
	}
	if d.dirID, err = e.Data.ID(); err == nil {
		d.promotionRequested, err = e.Data.PromotionRequested()
	}
	if err == nil {
		err = cmp.Or(e.readOrigin(&d), e.readMarks(&d))
	}
	if err != nil {
		return diskFacts{
			dataDir: postgres.DataDirUnreadable,
			problem: "the data directory cannot be read: " + err.Error(),
		}
	}
	d.walFreeSpace = disk.Free(filepath.Join(e.Data.Path, "pg_wal"))
	d.overridden, d.leftovers = e.Conf.Overridden(), e.checkup.LeftoverFiles()
	if d.standby || d.control != nil && d.control.State == postgres.ControlInProduction &&
		d.control.MinRecoveryTimeline > d.control.Timeline { // promoted since its last checkpoint
		d.target = e.Data.Target()
	}
	if d.control != nil && (d.control.State != postgres.ControlArchiveRecovery || e.Conf.Held()) {
		d.failoverSlots = slots.HasFailoverSlots(e.Data)
	}
	if f, err := e.Server.ReadPidFile(); err == nil && f != nil {
		d.status = f.Status
		if r := e.Server.Last(); r != nil {
			r.Remember(f)
		}
	} else if errors.As(err, new(*fs.PathError)) { // not a file that is still being written
		d.problem = cmp.Or(d.problem, err.Error())
	}
	return d
}
