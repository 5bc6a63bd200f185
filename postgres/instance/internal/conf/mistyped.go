package conf

import (
	"maps"
	"slices"

	"github.com/tanist-ha/tanist/postgres"
)

// keepMistyped gives each setting of s.Mistyped its previous value. That value is in
// postgresql.conf, so it survives an agent restart, and a clone inherits it from its source.
func (cf *Files) keepMistyped(s postgres.Settings) postgres.Settings {
	if len(s.Mistyped) == 0 || s.Controlled == nil {
		return s
	}
	written, _ := cf.readConf()
	s.Controlled = maps.Clone(s.Controlled)
	for _, c := range postgres.ControlledParameters() {
		if before, err := c.Check(written[c.Name]); err == nil && slices.Contains(s.Mistyped, c.Name) {
			s.Controlled[c.Name] = before
		}
	}
	s.SyncSlots = s.SyncSlots && s.Controlled["wal_level"] == "logical" // the node could not know
	return s
}
