package config

import (
	"github.com/tanist-ha/tanist/internal/config/document"
	"github.com/tanist-ha/tanist/internal/config/slotroom"
)

// checkSlots reports permanent slots of bootstrap.dcs that leave no room for a standby. strict
// makes that an error. An agent must still start, because its cluster's settings may differ by now.
func (c *Config) checkSlots(r *document.Reader, strict bool) {
	s, _ := c.settings(c.bootstrapTree()) // Load has reported what cannot be used
	need, at := slotroom.Of(s, []string{c.Name}), keyPath("bootstrap.dcs.slots")
	switch {
	case need.Permanent == 0 || need.Lack() < 0:
	case need.Lack() > 0 && strict:
		r.Fail(at, need.String(), need.Hint())
	default:
		r.Warn(at, need.String(), need.Hint())
	}
}
