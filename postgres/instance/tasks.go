package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tanist-ha/tanist/internal/pg/sqlresult"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/process"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// ErrBusy means that a task is already running.
var ErrBusy = errors.New("another task runs on the server")

// Run carries out one task and calls phase for each milestone, one call at a time and none after
// it has returned. If the context ends the task, the error includes the cause. Run returns ErrBusy
// if another task is running.
func (i *Instance) Run(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) (postgres.Outcome, error) {
	if !i.taskMu.TryLock() {
		return postgres.Outcome{}, ErrBusy
	}
	defer i.taskMu.Unlock()
	defer i.observer.TaskEnded()
	if phase == nil {
		phase = func(postgres.Phase) {}
	}
	phase, stopRepeating := repeatProgress(t.Kind, phase)
	defer stopRepeating()
	t.By = i.monotonicDeadline(t)
	if err := i.resumeMove(t.Kind); err != nil {
		return postgres.Outcome{}, fmt.Errorf("%s: %w", t.Kind, err)
	}
	var out postgres.Outcome
	var err error
	switch t.Kind {
	case postgres.TaskBootstrap:
		out, err = i.bootstrap(ctx, phase)
	case postgres.TaskOpen:
		err = i.open(ctx)
	case postgres.TaskClone:
		err = i.copier.Clone(ctx, t, phase)
	case postgres.TaskStart:
		err = i.start(ctx, t, phase)
	case postgres.TaskStop:
		out, err = i.stopWithArchiver(ctx, t, phase)
	case postgres.TaskPromote:
		err = i.promote(ctx, t, phase)
	case postgres.TaskFollow:
		err = i.follow(ctx, t)
	case postgres.TaskLineage:
		out, err = i.lineage(ctx, t)
	case postgres.TaskRecover:
		err = i.recoverAlone(ctx, phase)
	case postgres.TaskRewind:
		err = i.copier.Rewind(ctx, t, phase)
	case postgres.TaskWipe:
		err = i.checkAndWipe(ctx, t, phase)
	case postgres.TaskArchive:
		err = i.archiver.Archive(ctx, t, phase)
	case postgres.TaskCheckpoint:
		err = i.checkpointUnlessStalled(ctx, t.CheckpointStall)
	case postgres.TaskReconnect:
		err = i.reconnect(ctx, t)
	case postgres.TaskEndSender:
		err = i.endSender(ctx, t)
	case postgres.TaskSkipArchive:
		err = i.skipArchive(ctx, t)
	case postgres.TaskUnblockReplay:
		err = i.unblockReplay(ctx)
	case postgres.TaskUnlockCatalog:
		err = i.unlockCatalog()
	case postgres.TaskSwitchWAL:
		err = i.switchWAL(ctx)
	case postgres.TaskCheckName:
		err = i.checkName(ctx, t)
	case postgres.TaskFindMember:
		out.Member, err = i.findMember(ctx, t.Members)
	case postgres.TaskSwitch:
		err = i.switchData(ctx, t.Switch)
	case postgres.TaskUpgrade:
		err = i.upgrade(ctx, t.Upgrade, phase)
	case postgres.TaskMark:
		err = i.data.MarkReplaced(t.Replaced)
	default:
		err = errors.New("unknown task")
	}
	if err != nil {
		return out, fmt.Errorf("%s: %w", t.Kind, hints.Disk(err))
	}
	if replacesData(t) {
		i.forgetFormerData(t.Kind)
	}
	return out, nil
}

func replacesData(t postgres.Task) bool {
	return t.Kind == postgres.TaskClone || t.Kind == postgres.TaskRewind || t.Kind == postgres.TaskSwitch ||
		t.Kind == postgres.TaskUpgrade && t.Upgrade.Step == postgres.UpgradeSwitch
}

// forgetFormerData is the one reset after a task has replaced the data directory. Gaps in the
// archive stay, because they affect the older backups.
func (i *Instance) forgetFormerData(by postgres.TaskKind) {
	i.refusedAt, i.split = 0, nil
	i.conf.EndFallback()
	if by != postgres.TaskRewind { // one follows each crash after which the primary has handed over
		i.observer.ForgetCrashes()
	}
}

// bootstrap carries out TaskBootstrap. The server that it leaves running is closed until TaskOpen.
func (i *Instance) bootstrap(ctx context.Context, phase func(postgres.Phase)) (postgres.Outcome, error) {
	out, err := i.bootstrapper.Bootstrap(ctx, phase)
	if err != nil {
		return out, err
	}
	i.afterSuccessfulStart()
	if i.bootstrapper.Method == nil { // else the state would turn into that of initdb
		phase(postgres.Phase{Name: postgres.PhaseReady})
	}
	return out, nil
}

// checkpoint runs CHECKPOINT.
func (i *Instance) checkpoint(ctx context.Context) error {
	conn, err := i.localConn.Connect(ctx, session.NoTimeout)
	if err != nil {
		return err
	}
	defer sqlresult.Close(conn)
	return conn.Exec(ctx, "CHECKPOINT")
}

// checkpointUnlessStalled gives up on a checkpoint that does nothing for limit, unless that is 0.
func (i *Instance) checkpointUnlessStalled(ctx context.Context, limit time.Duration) error {
	r := i.server.Running()
	if r == nil || limit == 0 {
		return i.checkpoint(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	stalled := make(chan error, 1)
	go func() {
		stalled <- process.AwaitCheckpointStall(ctx, r, limit)
		cancel()
	}()
	err := i.checkpoint(ctx)
	cancel()
	return cmp.Or(<-stalled, err)
}

// checkAndWipe carries out TaskWipe.
func (i *Instance) checkAndWipe(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	if state, _ := i.data.Condition(); state == postgres.DataDirReady && t.Upstream != nil {
		phase(postgres.Phase{Name: postgres.PhaseChecking})
		if err := i.copier.CheckClone(ctx, t); err != nil {
			return fmt.Errorf("the data is kept, because a new clone could not be made: %w", err)
		}
		phase(postgres.Phase{Name: postgres.PhaseChecked})
	}
	return i.wipe(ctx, t, phase)
}

// wipe discards the data. A partly deleted directory must never be started. The marker prevents
// that, and stays until every file is gone, even if the wipe is interrupted.
func (i *Instance) wipe(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) error {
	if err := i.server.CheckDown(); err != nil {
		return err
	}
	if err := i.server.Sweep(ctx, nil); err != nil {
		return err
	}
	m, err := i.data.ReadMarker()
	if err == nil && m != nil && !m.Whole {
		if err = i.data.CheckMarkerMatches(); err == nil {
			err = i.data.RemoveCreated()
		}
	}
	if err != nil {
		return err
	}
	i.copier.Discarded.Keep(ctx, t.Lineage, phase)
	phase(postgres.Phase{Name: postgres.PhaseProgress, Text: "removing the data"})
	if t.Rename { // one step, so it needs no marker
		err := i.data.PutAside()
		if err == nil {
			return i.data.RemoveMarker()
		}
		i.log.Warn("the old data directory could not be kept; it is emptied instead", "error", err)
	}
	if m == nil || m.Whole { // otherwise the marker already names the interrupted task
		i.copier.KeepLocal(ctx)
		if err := ctx.Err(); err != nil { // it may have kept nothing
			return err
		}
		if err := i.data.WriteMarker(datadir.Marker{Work: postgres.TaskWipe}); err != nil {
			return err
		}
	}
	if !t.Rename && i.copier.KeepsData() { // the marker prevents any other use of the data
		return i.data.Remove(datadir.SplitMark)
	}
	if err := i.data.Empty(); err != nil {
		return err
	}
	return i.data.RemoveMarker()
}
