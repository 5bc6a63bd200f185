package record

import (
	"context"
	"errors"
	"maps"
	"time"
)

const (
	expiryTimeout = 10 * time.Second       // of one attempt to end a session
	expiryPause   = 500 * time.Millisecond // after one that has failed
)

// observeBeats follows r.last. The caller holds mu.
func (r *Record) observeBeats() {
	maps.DeleteFunc(r.beats, func(id string, _ *Countdown) bool { return r.last.TTLs[id] == 0 })
	for id, ttl := range r.last.TTLs {
		if r.beats[id] == nil {
			r.beats[id] = &Countdown{}
		}
		r.beats[id].Observe(r.last.entries[entryBeat+id], ttl, r.Now())
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Record) noteSent() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting.IsZero() {
		r.waiting = r.Now()
	}
}

func (r *Record) noteAnswered() {
	r.mu.Lock()
	now, waited := r.Now(), time.Duration(0)
	if !r.waiting.IsZero() {
		waited, r.waiting = now.Sub(r.waiting), time.Time{}
	}
	for _, c := range r.beats {
		c.Answered(waited, now)
	}
	r.mu.Unlock()
	r.Answered(waited)
}

// timeLeft returns how long the session lasts that ends first. The id is empty if there is none.
func (r *Record) timeLeft(s *State) (id string, left time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, left := r.Now(), time.Hour
	for session, c := range r.beats {
		if end, ok := c.End(s.entries[entryBeat+session]); ok && end.Sub(now) < left {
			id, left = session, end.Sub(now)
		}
	}
	return id, left
}

// EndOverdueSessions ends each session that was not renewed for its TTL, until ctx ends.
func (r *Record) EndOverdueSessions(ctx context.Context) {
	for ctx.Err() == nil {
		wake := r.wake
		id, left := r.timeLeft(r.Last())
		if left <= 0 {
			if err := r.endOverdueSession(ctx); err != nil {
				// The agent's own requests report a store that does not answer.
				r.Logger.Debug("cannot end an overdue session", "session", id, "error", err)
				wake, left = nil, expiryPause
			}
		}
		select {
		case <-time.After(left):
		case <-wake:
		case <-ctx.Done():
		}
	}
}

// endOverdueSession tests the beat, so that a renewal or the end succeeds, never both.
func (r *Record) endOverdueSession(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	// A patch that is sent to a frozen server would be the first that it applies after its thaw. A
	// harmless write shows whether the session's owner could have renewed.
	if err := r.Touch(ctx); err != nil {
		return err
	}
	_, err := r.commit(ctx, func(p *patch) error {
		id, left := r.timeLeft(p.on)
		if left > 0 {
			return errNothingToDo
		}
		p.tested[entryBeat+id] = true
		p.endSession(id)
		return nil
	})
	if errors.Is(err, errNothingToDo) {
		return nil
	}
	return err
}
