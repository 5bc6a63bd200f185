package staging

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/tanist-ha/tanist/internal/restore"
	"github.com/tanist-ha/tanist/postgres"
	"github.com/tanist-ha/tanist/postgres/instance/internal/datadir"
	"github.com/tanist-ha/tanist/postgres/instance/internal/disk"
	"github.com/tanist-ha/tanist/postgres/instance/internal/layout"
)

// Switch carries out TaskSwitch. No server may be running. It only renames directories, and
// continues wherever an earlier attempt was interrupted: the data directory is the former one,
// absent, or the new one.
func (s *Stager) Switch(ctx context.Context, t postgres.DataSwitch) error {
	if !restore.IsPlainName(t.ID) || t.Undoes != "" && !restore.IsPlainName(t.Undoes) {
		return fmt.Errorf("%q is not the ID of a restore", t.ID)
	}
	s.renaming.Lock()
	defer s.renaming.Unlock()
	if err := layout.Resume(s.Data); err != nil {
		return err
	}
	if err := s.noteUndone(t); err != nil {
		return fmt.Errorf("record which restore is rolled back: %w", err)
	}
	own, aside, source := s.base(), s.formerPath(t.ID), s.preparedPath(t.ID)
	if t.Undoes != "" {
		source = s.formerPath(t.Undoes)
	}
	state, unfinished, _ := s.Data.Inspect()
	sourceState, _ := s.dirAt(source).Condition()
	hasSource := sourceState == postgres.DataDirReady
	isAside, err := disk.Lookup(aside)
	switch {
	case err != nil:
		return fmt.Errorf("look for the former data directory: %w", err)
	case sourceState == postgres.DataDirUnreadable:
		return fmt.Errorf("%s cannot be read", source)
	case hasSource:
	case isAside && state == postgres.DataDirReady, t.Undoes != "" && s.predates(ctx, t.UndoneTimeline):
		return nil // the new data are in place
	case t.NeedsData:
		return fmt.Errorf("%s is missing or incomplete", source)
	case state == postgres.DataDirEmpty && !isAside, unfinished == postgres.TaskClone, unfinished == postgres.TaskWipe:
		return nil // there is nothing to keep
	}
	if !hasSource {
		return s.makeRoomForClone(aside)
	}
	if !isAside && state == postgres.DataDirReady {
		if err := carrySettings(own, source); err != nil {
			return fmt.Errorf("copy the configuration files to %s: %w", source, err)
		}
	}
	return s.exchange(source, aside, func() error { return disk.Link(t.ID, s.switchingPath()) })
}

// noteUndone comes before the first rename of a rollback, so that no former data start without it.
func (s *Stager) noteUndone(t postgres.DataSwitch) error {
	if t.Undoes == "" {
		return nil
	}
	for _, data := range []*datadir.Dir{s.dirAt(s.formerPath(t.Undoes)), s.Data} {
		// A read error must not hold up the switch: a member refuses reinit until it has switched.
		if systemID, err := data.ReadSystemID(); err != nil {
			s.Log.Warn("the system identifier cannot be read, so the rollback is recorded without it", "error", err)
			return s.Data.NoteUndone(datadir.AnyCluster, t.UndoneTimeline)
		} else if systemID != "" {
			return s.Data.NoteUndone(systemID, t.UndoneTimeline)
		}
	}
	return nil // the member has no data, and will be cloned
}

// switchingPath names a link to the ID of a switch, from just before its last rename until
// Complete. The rules do not repeat a switch once they see the new data.
func (s *Stager) switchingPath() string { return s.Data.Beside(".switching") }

// Complete takes the steps after Switch: it calls adopt if there are data, and records the switch.
func (s *Stager) Complete(id string, adopt func() error) error {
	if state, _ := s.Data.Condition(); state == postgres.DataDirReady {
		if err := adopt(); err != nil {
			return err
		}
	}
	if err := s.Data.NoteSwitched(id); err != nil {
		return err
	}
	if err := os.Remove(s.switchingPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.SyncFolder(s.Data.StateDir)
}

// CompleteInterrupted calls Complete if a switch has failed or crashed after its last rename.
func (s *Stager) CompleteInterrupted(adopt func() error) error {
	id, err := os.Readlink(s.switchingPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return s.Complete(id, adopt)
}

// predates reports whether the member's own data are complete, and from before a timeline.
func (s *Stager) predates(ctx context.Context, t postgres.Timeline) bool {
	end, ok := endOf(ctx, s.Data)
	return ok && end.Timeline < t
}

// endOf returns how far the WAL of a complete data directory reaches.
func endOf(ctx context.Context, d *datadir.Dir) (postgres.Position, bool) {
	if state, _ := d.Condition(); state != postgres.DataDirReady {
		return postgres.Position{}, false
	}
	control, err := d.ReadControl(ctx)
	if err != nil {
		return postgres.Position{}, false
	}
	end, err := d.Stored(control)
	return end, err == nil
}

// systemID is that of the member's own data, or empty if it is unknown.
func (s *Stager) systemID(ctx context.Context) string {
	if state, _ := s.Data.Condition(); state == postgres.DataDirReady {
		if control, err := s.Data.ReadControl(ctx); err == nil {
			return control.SystemID
		}
	}
	return ""
}

// Inventory implements restore.Service.
func (s *Stager) Inventory(ctx context.Context) restore.Inventory {
	all := restore.Inventory{
		Prepared: s.idsOf(preparedInfix), Former: map[string]postgres.Position{}, Blocked: map[string]string{},
	}
	all.Own, _ = endOf(ctx, s.Data)
	all.SystemID = s.systemID(ctx)
	for _, id := range s.idsOf(formerInfix) {
		if end, ok := endOf(ctx, s.dirAt(s.formerPath(id))); ok {
			all.Former[id] = end
			if err := layout.CheckMoveIn(s.Data, s.formerPath(id)); err != nil {
				all.Blocked[id] = err.Error()
			}
		}
		all.Kept = append(all.Kept, s.withParts(s.formerPath(id), s.formerPath(id))...)
		all.Unarchived += len(s.dirAt(s.formerPath(id)).Unarchived())
	}
	if err := layout.Check(s.Data); err != nil {
		all.Obstacle = err.Error()
	}
	return all
}

// RemoveFormer implements restore.Service.
func (s *Stager) RemoveFormer(ctx context.Context) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	ids := s.idsOf(formerInfix) // before the DCS is read: a later switch may add one
	keys, err := s.Cluster.Switches(ctx)
	if err != nil {
		return err
	}
	if keys.Committed != "" && !(keys.IsFinished && s.hasSwitched(ctx, keys)) {
		return errors.New("a restore or its rollback is in progress")
	}
	return s.removeKept(formerInfix, ids...)
}

// hasSwitched reports whether the committed switch has nothing left to do here: the member's data
// are those of the switch, or of another major version.
func (s *Stager) hasSwitched(ctx context.Context, keys restore.Switches) bool {
	if own := s.systemID(ctx); own != "" && own != keys.SystemID {
		return true
	}
	end, ok := endOf(ctx, s.Data)
	return s.Data.Switched() == keys.Committed || ok && end.Timeline >= keys.Timeline
}

// removePrepared deletes the copy with that ID, or all if id is empty, unless the cluster is
// switching to it.
func (s *Stager) removePrepared(ctx context.Context, id string) error {
	for _, prepared := range s.idsOf(preparedInfix) {
		if id != "" && id != prepared {
			continue
		}
		keys, err := s.Cluster.Switches(ctx)
		if err != nil {
			return err
		}
		if prepared == keys.Requested || prepared == keys.Committed && !s.hasSwitched(ctx, keys) {
			return errors.New("the cluster is switching to the restored copy (hint: tanistctl restore --rollback " +
				"returns to the former data)")
		}
		if err := s.removeKept(preparedInfix, prepared); err != nil {
			return err
		}
	}
	return nil
}
