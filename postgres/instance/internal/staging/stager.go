package staging

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tanist-ha/tanist/internal/log/redact"
	"github.com/tanist-ha/tanist/internal/restore"
)

// Status implements restore.Service.
func (s *Stager) Status() restore.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	status.State = cmp.Or(status.State, restore.Idle)
	if status.Result.Satisfies != nil && s.passwords != s.Roles.Passwords() {
		status.Result.Satisfies = nil // no member could log in with the passwords that the copy has
	}
	return status
}

func (s *Stager) update(change func(*restore.Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// Begin implements restore.Service.
func (s *Stager) Begin(ctx context.Context, r restore.Request) (restore.Status, error) {
	if r.Purpose == restore.Flush {
		until, err := s.flushWAL(ctx)
		return restore.Status{State: restore.Done, Until: until}, err
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	st := s.Status()
	if st.State == restore.Working || st.Result.Conninfo != "" {
		return st, errors.New("another restore is in progress, or its copy is still running " +
			"(hint: tanistctl restore --cancel ends it)")
	}
	if s.waiting != nil && st.State == restore.Done || len(s.idsOf(preparedInfix)) > 0 {
		return st, errors.New("the copy of another restore waits for its switch " +
			"(hint: tanistctl restore --cancel deletes it)")
	}
	if err := s.endJob(ctx); err != nil {
		return s.Status(), err
	}
	j, err := s.newJob(ctx, r)
	if err != nil {
		return s.Status(), err
	}
	if s.waiting = nil; r.Purpose == restore.Follow {
		s.waiting = j
	}
	if r.FlushWAL {
		if j.Until, err = s.flushWAL(ctx); err != nil {
			s.Log.Warn("the primary could not switch to a new WAL segment before the restore", "error", err)
		}
	}
	s.update(func(st *restore.Status) {
		*st, s.purpose = restore.Status{State: restore.Working, ID: r.ID, Until: j.Until}, r.Purpose
		s.passwords = s.Roles.Passwords()
	})
	s.inBackground(func(ctx context.Context) { s.finish(j.run(ctx)) })
	return s.Status(), nil
}

// inBackground runs work until it returns, endJob is called, or the agent ends.
func (s *Stager) inBackground(work func(context.Context)) {
	ctx, cancel := context.WithCancelCause(context.Background())
	ended := make(chan struct{})
	s.cancel, s.ended = cancel, ended
	s.Life.Go(func(life context.Context) {
		defer close(ended)
		defer context.AfterFunc(life, func() { cancel(errors.New("the agent is shutting down")) })()
		work(ctx)
	})
}

// finish publishes how a job has ended.
func (s *Stager) finish(result restore.Result, err error) {
	if err != nil && !errors.Is(err, errCancelled) {
		s.Log.Warn("the restore has failed", "error", redact.Text(err.Error()))
	}
	s.update(func(st *restore.Status) {
		*st = restore.Status{State: restore.Done, ID: st.ID, Result: result}
		if err != nil {
			*st = restore.Status{State: restore.Failed, ID: st.ID, Problem: redact.Text(err.Error())}
			if result.Satisfies != nil {
				st.Result = result
			}
		}
	})
}

var errCancelled = errors.New("the restore was cancelled")

// endJob cancels the last job, and waits until it has cleaned up.
func (s *Stager) endJob(ctx context.Context) error {
	if s.ended == nil {
		return nil
	}
	s.cancel(errCancelled)
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the last copy is still being deleted: %w", ctx.Err())
	}
}

// Discard implements restore.Service.
func (s *Stager) Discard(ctx context.Context, id string) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if id == "" || id == s.Status().ID {
		if err := s.endJob(ctx); err != nil {
			return err
		}
		s.waiting = nil
		s.update(func(st *restore.Status) { *st = restore.Status{} })
		if err := s.workspace().remove(); err != nil {
			return err
		}
	}
	return s.removePrepared(ctx, id)
}

// RemoveLeftovers completes a move that an earlier agent did not finish, and deletes its unfinished
// copy in the background.
func (s *Stager) RemoveLeftovers() {
	s.changing.Lock()
	defer s.changing.Unlock()
	if err := s.ResumeMove(); err != nil { // the next task tries again
		s.Log.Warn("the switch of the data directory could not be completed", "error", err)
	} else if err := s.removeStaleMarkers(); err != nil {
		s.Log.Warn("the marker of a deleted directory could not be removed", "error", err)
	}
	w := s.workspace()
	if !w.isOurs() {
		return
	}
	s.Log.Info("deleting the copy of an interrupted restore", "path", w.path)
	s.inBackground(func(context.Context) {
		if err := w.remove(); err != nil {
			s.Log.Warn("an interrupted restore could not be deleted", "error", err)
		}
	})
}
