package observe

import (
	"context"
	"sync"
	"time"
)

// fileSettingsWait is how long an observation waits for newer settings than it has.
const fileSettingsWait = 100 * time.Millisecond

// fileSettings has the settings of a standby that cannot be queried. They come from postgres -C,
// which on a slow host takes longer than any observation. So they may be one read behind, like
// those of a server that has yet to reload.
type fileSettings struct {
	mu        sync.Mutex
	reading   chan struct{} // closed when the read in progress ends; nil if there is none
	isKnown   bool
	syncNames string
	restores  bool
	err       error
}

// readFileSettings begins a read unless one is in progress, and returns the latest result.
func (e *Observer) readFileSettings(ctx context.Context, s *fileSettings) (syncNames string, restores bool, err error) {
	s.mu.Lock()
	if s.reading == nil {
		s.reading = make(chan struct{})
		e.Life.Go(func(life context.Context) {
			restores := e.Conf.MayRestore(life)
			names, err := e.Conf.QuerySetting(life, "synchronous_standby_names")
			s.mu.Lock()
			defer s.mu.Unlock()
			close(s.reading)
			s.reading, s.isKnown, s.syncNames, s.restores, s.err = nil, true, names, restores, err
		})
	}
	var isSlow <-chan time.Time
	if s.isKnown {
		isSlow = time.After(fileSettingsWait)
	}
	done := s.reading
	s.mu.Unlock()
	select {
	case <-done:
	case <-isSlow:
	case <-ctx.Done():
		return "", false, context.Cause(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.syncNames, s.restores, s.err
}
