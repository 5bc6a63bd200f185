package conf

import (
	"maps"
	"path/filepath"
	"slices"
)

// Overridden returns a message for each configured parameter to which ALTER SYSTEM has given
// another value. PostgreSQL prefers that one, so that a change of the configuration has no effect.
func (cf *Files) Overridden() []string {
	configured := cf.validation.written.Load()
	if configured == nil {
		return nil
	}
	altered, _ := readSettings(filepath.Join(cf.Data.Path, "postgresql.auto.conf"))
	var messages []string
	for _, name := range slices.Sorted(maps.Keys(altered)) {
		// The agent takes the settings of replication out of that file, and reports them by itself.
		ours := name == syncNames || slices.Contains(recoveryNames, name)
		if value, ok := (*configured)[name]; ok && value != altered[name] && !ours {
			messages = append(messages,
				"the configured "+name+" is overridden by ALTER SYSTEM (hint: ALTER SYSTEM RESET "+name+", and reload)")
		}
	}
	return messages
}
