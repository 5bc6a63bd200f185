package instance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/conf"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/healthcheck"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// start carries out TaskStart.
func (i *Instance) start(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	kills := i.server.Kills()
	if err := i.stager.CompleteInterrupted(i.conf.AdoptCopy); err != nil {
		return fmt.Errorf("complete the switch of the data directory: %w", err)
	}
	control, err := i.prepareStart(ctx, t)
	if err != nil {
		return err
	}
	if err := i.conf.NameMainFile(); err != nil {
		return err
	}
	end, err := i.archiver.PrepareEnd(ctx, t, control)
	if err != nil {
		return fmt.Errorf("mark the end of the WAL for the archive: %w", err)
	}
	defer end.Close()
	s, _ := i.conf.Current()
	from, isFallback := i.conf.Startable(s)
	i.prepareAccessRules(t) // before the process exists: from then on, Configure writes these files too
	if t.Synchronous {
		if err := i.closeUnlessSynchronous(ctx, s); err != nil {
			i.conf.StartFailed(s, isFallback, err.Error())
			return err
		}
	}
	i.conf.MakeStatsFolder(ctx)
	l := process.Launch{Args: i.conf.ServerArguments(from, control, !t.AsPrimary), Kills: kills}
	r, err := i.launch(ctx, t, control, l, phase)
	if err != nil {
		i.conf.UseEnglishMessages(true)
		if ended := (*process.EarlyExitError)(nil); errors.As(err, &ended) && ended.ByItself() {
			i.conf.StartFailed(s, isFallback, ended.LogTail)
		}
		return err
	}
	if err := i.checkTablespaces(ctx); err != nil { // the server runs, so the rules deal with it
		i.log.Warn("a tablespace was lost during the start", "error", err)
	}
	if w, ok := i.cfg.Launcher.(Witness); ok && !t.AsPrimary {
		w.Started(r.ID)
	}
	i.conf.StartSucceeded(s, isFallback)
	if i.conf.UseEnglishMessages(false) || isFallback || i.conf.HasUncheckedLibraries() {
		i.applyConfiguredSettings(ctx, r)
	}
	end.Archive(ctx)
	phase(postgres.Phase{Name: postgres.PhaseReady})
	i.afterSuccessfulStart()
	i.createSlotsAfterStart(ctx, t, r)
	return nil
}

// launch completes l for the role that t asks for, and starts the postmaster.
func (i *Instance) launch(
	ctx context.Context, t postgres.Task, control *postgres.Control, l process.Launch, phase func(postgres.Phase),
) (*process.Run, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	l.Locks = i.conf.SocketLocks(ctx)
	l.CheckSockets = func() error { return healthcheck.CheckReachable(ctx, i.localConn) }
	if t.AsPrimary {
		l.Launcher = i.cfg.Launcher
	} else {
		checkTarget := i.watchTargetTimeline(t, control)
		l.Unopened = func(r *process.Run) bool {
			if err := checkTarget(); err != nil {
				abort(err)
				return false
			}
			return i.isUnopened(ctx, r)
		}
	}
	report, stopReports := i.reportRecovery(ctx, phase)
	r, err := i.server.Start(ctx, l, report)
	stopReports()
	if !t.AsPrimary {
		i.conf.NoteStart(err)
	}
	return r, err
}

// watchTargetTimeline returns a check that fails once a standby without an upstream has fetched the
// history of a timeline that forked off before its checkpoint. PostgreSQL looks for the checkpoint
// in that timeline's WAL, and waits forever unless a record happens to begin at the same position.
// The error uses PostgreSQL's words, so the next start hides that timeline.
func (i *Instance) watchTargetTimeline(t postgres.Task, control *postgres.Control) func() error {
	// In a backup, pg_control may not name the checkpoint where recovery begins.
	if isBackup, err := i.data.NeverConsistent(control); t.Upstream != nil || isBackup || err != nil {
		return func() error { return nil }
	}
	before, _ := os.Stat(i.data.HistoryPath(i.data.Target().Timeline)) // nil on timeline 1
	return func() error {
		target := i.data.Target()
		file, err := os.Stat(i.data.HistoryPath(target.Timeline))
		isFetched := err == nil && (!os.SameFile(before, file) || !file.ModTime().Equal(before.ModTime()))
		if !isFetched || len(target.History) == 0 { // a leftover file may not be the target
			return nil
		}
		if err := i.data.CheckBranch(control, target.Timeline, target.History); err != nil {
			return fmt.Errorf("requested timeline %d is not a child of this server's history: %w", target.Timeline, err)
		}
		return nil
	}
}

// createSlotsAfterStart has a time limit: clients work by now, and no rule runs until the task
// ends.
func (i *Instance) createSlotsAfterStart(ctx context.Context, t postgres.Task, r *process.Run) {
	if len(t.Slots) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, slotCreationTimeout)
	defer cancel()
	if err := i.slots.Create(ctx, t.Slots); err != nil {
		session.LogFailure(ctx, i.log, "replication slots could not be created after the start", err, "pid", r.ID.PID)
	}
}

// isUnopened reports whether a starting standby needs more WAL to admit clients. That may never
// come, and the rules must be able to promote it, or to give it another upstream.
func (i *Instance) isUnopened(ctx context.Context, r *process.Run) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the next call continues
	defer cancel()
	end, err := i.observer.EndOfUnopened(ctx, r)
	if err != nil {
		i.log.Debug("the position of the starting standby is not known", "error", err)
	}
	return end.LSN != 0
}

// prepareAccessRules prepares pg_hba.conf for the next start. A server that cannot be kept closed
// is started anyway.
func (i *Instance) prepareAccessRules(t postgres.Task) {
	var err error
	i.conf.EndOpening()
	switch i.conf.LoadAccessState(); {
	case t.Closed:
		err = i.conf.Hold()
	case i.conf.Held():
		err = i.conf.Unhold()
	case i.conf.Closed():
		err = i.conf.CloseAgain()
	}
	if err != nil {
		i.log.Warn("pg_hba.conf could not be prepared for the start", "closed", t.Closed, "error", err)
	}
	i.conf.LoadAccessState()
}

// closeUnlessSynchronous keeps clients out of the next server if its commits would not wait for the
// standbys of s. The files may have been replaced while the server was down, and a reload comes too
// late for the first clients.
func (i *Instance) closeUnlessSynchronous(ctx context.Context, s postgres.Settings) error {
	const name = "synchronous_standby_names"
	if i.conf.Closed() {
		return nil
	}
	names, err := i.conf.QuerySetting(ctx, name)
	if err != nil {
		return fmt.Errorf("check %s: %w", name, err)
	}
	if names != "" && (!s.OwnSyncNames || names == s.Parameters[name]) {
		return nil
	}
	defer i.conf.LoadAccessState()
	if err := i.conf.Hold(); err != nil {
		return fmt.Errorf("the configuration files set %s to %q, which /sync does not rely on, and the server cannot "+
			"be started with client connections blocked (hint: correct that setting, or switch synchronous_mode "+
			"off): %w", name, names, err)
	}
	i.log.Warn("starting the server with client connections blocked: its configuration files do not name the "+
		"synchronous standbys", name, names)
	return nil
}

// prepareStart checks that the server may be started as t requests, and writes the files that
// determine its role.
func (i *Instance) prepareStart(ctx context.Context, t postgres.Task) (*postgres.Control, error) {
	isUnchecked := i.observer.LacksControl()
	control, err := i.server.PrepareOffline(ctx)
	if err != nil {
		return nil, err
	}
	if isUnchecked {
		return nil, errors.New("the data directory has not been checked, because pg_control was unreadable " +
			"(hint: it can be read now, so the next attempt should succeed)")
	}
	if err := i.data.CheckWhole(control, true); err != nil {
		return nil, err
	}
	i.data.PutLogsBack(false) // if an agent has died after moving them aside
	if err := errors.Join(i.data.DropSkipped(), i.data.NotePrimaryLost(false)); err != nil {
		return nil, err
	}
	i.data.NoteRecovery(ctx, control)
	if t.AsPrimary {
		return control, i.prepareAsPrimary()
	}
	if datadir.AwaitsEndOfBackup(control) {
		i.log.Warn("this server once crashed during an exclusive backup, and will not become consistent as a standby",
			"hint", "reinitialize this member with tanistctl reinit")
	}
	if t.Upstream == nil {
		if control, err = i.copier.LeaveMinimalWAL(ctx, control); err != nil {
			return nil, err
		}
	}
	if err := i.prepareAsStandby(ctx, t, control); err != nil {
		return nil, err
	}
	i.copySlots(ctx, control, t)
	return control, nil
}

func (i *Instance) prepareAsPrimary() error {
	switch m, err := i.data.ReadMarker(); {
	case err != nil:
		return err
	case m != nil:
		return fmt.Errorf(
			"the data directory comes from a %s and has never run: it can only be started as a standby",
			m.Work)
	}
	if err := i.conf.WriteRole(nil); err != nil {
		return err
	}
	return i.data.Remove("standby.signal", "recovery.signal")
}

// prepareAsStandby writes the files of a standby, with or without an upstream. The signal file
// comes first: if the agent is killed after that, the server must not come up writable by itself.
func (i *Instance) prepareAsStandby(ctx context.Context, t postgres.Task, control *postgres.Control) error {
	u := t.Upstream
	if u == nil {
		if err := i.conf.CheckRestored(ctx); err != nil {
			return err
		}
	} else if err := i.roles.WritePassFile(u.Host, u.Port); err != nil {
		return err
	}
	if err := i.data.MarkIfRestored(); err != nil {
		return err
	}
	if i.refusedAt != 0 {
		if err := i.data.DropBeyond(i.refusedAt, control); err != nil {
			return err
		}
		if i.refusedAt = 0; u == nil { // or the archive brings those files back
			t.Newest = max(control.Timeline, control.MinRecoveryTimeline)
		}
	}
	if i.split != nil && u != nil {
		if err := i.passSplitRecord(control); err != nil {
			return fmt.Errorf("skip the unfinished last WAL record of a lost primary: %w", err)
		}
	}
	i.data.NoteStandbyStart(control)
	i.conf.LimitArchive(ctx, control, t)
	if err := i.conf.NoteSource(u); err != nil {
		return err
	}
	if err := errors.Join(i.data.Remove(datadir.PromotionNote), i.conf.EndSkipping()); err != nil {
		return err
	}
	stream := conf.Following(u, i.roles.PrimaryConninfo(u))
	stream.WithoutArchive, stream.KeepsWAL = t.WithoutArchive, t.Lineage != nil
	stream.ArchiveAtPromotion = t.ArchiveAtPromotion
	if err := i.conf.AsStandby(stream); err != nil {
		return err
	}
	if err := i.conf.HideUndoneRestore(ctx, stream); err != nil {
		return fmt.Errorf("hide the timelines of the restore that was rolled back: %w", err)
	}
	if err := i.data.Remove("recovery.signal"); err != nil {
		return err
	}
	if err := i.data.DropUnreached(control); err != nil {
		return err
	}
	// Only later timelines are hidden: the archive can still replace the history of our own.
	isHidden := i.conf.HidesFork() && i.data.Target().Timeline > max(control.Timeline, control.MinRecoveryTimeline)
	return i.data.CheckTargetTimeline(control, func() bool { return !isHidden && i.conf.MayRestore(ctx) })
}

// applyConfiguredSettings gives the configured settings to a server that was started with English
// messages or with fallback settings.
func (i *Instance) applyConfiguredSettings(ctx context.Context, r *process.Run) {
	changed, err := i.conf.Adapt(ctx)
	if err == nil && changed {
		err = r.Signal(unix.SIGHUP)
	}
	if err != nil {
		i.log.Warn("the server could not be given its own configuration after the start", "error", err)
	}
}

// afterSuccessfulStart runs after each start that admitted clients.
func (i *Instance) afterSuccessfulStart() {
	if err := errors.Join(i.data.RemoveMarker(), i.data.ForgetLocal()); err != nil {
		i.log.Warn("leftovers could not be removed after the start", "error", err)
	}
	i.copier.WarnOfMisplacedWAL()
	i.conf.BackUpConf()
	i.archiver.Resume() // the data directory may have been empty until now
}
