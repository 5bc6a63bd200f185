package observe

import (
	"context"
	"time"

	"github.com/tanist-ha/tanist/postgres"
)

// volumeTimeout is how long a tablespace may hold up an observation. One that hangs must not make
// the data directory count as unreadable: a leader would give its key up.
const volumeTimeout = 500 * time.Millisecond

// volumeCheck runs one check at a time, which may hang.
type volumeCheck struct {
	running chan error // nil if none does
	last    error
}

// run returns the result of check, or the last result if it takes too long.
func (c *volumeCheck) run(start func(func(context.Context)), check func() error) error {
	if c.running != nil && len(c.running) == 0 {
		return c.last
	}
	if c.running != nil {
		c.last = <-c.running
	}
	result := make(chan error, 1)
	c.running = result
	start(func(context.Context) { result <- check() })
	select {
	case c.last = <-result:
		c.running = nil
	case <-time.After(volumeTimeout):
	}
	return c.last
}

// checkVolumes fails if a stopped server lacks a tablespace or its WAL.
func (e *Observer) checkVolumes(c *postgres.Control) error {
	return e.volumes.run(e.Life.Go, func() error { return e.Data.CheckWhole(c, true) })
}

// missingVolume is the health problem for what CheckWhole or the watch of tablespaces has found.
func missingVolume(found error) []postgres.Ailment {
	if found == nil {
		return nil
	}
	return []postgres.Ailment{{Kind: postgres.VolumeMissing, Cause: found.Error()}}
}
