package record

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/tanist-ha/tanist/dcs"
)

const (
	expiryTimeout = 10 * time.Second       // of one attempt to end a session
	expiryPause   = 500 * time.Millisecond // after one that has failed
)

// Beats are the beats of all sessions, at one version of a record.
type Beats struct {
	Version   dcs.Version       `json:"version"`
	BySession map[string]string `json:"sessions"`
}

// Beats returns those of s.
func (s *State) Beats() Beats {
	b := Beats{s.Version, map[string]string{}}
	for id := range s.TTLs {
		b.BySession[id] = s.entries[entryBeat+id]
	}
	return b
}

// ObserveBeats takes note of beats that another member has read in the record with this uid.
func (r *Record) ObserveBeats(uid string, b Beats) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if uid == r.last.UID && b.Version > r.beatsOf {
		r.received = time.Now()
		r.observeBeats(b)
	}
}

// observeBeats counts for the sessions whose TTL r.last has. The caller holds mu.
func (r *Record) observeBeats(b Beats) {
	r.beatsOf = b.Version
	maps.DeleteFunc(r.beats, func(id string, _ *Countdown) bool { return b.BySession[id] == "" })
	now := r.Now()
	for id, beat := range b.BySession {
		ttl := r.last.TTLs[id]
		if ttl == 0 {
			continue
		}
		if r.beats[id] == nil {
			r.beats[id] = &Countdown{}
		}
		r.beats[id].Observe(beat, ttl, now)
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

// timeLeft returns how long the session lasts that ends first.
func (r *Record) timeLeft() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, left := r.Now(), time.Hour
	for _, c := range r.beats {
		if end, ok := c.End(c.mark); ok {
			left = min(left, end.Sub(now))
		}
	}
	return left
}

// overdue returns the sessions whose beat in s was seen unchanged for their TTL.
func (r *Record) overdue(s *State) (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.Now()
	for id, c := range r.beats {
		if end, ok := c.End(s.entries[entryBeat+id]); ok && !end.After(now) {
			ids = append(ids, id)
		}
	}
	return ids
}

// EndOverdueSessions ends each session that was not renewed for its TTL, until ctx ends.
func (r *Record) EndOverdueSessions(ctx context.Context) {
	for ctx.Err() == nil {
		wake := r.wake
		left := r.timeLeft()
		if left <= 0 {
			if err := r.endOverdue(ctx); err != nil {
				// The agent's own requests report a store that does not answer.
				r.Logger.Debug("cannot end an overdue session", "error", err)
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

// endOverdue tests the beats, so that a renewal or the end succeeds, never both. It ends all that
// are overdue at once: an election should not wait for a member that was lost with the leader.
func (r *Record) endOverdue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, expiryTimeout)
	defer cancel()
	// A patch that is sent to a frozen server would be the first that it applies after its thaw. A
	// harmless write shows whether the session's owner could have renewed.
	if err := r.Touch(ctx); err != nil {
		return err
	}
	_, err := r.commit(ctx, func(p *patch) error {
		ids := r.overdue(p.on)
		if len(ids) == 0 {
			return errNothingToDo
		}
		for _, id := range ids {
			p.tested[entryBeat+id] = true
			p.endSession(id)
		}
		return nil
	})
	if errors.Is(err, errNothingToDo) {
		return nil
	}
	return err
}
