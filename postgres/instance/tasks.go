package instance

import (
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/internal/server/answer"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/hints"
	"github.com/tanist-ha/tanist/postgres/instance/internal/session"
)

// ErrBusy means that a task is already running.
var ErrBusy = errors.New("another task runs on the server")

// Run carries out one task; phase is called as it goes, from the calling goroutine. A task that
// ends by its context says why in its error. ErrBusy: another one runs.
func (i *Instance) Run(ctx context.Context, t postgres.Task, phase func(postgres.Phase)) (postgres.Outcome, error) {
	if !i.task.TryLock() {
		return postgres.Outcome{}, ErrBusy
	}
	defer i.task.Unlock()
	if phase == nil {
		phase = func(postgres.Phase) {}
	}
	t.By = i.byOurClock(t)
	var out postgres.Outcome
	var err error
	switch t.Kind {
	case postgres.TaskBootstrap:
		out, err = i.bootstrap(ctx, phase)
	case postgres.TaskOpen:
		err = i.open(ctx)
	case postgres.TaskClone:
		err = i.copies.Clone(ctx, t, phase)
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
		err = i.copies.Recover(ctx)
	case postgres.TaskRewind:
		err = i.copies.Rewind(ctx, t, phase)
	case postgres.TaskWipe:
		err = i.wipe(ctx, t)
	case postgres.TaskArchive:
		err = i.archiver.Archive(ctx, t, phase)
	case postgres.TaskCheckpoint:
		err = i.checkpoint(ctx)
	case postgres.TaskReconnect:
		err = i.reconnect(ctx, t)
	case postgres.TaskEndSender:
		err = i.endSender(ctx, t)
	default:
		err = errors.New("unknown task")
	}
	if err != nil {
		return out, fmt.Errorf("%s: %w", t.Kind, hints.Disk(err))
	}
	return out, nil
}

// bootstrap carries out TaskBootstrap. The server that it leaves running is closed until TaskOpen.
func (i *Instance) bootstrap(ctx context.Context, phase func(postgres.Phase)) (postgres.Outcome, error) {
	out, err := i.founder.Bootstrap(ctx, phase)
	if err != nil {
		return out, err
	}
	i.startedWell()
	phase(postgres.Phase{Name: postgres.PhaseReady})
	return out, nil
}

// checkpoint runs CHECKPOINT.
func (i *Instance) checkpoint(ctx context.Context) error {
	conn, err := i.door.Connect(ctx, session.Long)
	if err != nil {
		return err
	}
	defer answer.Close(conn)
	return conn.Exec(ctx, "CHECKPOINT")
}

// wipe carries out TaskWipe. Once the first file may be gone, nobody starts the rest: the marker
// says so, and stays until all of it is gone, whatever interrupts us.
func (i *Instance) wipe(ctx context.Context, t postgres.Task) error {
	if err := i.server.Down(); err != nil {
		return err
	}
	if err := i.server.Sweep(ctx, nil); err != nil {
		return err
	}
	m, err := i.data.ReadMarker()
	if err == nil && m != nil && !m.Whole {
		err = errors.Join(i.data.Ours(), i.data.RemoveMade())
	}
	if err != nil {
		return err
	}
	i.copies.Discarded.Keep(ctx, t.Lineage)
	if t.Rename { // one step, so it needs no marker
		err := i.data.PutAside()
		if err == nil {
			return i.data.RemoveMarker()
		}
		i.log.Warn("the old data directory could not be kept; it is emptied instead", "error", err)
	}
	if m == nil || m.Whole { // else it tells already what the directory was meant to become
		i.copies.KeepLocal(ctx)
		if err := ctx.Err(); err != nil { // it may have kept nothing
			return err
		}
		if err := i.data.WriteMarker(datadir.Marker{Work: postgres.TaskWipe}); err != nil {
			return err
		}
	}
	if !t.Rename && i.copies.KeepsData() { // what the marker says keeps everybody else off
		return nil
	}
	if err := i.data.Empty(); err != nil {
		return err
	}
	return i.data.RemoveMarker()
}
